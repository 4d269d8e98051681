"""Lab 3, a ZeroMQ pipeline."""

from labtools.author import Lab, Signs
from labtools.grading.checks.habits import CLIENT_NAMES, SERVER_NAMES
from labtools.grading.checks.lab03.habits import gate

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
    signs=Signs(
        {
            "server": SERVER_NAMES,
            "prime": ("prime", "primer", "isprime", "is_prime", "primes", "worker_prime"),
            "gcd": ("gcd", "gcder", "worker_gcd", "gcd_worker"),
            "client": CLIENT_NAMES,
        },
        r"zmq|zeromq|zero_mq|0mq",
        (r"\bzmq\b", r"\bgcd\b"),
    ),
)
