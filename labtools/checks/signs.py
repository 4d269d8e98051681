"""How to tell our labs from each other in a submission.

The search for one lab needs the signs of all. They stand here, so that it imports no check.
"""

from dataclasses import replace

from labtools.catalog import DURABILITY, REPLICATION, LabId
from labtools.harness.lab import Signs

SERVER_NAMES = "server", "srv", "main_server"  # of files
CLIENT_NAMES = "client", "cli", "main_client", "cl"

LAB_1 = Signs(
    {"server": SERVER_NAMES, "client": CLIENT_NAMES},
    r"udp|reliable|file.?transfer|datagram",
    (r"SOCK_DGRAM", r"\|"),
)
LAB_2 = Signs(
    {"server": SERVER_NAMES, "client": CLIENT_NAMES},
    r"tcp|thread",
    (r"SOCK_STREAM|create_server|create_connection|socket\(\)", r"prime|1549278"),
)
LAB_3 = Signs(
    {
        "server": SERVER_NAMES,
        "prime": ("prime", "primer", "isprime", "is_prime", "primes", "worker_prime"),
        "gcd": ("gcd", "gcder", "worker_gcd", "gcd_worker"),
        "client": CLIENT_NAMES,
    },
    r"zmq|zeromq|zero_mq|0mq",
    (r"\bzmq\b", r"\bgcd\b"),
)
LAB_4 = Signs(
    {"server": SERVER_NAMES, "client": CLIENT_NAMES},
    r"grpc|rpc",
    # Chord and Raft also use gRPC, split() and reversed().
    (r"grpc", r"revers", r"split", r"prime|\A(?![\s\S]*(finger|successor|request_?vote))"),
)
LAB_5 = Signs(
    {
        "registry": ("registry", "register", "reg"),
        "node": ("node", "chord_node"),
        "client": CLIENT_NAMES,
    },
    r"chord|dht",
    (r"grpc|chord", r"finger|successor"),
    needed=("registry", "node"),
)
LAB_6 = Signs(
    {"server": SERVER_NAMES, "client": CLIENT_NAMES},
    r"raft|election",
    (r"request_?vote", r"append_?entries|heartbeat"),
)
LAB_6B = replace(LAB_6, extends="6", telling="set_?val")
LAB_6C = replace(LAB_6, roles={"server": SERVER_NAMES}, extends="6b", telling="compare_?and_?set")

BY_LAB: dict[LabId, Signs] = {
    1: LAB_1,
    2: LAB_2,
    3: LAB_3,
    4: LAB_4,
    5: LAB_5,
    6: LAB_6,
    REPLICATION: LAB_6B,
    DURABILITY: LAB_6C,
}
