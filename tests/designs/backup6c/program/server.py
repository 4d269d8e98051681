"""A server of a linearizable key-value store on Raft: `server.py ID [--data-dir DIR]`."""

import argparse
import contextlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import raft_pb2
import raft_pb2_grpc
from node import LEADER, WRITE_WAIT, Node, say

FORWARD_TIMEOUT = WRITE_WAIT + 0.5
# Clients that wait must leave some threads for the calls of peers.
HANDLER_THREADS = 256
MAX_WAITING_CLIENTS = 224
# A larger entry would not fit into an AppendEntries, and would block the log for good.
MAX_ENTRY_BYTES = 4 * 1024 * 1024 - 1024


class RaftService(raft_pb2_grpc.RaftServicer):
    def __init__(self, node, addresses):
        self.node = node
        self.addresses = addresses
        self.waiting_clients = 0

    def fail_if_suspended(self, context):
        if self.node.suspended:
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    @contextlib.contextmanager
    def awake(self, context):
        """Hold the node's lock, or fail the call during a suspension."""
        with self.node.lock:
            self.fail_if_suspended(context)
            yield

    @contextlib.contextmanager
    def waiting_client(self, context):
        """Count a call that may wait, and fail it if a suspension begins meanwhile."""
        with self.awake(context):
            if self.waiting_clients >= MAX_WAITING_CLIENTS:
                context.abort(grpc.StatusCode.UNAVAILABLE, "too many clients")
            self.waiting_clients += 1
        try:
            yield
        finally:
            with self.node.lock:
                self.waiting_clients -= 1
        with self.node.lock:
            self.fail_if_suspended(context)

    def RequestVote(self, request, context):
        with self.awake(context):
            return self.node.on_vote_request(request)

    def AppendEntries(self, request, context):
        with self.awake(context):
            return self.node.on_append_request(request)

    def GetLeader(self, request, context):
        with self.awake(context):
            say("Command from client: getleader")
            leader_id = self.node.leader_id
            if leader_id is None:
                leader_id = self.node.voted_for
            if leader_id not in self.addresses:
                return raft_pb2.GetLeaderReply()
            address = self.addresses[leader_id]
            say(f"{leader_id} {address}")
            return raft_pb2.GetLeaderReply(leader_id=leader_id, address=address)

    def Suspend(self, request, context):
        with self.awake(context):
            say(f"Command from client: suspend {request.period}")
            say(f"Sleeping for {request.period} seconds")
            self.node.suspend(request.period)
            return raft_pb2.SuspendReply()

    def GetVal(self, request, context):
        with self.waiting_client(context), self.awake(context):
            confirmed = self.node.role == LEADER and self.node.confirm_read()
            value = self.node.store.values.get(request.key)
        return raft_pb2.GetValReply(success=value is not None, value=value, confirmed=confirmed)

    def SetVal(self, request, context):
        entry = raft_pb2.Entry(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
        )
        with self.waiting_client(context):
            leader, result = self.write_if_leader(entry, context)
            if leader is None:
                return raft_pb2.SetValReply(success=result is not None)
            reply = leader.call("SetVal", request, FORWARD_TIMEOUT)
            return reply or raft_pb2.SetValReply(success=False)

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
        with self.waiting_client(context):
            leader, result = self.write_if_leader(entry, context)
            if leader is None:
                return raft_pb2.CompareAndSetReply(success=result is not None, swapped=bool(result))
            reply = leader.call("CompareAndSet", request, FORWARD_TIMEOUT)
            return reply or raft_pb2.CompareAndSetReply(success=False)

    def write_if_leader(self, entry, context):
        """Return the peer to pass the write on to, if any, and the write's result, if any."""
        with self.awake(context):
            if not entry.key or entry.ByteSize() > MAX_ENTRY_BYTES:
                return None, None
            if self.node.role == LEADER:
                return None, self.node.write(entry)
            return self.node.peers.get(self.node.leader_id), None


def read_addresses(path):
    addresses = {}
    for line in path.read_text().splitlines():
        if line.strip():
            server_id, host, port = line.split()
            addresses[int(server_id)] = f"{host}:{port}"
    return addresses


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir", type=Path)
    arguments = parser.parse_args()
    addresses = read_addresses(Path("config.conf"))
    if arguments.id not in addresses:
        parser.error(f"config.conf has no server {arguments.id}")
    directory = arguments.data_dir or Path("data", str(arguments.id))

    # The port comes first: a second copy of this server must fail before it touches the files.
    server = grpc.server(ThreadPoolExecutor(HANDLER_THREADS), options=[("grpc.so_reuseport", 0)])
    server.add_insecure_port(addresses[arguments.id])
    node = Node(arguments.id, addresses, directory)
    raft_pb2_grpc.add_RaftServicer_to_server(RaftService(node, addresses), server)
    with node.lock:
        server.start()
        say(f"The server starts at {addresses[arguments.id]}")
        node.start()
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        with node.lock:
            node.stop()
        server.stop(0)


if __name__ == "__main__":
    main()
