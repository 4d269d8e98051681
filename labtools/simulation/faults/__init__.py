"""What disturbs a run. mix.py decides which of these faults a seed has."""
