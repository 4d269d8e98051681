"""The registry of a Chord ring: python3 Registry.py HOST:PORT M

It gives each node one of the 2^m ids, and computes finger tables from the list of all nodes.
It stores no keys, and no request for a key passes through it.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
"""

import logging
import os
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import chord_pb2 as pb
import chord_pb2_grpc as rpc
import grpc
from grpc import ServicerContext as Context

OPTIONS = [("grpc.so_reuseport", 0)]  # By default a second server would share the port.


class Registry(rpc.RegistryServiceServicer):
    def __init__(self, m: int) -> None:
        self.m = m
        self.nodes: dict[int, pb.Node] = {}  # by id
        self.lock = threading.Lock()  # Each call runs in a thread of its own.

    def register(self, request: pb.Registration, context: Context) -> pb.Registered:
        """Give a new node its id (milestone 1).

        >>> from unittest.mock import Mock
        >>> nodes = [pb.Registration(ipaddr="127.0.0.1", port=port) for port in range(1, 7)]
        >>> def ids(registry, count):
        ...     random.seed(0)  # as main does
        ...     return [registry.register(node, Mock()).id for node in nodes[:count]]
        >>> ids(Registry(m=5), 6)
        [24, 26, 2, 16, 31, 25]
        >>> ids(Registry(m=2), 5)  # The ring has room for four.
        [3, 0, 2, 1, -1]
        """
        with self.lock:
            # Milestone 1: refuse if the ring is full; else draw a free `node_id` (R2, R3).
            if len(self.nodes) == 2**self.m:
                return pb.Registered(id=-1, reason="the ring is full")
            node_id = random.randint(0, 2**self.m - 1)
            while node_id in self.nodes:
                node_id = random.randint(0, 2**self.m - 1)
            # End.
            self.nodes[node_id] = pb.Node(id=node_id, address=f"{request.ipaddr}:{request.port}")
            return pb.Registered(id=node_id, m=self.m, view=pb.View(members=self.nodes.values()))

    def deregister(self, request: pb.Departure, context: Context) -> pb.Departed:
        """Forget a node (milestone 4).

        >>> from unittest.mock import Mock
        >>> registry = Registry(m=5)
        >>> registry.nodes = {24: pb.Node(id=24)}
        >>> registry.deregister(pb.Departure(id=24), Mock()).success, registry.nodes
        (True, {})
        >>> registry.deregister(pb.Departure(id=24), Mock()).success
        False
        """
        with self.lock:
            # Milestone 4: forget the node, and return a pb.Departed (R15).
            if self.nodes.pop(request.id, None) is None:
                return pb.Departed(success=False, message=f"there is no node {request.id}")
            return pb.Departed(success=True)
            # End.

    def populate_finger_table(self, request: pb.Heartbeat, context: Context) -> pb.HeartbeatReply:
        """Return a node's predecessor, and its fingers with the successor first (milestone 2).

        A node that has deregistered asks once more, to learn which predecessor to tell (R14).

        >>> from unittest.mock import Mock
        >>> registry = Registry(m=5)
        >>> registry.nodes = {i: pb.Node(id=i) for i in (24, 26, 2, 16, 31, 25)}
        >>> def table(p):  # A node may list itself or not.
        ...     reply = registry.populate_finger_table(pb.Heartbeat(id=p), Mock())
        ...     return reply.predecessor.id, [n.id for n in reply.finger_table if n.id != p]
        >>> table(24)
        (16, [25, 26, 31, 2, 16])
        >>> table(26)
        (25, [31, 2, 16])
        >>> table(20)  # Node 20 has left.
        (16, [24, 31, 16])
        """
        with self.lock:
            reply = pb.HeartbeatReply()
            if not self.nodes:  # The last node has left, and asks once more.
                return reply
            # Milestone 2: fill in predecessor and fingers, also for a node that has left (R6).
            reply.predecessor.CopyFrom(self.predecessor(request.id))
            for i in range(self.m):
                finger = self.successor(request.id + 2**i)
                if finger.id != request.id and finger not in reply.finger_table:
                    reply.finger_table.append(finger)
            # End. Starter: pass
            return reply

    def get_chord_info(self, request: pb.Empty, context: Context) -> pb.Nodes:
        with self.lock:
            # Milestone 1: return all nodes as pb.Nodes (R4).
            return pb.Nodes(nodes=self.nodes.values())
            # End.

    def successor(self, k: int) -> pb.Node:
        """Return the first node at or after k (milestone 2).

        >>> registry = Registry(m=5)
        >>> registry.nodes = {i: pb.Node(id=i) for i in (24, 26, 2, 16)}
        >>> registry.successor(22).id, registry.successor(24).id, registry.successor(3).id
        (24, 24, 16)
        >>> registry.successor(27).id
        2
        """
        # Milestone 2: mind the wrap to 0 (R6).
        return min(self.nodes.values(), key=lambda node: (node.id - k) % 2**self.m)
        # End.

    def predecessor(self, k: int) -> pb.Node:
        """Return the last node before k (milestone 2).

        >>> registry = Registry(m=5)
        >>> registry.nodes = {i: pb.Node(id=i) for i in (24, 26, 2, 16, 31, 25)}
        >>> registry.predecessor(24).id, registry.predecessor(31).id, registry.predecessor(2).id
        (16, 26, 31)
        >>> registry.predecessor(20).id  # Node 20 has left, and asks once more.
        16
        >>> registry.nodes = {24: pb.Node(id=24)}
        >>> registry.predecessor(24).id
        24
        """
        # Milestone 2: the only node of a ring is its own predecessor.
        return min(self.nodes.values(), key=lambda node: (k - 1 - node.id) % 2**self.m)
        # End.


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit("Usage: python3 Registry.py HOST:PORT M")
    address, m = sys.argv[1:]
    if hasattr(sys.stdout, "reconfigure"):  # The console of an editor such as IDLE lacks it.
        sys.stdout.reconfigure(line_buffering=True)  # A log gets each line at once.
    logging.basicConfig()  # Without this, gRPC hides the exceptions of handlers.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # This turns off the log of gRPC's C core.
    random.seed(0)
    server = grpc.server(ThreadPoolExecutor(20), options=OPTIONS)
    rpc.add_RegistryServiceServicer_to_server(Registry(int(m)), server)
    try:
        server.add_insecure_port(address)
    except RuntimeError:
        sys.exit(f"Cannot listen on {address}. Is the port taken?")
    server.start()
    print(f"Listening on {address}")
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        server.stop(0)


if __name__ == "__main__":
    main()
