"""The simulated world: a virtual clock, processes and their threads, a network, and disks.

It runs any Python program, and knows nothing of Raft. Start reading at scheduler.py.
"""
