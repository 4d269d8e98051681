"""The scripts and invariants that the model of lab 5 has replaced."""
