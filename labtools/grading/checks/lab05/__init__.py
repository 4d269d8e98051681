"""Lab 5, a simplified Chord."""

from labtools.author import Lab, Signs
from labtools.grading.checks.habits import CLIENT_NAMES
from labtools.grading.checks.lab05.habits import gate

lab = Lab(
    "5",
    programs={
        "registry": "Registry.py HOST:PORT M",
        "node": "Node.py HOST:REGISTRY HOST:PORT",
        "client": "Client.py",
    },
    gate=gate,
    exceptions_are_final=True,
    signs=Signs(
        {
            "registry": ("registry", "register", "reg"),
            "node": ("node", "chord_node"),
            "client": CLIENT_NAMES,
        },
        r"chord|dht",
        (r"grpc|chord", r"finger|successor"),
        needed=("registry", "node"),
    ),
)
