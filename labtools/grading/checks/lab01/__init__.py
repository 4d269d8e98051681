"""Lab 1, reliable file transfer over UDP."""

from labtools.author import Lab, Signs
from labtools.grading.checks.habits import CLIENT_NAMES, SERVER_NAMES
from labtools.grading.checks.lab01.habits import gate

lab = Lab(
    "1",
    programs={"server": "server.py PORT", "client": "client.py HOST:PORT FILE NAME"},
    gate=gate,
    exceptions_are_final=True,
    signs=Signs(
        {"server": SERVER_NAMES, "client": CLIENT_NAMES},
        r"udp|reliable|file.?transfer|datagram",
        (r"SOCK_DGRAM", r"\|"),
    ),
)
