# A wheel has this file beside clients.py: type checkers cannot tell which of its imports runs.
from labtools.labs.lab05_chord import chord_client
from labtools.labs.lab06_raft import raft_client

__all__ = ["chord_client", "raft_client"]
