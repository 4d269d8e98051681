"""Lab 1, reliable file transfer over UDP."""

from labtools.author import Lab
from labtools.checks import signs
from labtools.checks.lab01.habits import gate

lab = Lab(
    "1",
    programs={"server": "server.py PORT", "client": "client.py HOST:PORT FILE NAME"},
    gate=gate,
    exceptions_are_final=True,
    signs=signs.LAB_1,
)
