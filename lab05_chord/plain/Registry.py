"""The registry of a Chord ring: python3 Registry.py HOST:PORT M

It gives each node one of the 2^m ids, and computes finger tables from the list of all nodes.
It stores no keys, and no request for a key passes through it.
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
        with self.lock:
            # Milestone 4: forget the node, and return a pb.Departed (R15).
            if self.nodes.pop(request.id, None) is None:
                return pb.Departed(success=False, message=f"there is no node {request.id}")
            return pb.Departed(success=True)
            # End.

    def populate_finger_table(self, request: pb.Heartbeat, context: Context) -> pb.HeartbeatReply:
        with self.lock:
            reply = pb.HeartbeatReply()
            # Milestone 2: fill in the predecessor and the fingers of node request.id (R6).
            if self.nodes:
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
        """Return the first node at or after k."""
        # Milestone 2: mind the wrap to 0 (R6).
        return min(self.nodes.values(), key=lambda node: (node.id - k) % 2**self.m)
        # End.

    def predecessor(self, k: int) -> pb.Node:
        """Return the last node before k."""
        # Milestone 2: the only node of a ring is its own predecessor.
        return min(self.nodes.values(), key=lambda node: (k - 1 - node.id) % 2**self.m)
        # End.


def main() -> None:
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
