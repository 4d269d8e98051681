"""Lab 3, a ZeroMQ pipeline."""

from labtools.author import Lab
from labtools.checks import signs
from labtools.checks.lab03.habits import gate

lab = Lab(
    "3",
    programs={
        "server": "server.py CLIENT_IN CLIENT_OUT WORKER_IN WORKER_OUT",
        "prime": "prime.py WORKER_IN WORKER_OUT",
        "gcd": "gcd.py WORKER_IN WORKER_OUT",
        "client": "client.py CLIENT_IN CLIENT_OUT",
    },
    gate=gate,
    exceptions_are_final=True,
    signs=signs.LAB_3,
)
