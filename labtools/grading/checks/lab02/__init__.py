"""Lab 2, a threaded TCP server."""

from labtools.author import Lab, Signs
from labtools.grading.checks.habits import CLIENT_NAMES, SERVER_NAMES
from labtools.grading.checks.lab02.habits import gate

lab = Lab(
    "2",
    programs={"server": "server.py PORT", "client": "client.py HOST:PORT"},
    gate=gate,
    exceptions_are_final=True,
    signs=Signs(
        {"server": SERVER_NAMES, "client": CLIENT_NAMES},
        r"tcp|thread",
        (r"SOCK_STREAM|create_server|create_connection|socket\(\)", r"prime|1549278"),
    ),
)
