"""The scripted peers and the invariants by which version 1.2.0 checked labs 6 and 6b."""
