"""Lab 2, a threaded TCP server."""

from labtools.author import Lab
from labtools.checks import signs
from labtools.checks.lab02.habits import gate

lab = Lab(
    "2",
    programs={"server": "server.py PORT", "client": "client.py HOST:PORT"},
    gate=gate,
    exceptions_are_final=True,
    signs=signs.LAB_2,
)
