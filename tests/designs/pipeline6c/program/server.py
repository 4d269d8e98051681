"""A Raft key-value server with pipelined replication: server.py ID [--data-dir DIR]."""

import argparse
import contextlib
import os
import threading
from concurrent import futures

import grpc
import raft_pb2
import raft_pb2_grpc
from journal import Journal
from node import Node, Role, say
from peers import Peers
from wal import WriteAheadLog

WORKERS = 256
CLIENT_SLOTS = 160  # Waiting clients must leave workers for the calls of peers.
MAX_ENTRY_BYTES = 4 * 1024 * 1024 - 1024  # A larger entry would fit into no AppendEntries.


class Service(raft_pb2_grpc.RaftServicer):
    def __init__(self, node, addresses):
        self.node = node
        self.addresses = addresses
        self.client_slots = threading.Semaphore(CLIENT_SLOTS)

    def refuse_if_suspended(self, context):
        if self.node.suspended:
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    @contextlib.contextmanager
    def awake(self, context):
        """Hold the node's lock. A suspension may also begin while a client waits."""
        with self.node.lock:
            self.refuse_if_suspended(context)
            yield
            self.refuse_if_suspended(context)

    @contextlib.contextmanager
    def durably(self, context):
        """Hold the node's lock, and then hold the reply back until all it rests on is saved."""
        with self.awake(context):
            yield
            # This includes earlier changes: a repeated request finds them in memory only.
            ticket = self.node.wal.last_ticket
        self.node.wal.wait(ticket)
        self.refuse_if_suspended(context)

    @contextlib.contextmanager
    def client_slot(self):
        """Yield whether this client may wait."""
        has_slot = self.client_slots.acquire(blocking=False)
        try:
            yield has_slot
        finally:
            if has_slot:
                self.client_slots.release()

    def RequestVote(self, request, context):
        with self.durably(context):
            granted = self.node.consider_vote(request)
            term = self.node.journal.term
        return raft_pb2.RequestVoteReply(term=term, result=granted)

    def AppendEntries(self, request, context):
        with self.durably(context):
            accepted = self.node.accept_entries(request)
            term = self.node.journal.term
        return raft_pb2.AppendEntriesReply(term=term, success=accepted)

    def GetLeader(self, request, context):
        reply = raft_pb2.GetLeaderReply()
        with self.durably(context):
            say("Command from client: getleader")
            leader_id = self.node.presumed_leader()
            if leader_id in self.addresses:
                reply.leader_id = leader_id
                reply.address = self.addresses[leader_id]
                say(f"{leader_id} {reply.address}")
        return reply

    def Suspend(self, request, context):
        with self.node.lock:
            self.refuse_if_suspended(context)
            say(f"Command from client: suspend {request.period}")
            say(f"Sleeping for {request.period} seconds")
            self.node.suspend(request.period)
        return raft_pb2.SuspendReply()

    def GetVal(self, request, context):
        with self.client_slot() as may_wait, self.awake(context):
            confirmed = may_wait and self.node.confirm_read()
            value = self.node.store.values.get(request.key)
        return raft_pb2.GetValReply(success=value is not None, value=value, confirmed=confirmed)

    def SetVal(self, request, context):
        entry = raft_pb2.Entry(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
        )
        swapped = self.write(entry, "SetVal", request, context)
        return raft_pb2.SetValReply(success=swapped is not None)

    def CompareAndSet(self, request, context):
        entry = raft_pb2.Entry(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
            compares=True,
            deletes=not request.HasField("value"),
        )
        if request.HasField("expected"):
            entry.expected = request.expected
        swapped = self.write(entry, "CompareAndSet", request, context)
        return raft_pb2.CompareAndSetReply(success=swapped is not None, swapped=bool(swapped))

    def write(self, entry, method, request, context):
        """Return whether the write swapped, or None if its outcome is unknown."""
        with self.client_slot() as may_wait:
            with self.awake(context):
                if not may_wait or entry.ByteSize() > MAX_ENTRY_BYTES:
                    return None
                if self.node.role is Role.LEADER:
                    return self.node.propose(entry)
                leader_id = self.node.leader_id
            if leader_id not in self.node.peers.ids:
                return None
            reply = self.node.peers.forward(leader_id, method, request)
        self.refuse_if_suspended(context)
        if reply is None or not reply.success:
            return None
        return reply.swapped if entry.compares else True


def read_addresses(path):
    addresses = {}
    with open(path, encoding="utf-8") as config:
        for line in config:
            if line.strip():
                server_id, host, port = line.split()
                addresses[int(server_id)] = f"{host}:{port}"
    return addresses


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir")
    arguments = parser.parse_args()
    own_id = arguments.id
    addresses = read_addresses("config.conf")
    if own_id not in addresses:
        parser.error(f"config.conf has no server {own_id}")

    wal = WriteAheadLog(arguments.data_dir or os.path.join("data", str(own_id)))
    peers = Peers({other: address for other, address in addresses.items() if other != own_id})
    node = Node(own_id, Journal(wal), peers)
    server = grpc.server(futures.ThreadPoolExecutor(WORKERS), options=[("grpc.so_reuseport", 0)])
    raft_pb2_grpc.add_RaftServicer_to_server(Service(node, addresses), server)
    server.add_insecure_port(addresses[own_id])
    with node.lock:  # No call is handled before the first two lines are out.
        server.start()
        say(f"The server starts at {addresses[own_id]}")
        node.announce()
        node.start()
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        server.stop(0)


if __name__ == "__main__":
    main()
