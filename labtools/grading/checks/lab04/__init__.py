"""Lab 4, a gRPC service."""

from labtools.author import Lab, Signs
from labtools.grading.checks.habits import CLIENT_NAMES, SERVER_NAMES
from labtools.grading.checks.lab04.habits import gate

lab = Lab(
    "4",
    programs={"server": "server.py PORT", "client": "client.py HOST:PORT"},
    gate=gate,
    exceptions_are_final=True,
    signs=Signs(
        {"server": SERVER_NAMES, "client": CLIENT_NAMES},
        r"grpc|rpc",
        # Chord and Raft also use gRPC, split() and reversed().
        (r"grpc", r"revers", r"split", r"prime|\A(?![\s\S]*(finger|successor|request_?vote))"),
    ),
)
