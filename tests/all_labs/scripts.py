"""The labs' scripts, each with arguments that start it; a port to listen on is 0."""

from pathlib import Path

from tests.support.harness import load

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
# A file that the labs share is tested through one script. This one shows its prompt at once.
PROMPT = "lab04_grpc/client.py", "localhost:1"
SCRIPTS = SERVERS + RING_AND_CLUSTER + WORKERS + ONE_SHOT_CLIENTS + INTERACTIVE_CLIENTS
# Labs with a one-shot client, and its arguments after the address; `source` is a file to send.
ONE_SHOT_LABS = [("lab01_udp", ["source", "copy"]), ("lab02_tcp_threads", [])]


def parse_args(script: Path, arguments: list[str]) -> None:
    """Let a script parse a command line. Lab 3's workers leave that to worker.py."""
    module = load(script)
    if hasattr(module, "parse_args"):
        module.parse_args(arguments)
    else:
        module.worker.parse_args(arguments, "")
