"""The way to one other server: blocking calls that return None when they fail."""

import time

import grpc
import raft_pb2_grpc

SHORTEST_CALL_TIMEOUT = 0.1
LONGEST_CALL_TIMEOUT = 0.3
CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    # A restarted peer should hear from the leader before its timer runs out.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
]


class Peer:
    def __init__(self, peer_id, address):
        self.id = peer_id
        self.channel = grpc.insecure_channel(address, options=CHANNEL_OPTIONS)
        self.stub = raft_pb2_grpc.RaftStub(self.channel)
        self.call_timeout = SHORTEST_CALL_TIMEOUT

    def request_vote(self, request):
        return self.call(self.stub.RequestVote, request)

    def append_entries(self, request):
        return self.call(self.stub.AppendEntries, request)

    def call(self, rpc, request):
        """Only this peer's thread calls this.

        A lost call holds up the next heartbeat, so the timeout is short. It grows on a slow
        link, where no reply would count otherwise.
        """
        started_at = time.monotonic()
        try:
            reply = rpc(request, timeout=self.call_timeout)
        except grpc.RpcError:
            reply = None
        duration = time.monotonic() - started_at
        wanted_timeout = max(SHORTEST_CALL_TIMEOUT, 1.5 * duration)
        self.call_timeout = min(wanted_timeout, LONGEST_CALL_TIMEOUT)
        return reply

    def forward(self, request, timeout):
        """Pass a write on, only once: a call that has failed may still have appended it."""
        try:
            return self.stub.SetVal(request, timeout=timeout)
        except grpc.RpcError:
            return None
