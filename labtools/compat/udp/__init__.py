"""The scripted peers and the invariants by which version 1.2.0 checked lab 1."""
