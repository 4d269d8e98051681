"""An imitation, on Linux, of a Mac on a campus network: python -m tests.mac"""
