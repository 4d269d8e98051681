"""One server of a replicated key-value store. Usage: python3 server.py ID"""

import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as pb_grpc
from node import LEADER, Node, say

# In seconds. A follower waits longer than the leader, so that it gets the leader's answer.
COMMIT_TIMEOUT = 2.5
FORWARD_TIMEOUT = 3.0

# A waiting write holds a worker, so writes may not take the workers that the peers' calls need.
MAX_WAITING_WRITES = 500
WORKERS = MAX_WAITING_WRITES + 50

# A larger command would not fit into any AppendEntries, and would block the log for ever.
MAX_COMMAND_BYTES = 4 * 1024 * 1024 - 1024

CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    # By default, gRPC would notice a restarted peer only after many election timeouts.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
]


class Service(pb_grpc.ReplicatedStoreServicer):
    def __init__(self, node, addresses):
        self.node = node
        self.addresses = addresses
        self.waitingWrites = 0

    @contextmanager
    def awake(self, context):
        """Hold the node's lock, or fail the call if the node is suspended."""
        with self.node.lock:
            if self.node.suspended:
                context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")
            yield self.node

    def RequestVote(self, request, context):
        with self.awake(context) as node:
            voteGranted = node.receiveRequestVote(request)
            return pb.RequestVoteResults(term=node.currentTerm, voteGranted=voteGranted)

    def AppendEntries(self, request, context):
        with self.awake(context) as node:
            success = node.receiveAppendEntries(request)
            return pb.AppendEntriesResults(term=node.currentTerm, success=success)

    def GetLeader(self, request, context):
        with self.awake(context) as node:
            say("Command from client: getleader")
            leaderId = node.votedFor if node.leaderId is None else node.leaderId
            if leaderId not in self.addresses:
                return pb.LeaderInfo()
            address = self.addresses[leaderId]
            say(f"{leaderId} {address}")
            return pb.LeaderInfo(leaderId=leaderId, address=address)

    def Suspend(self, request, context):
        with self.awake(context) as node:
            say(f"Command from client: suspend {request.seconds}")
            say(f"Sleeping for {request.seconds} seconds")
            node.suspend(request.seconds)
            return pb.Nothing()

    def GetVal(self, request, context):
        with self.awake(context) as node:
            if request.key not in node.stateMachine:
                return pb.Lookup(found=False)
            return pb.Lookup(found=True, value=node.stateMachine[request.key])

    def SetVal(self, request, context):
        with self.awake(context):
            if self.waitingWrites >= MAX_WAITING_WRITES or request.ByteSize() > MAX_COMMAND_BYTES:
                return pb.Outcome(success=False)
            self.waitingWrites += 1
        try:
            success = self.write(request, context)
        finally:
            with self.node.lock:
                self.waitingWrites -= 1
        # The server may have been suspended while the write waited.
        with self.awake(context):
            return pb.Outcome(success=success)

    def write(self, command, context):
        with self.awake(context) as node:
            if node.state == LEADER:
                return node.submit(command, COMMIT_TIMEOUT)
            leader = node.peers.get(node.leaderId)
        if leader is None:
            return False
        try:
            return leader.SetVal(command, timeout=FORWARD_TIMEOUT).success
        except grpc.RpcError:
            return False  # no retry: the leader may have appended the command already


def readConfig():
    addresses = {}
    for line in Path("config.conf").read_text().splitlines():
        if line.strip():
            serverId, host, port = line.split()
            addresses[int(serverId)] = f"{host}:{port}"
    return addresses


def connect(address):
    channel = grpc.insecure_channel(address, options=CHANNEL_OPTIONS)
    return pb_grpc.ReplicatedStoreStub(channel)


def main():
    if len(sys.argv) != 2 or not sys.argv[1].isdecimal():
        sys.exit("Usage: python3 server.py ID")
    serverId = int(sys.argv[1])
    addresses = readConfig()
    if serverId not in addresses:
        sys.exit(f"config.conf has no server {serverId}")

    peers = {peerId: connect(addresses[peerId]) for peerId in addresses if peerId != serverId}
    node = Node(serverId, peers)
    server = grpc.server(ThreadPoolExecutor(WORKERS))
    pb_grpc.add_ReplicatedStoreServicer_to_server(Service(node, addresses), server)
    server.add_insecure_port(addresses[serverId])
    # With the lock held, no call is answered before the first lines are printed.
    with node.lock:
        server.start()
        say(f"The server starts at {addresses[serverId]}")
        node.start()
    with suppress(KeyboardInterrupt):
        server.wait_for_termination()
    server.stop(grace=None)


if __name__ == "__main__":
    main()
