"""A Raft key-value server. Usage: python3 server.py ID"""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import grpc
import raft_pb2
import raft_pb2_grpc
from node import Node

COMMIT_TIMEOUT = 3.0
FORWARD_TIMEOUT = COMMIT_TIMEOUT + 0.5
# Waiting writes must leave threads free for votes and heartbeats.
MAX_WAITING_WRITES = 256
SPARE_THREADS = 32
# An entry must fit into an AppendEntries, or it would block all entries after it.
MAX_WRITE_BYTES = 4 * 1024 * 1024 - 1024


class RaftService(raft_pb2_grpc.RaftServicer):
    def __init__(self, node, addresses):
        self.node = node
        self.addresses = addresses
        self.write_slots = threading.Semaphore(MAX_WAITING_WRITES)

    @contextmanager
    def awake(self, context):
        """Hold the node's lock, or fail the call if the node is suspended."""
        with self.node.changed:
            if self.node.is_suspended():
                context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")
            yield

    def RequestVote(self, request, context):
        with self.awake(context):
            granted = self.node.grant_vote(request)
            return raft_pb2.RequestVoteReply(term=self.node.term, result=granted)

    def AppendEntries(self, request, context):
        with self.awake(context):
            accepted = self.node.accept_entries(request)
            return raft_pb2.AppendEntriesReply(term=self.node.term, success=accepted)

    def GetLeader(self, request, context):
        with self.awake(context):
            print("Command from client: getleader")
            leader_id = self.node.leader_id
            if leader_id is None:
                leader_id = self.node.voted_for
            if leader_id not in self.addresses:
                return raft_pb2.GetLeaderReply()
            address = self.addresses[leader_id]
            print(f"{leader_id} {address}")
            return raft_pb2.GetLeaderReply(leader_id=leader_id, address=address)

    def Suspend(self, request, context):
        with self.awake(context):
            print(f"Command from client: suspend {request.period}")
            print(f"Sleeping for {request.period} seconds")
            self.node.suspend(request.period)
            return raft_pb2.SuspendReply()

    def GetVal(self, request, context):
        with self.awake(context):
            value = self.node.store.values.get(request.key)
            if value is None:
                return raft_pb2.GetValReply(success=False)
            return raft_pb2.GetValReply(success=True, value=value)

    def SetVal(self, request, context):
        success = False
        is_valid = request.key != "" and request.ByteSize() <= MAX_WRITE_BYTES
        if is_valid and self.write_slots.acquire(blocking=False):
            try:
                success = self.write_or_forward(request, context)
            finally:
                self.write_slots.release()
        with self.awake(context):  # a suspension may have begun while the write waited
            return raft_pb2.SetValReply(success=success)

    def write_or_forward(self, request, context):
        with self.awake(context):
            if self.node.is_leader():
                return self.node.write(request.key, request.value, COMMIT_TIMEOUT)
            leader = self.node.peers.get(self.node.leader_id)
        if leader is None:
            return False
        reply = leader.forward(request, FORWARD_TIMEOUT)
        return reply is not None and reply.success


def read_addresses():
    addresses = {}
    for line in Path("config.conf").read_text().splitlines():
        if line.strip():
            server_id, host, port = line.split()
            addresses[int(server_id)] = f"{host}:{port}"
    return addresses


def main():
    if len(sys.argv) != 2 or not sys.argv[1].isdecimal():
        sys.exit("Usage: python3 server.py ID")
    node_id = int(sys.argv[1])
    addresses = read_addresses()
    if node_id not in addresses:
        sys.exit(f"config.conf has no server {node_id}")
    sys.stdout.reconfigure(line_buffering=True)

    node = Node(node_id, addresses)
    workers = ThreadPoolExecutor(MAX_WAITING_WRITES + SPARE_THREADS)
    server = grpc.server(workers, options=[("grpc.so_reuseport", 0)])
    raft_pb2_grpc.add_RaftServicer_to_server(RaftService(node, addresses), server)
    server.add_insecure_port(addresses[node_id])
    with node.changed:  # no request is handled before the node has a role
        server.start()
        print(f"The server starts at {addresses[node_id]}")
        node.start()
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        server.stop(grace=None)


if __name__ == "__main__":
    main()
