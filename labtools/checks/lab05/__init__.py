"""Lab 5, a simplified Chord."""

from labtools.author import Lab
from labtools.checks import signs
from labtools.checks.lab05.habits import gate

lab = Lab(
    "5",
    programs={
        "registry": "Registry.py HOST:PORT M",
        "node": "Node.py HOST:REGISTRY HOST:PORT",
        "client": "Client.py",
    },
    gate=gate,
    exceptions_are_final=True,
    signs=signs.LAB_5,
)
