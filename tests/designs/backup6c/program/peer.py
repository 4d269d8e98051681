"""Another server of the cluster: the way to call it, and what a leader knows of its log."""

from concurrent.futures import ThreadPoolExecutor

import grpc
import raft_pb2_grpc

CALL_TIMEOUT = 1.0
# A silent peer ties up 20 threads with heartbeats. With the limit on extra calls, none ever queues.
CALL_THREADS = 48
BUSY_CALLS = 8
CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    # A restarted peer should hear from the leader before its timer runs out.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
]


class Progress:
    """What the leader of one term knows of one peer."""

    def __init__(self, next_index):
        self.next_index = next_index
        self.match_index = 0
        self.sent_index = 0  # where the latest request ended
        self.answered_read = 0  # It has answered a request that was made after this read.

    def advance(self, request):
        confirmed_index = request.prev_log_index + len(request.entries)
        self.match_index = max(self.match_index, confirmed_index)
        self.next_index = self.match_index + 1

    def back_up(self, request, reply, log):
        """Lower the next index after a refusal, and return whether it has moved."""
        refused_index = request.prev_log_index
        if refused_index == 0 or refused_index != self.next_index - 1:
            return False  # The refusal is about an earlier guess.
        hinted_index = hinted_next_index(request, reply, log)
        self.next_index = max(1, min(hinted_index, refused_index))
        # A peer that has lost its files no longer has what it once confirmed.
        self.match_index = min(self.match_index, self.next_index - 1)
        return True


def hinted_next_index(request, reply, log):
    if reply.HasField("log_length"):
        return reply.log_length + 1
    if reply.HasField("conflict_term"):
        end_of_term = log.count_up_to_term(reply.conflict_term)
        if log.term_at(end_of_term) == reply.conflict_term:
            return end_of_term + 1
        return reply.conflict_index
    # This peer gives no hints, so go back by one entry.
    return request.prev_log_index


class Peer:
    def __init__(self, peer_id, address):
        self.id = peer_id
        self.stub = raft_pb2_grpc.RaftStub(grpc.insecure_channel(address, CHANNEL_OPTIONS))
        # Each peer has its own pool, so that a silent one delays no call to another.
        self.pool = ThreadPoolExecutor(CALL_THREADS, thread_name_prefix=f"peer-{peer_id}")
        self.open_calls = 0
        self.progress = Progress(1)

    @property
    def busy(self):
        return self.open_calls >= BUSY_CALLS

    def call(self, rpc_name, request, timeout=CALL_TIMEOUT):
        """Return the reply, or None if the call fails. It blocks, so do not hold the lock."""
        rpc = getattr(self.stub, rpc_name)
        try:
            return rpc(request, timeout=timeout)
        except grpc.RpcError:
            return None
