"""The labs' scripts, each with arguments that start it; a port to listen on is 0."""

import pytest

from tests.support.marks import NEXT_STAGE

SERVERS = [
    ("lab01_udp/server.py", ["0"]),
    ("lab02_tcp_threads/server.py", ["0"]),
    ("lab03_zmq/server.py", ["0", "0", "0", "0"]),
    ("lab04_grpc/server.py", ["0"]),
]
RING_AND_CLUSTER = [
    ("lab05_chord/Registry.py", ["127.0.0.1:0", "5"]),
    ("lab05_chord/Node.py", ["127.0.0.1:1", "127.0.0.1:0"]),
    ("lab05_chord/watch.py", ["--port", "0", "127.0.0.1:1"]),
    ("lab06_raft/server.py", ["0"]),
    ("lab06_raft/watch.py", ["--port", "0"]),
]
WORKERS = [
    ("lab03_zmq/prime.py", ["1", "2"]),
    ("lab03_zmq/gcd.py", ["1", "2"]),
]
ONE_SHOT_CLIENTS = [
    ("lab01_udp/client.py", ["localhost:1", "server.py", "name"]),  # server.py: any file to send
    ("lab02_tcp_threads/client.py", ["localhost:1"]),
]
INTERACTIVE_CLIENTS = [
    ("lab03_zmq/client.py", ["1", "2"]),
    ("lab04_grpc/client.py", ["localhost:1"]),
    ("lab05_chord/Client.py", []),
    ("lab06_raft/client.py", []),
]
# One with ZeroMQ and one with gRPC; the others use shell.py and gRPC in the same way.
PROMPTS = INTERACTIVE_CLIENTS[:2]
SCRIPTS = SERVERS + RING_AND_CLUSTER + WORKERS + ONE_SHOT_CLIENTS + INTERACTIVE_CLIENTS
# Enough to show that a lab uses a shared file; what the file does is tested in one lab only.
ONE_OF_EACH_LAB = [*SERVERS, *INTERACTIVE_CLIENTS[2:]]
# Labs with a one-shot client, and its arguments after the address; `source` is a file to send.
ONE_SHOT_LABS = [("lab01_udp", ["source", "copy"]), ("lab02_tcp_threads", [])]


def labs_now(rows, *labs):
    """Return a table's rows: those of `labs` for `make test`, the others for the next stage.

    Name a lab by the beginning of its folder's name, such as "lab01".
    """
    return [
        pytest.param(name, arguments, marks=[] if name.startswith(labs) else NEXT_STAGE)
        for name, arguments in rows
    ]
