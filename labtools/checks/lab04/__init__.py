"""Lab 4, a gRPC service."""

from labtools.author import Lab
from labtools.checks import signs
from labtools.checks.lab04.habits import gate

lab = Lab(
    "4",
    programs={"server": "server.py PORT", "client": "client.py HOST:PORT"},
    gate=gate,
    exceptions_are_final=True,
    signs=signs.LAB_4,
)
