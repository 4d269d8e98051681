"""Calls to the other servers."""

import queue
import threading

import grpc
import raft_pb2_grpc

CALL_TIMEOUT = 2.0  # s
FORWARD_TIMEOUT = 3.0  # s
CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    # A restarted peer should hear from the leader before its timer runs out.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
]


class Peers:
    def __init__(self, addresses):
        self.ids = list(addresses)
        self.stubs = {
            peer_id: raft_pb2_grpc.RaftStub(grpc.insecure_channel(address, CHANNEL_OPTIONS))
            for peer_id, address in addresses.items()
        }
        self.finished_calls = queue.Queue()

    def start(self):
        threading.Thread(target=self.deliver_replies, daemon=True).start()

    def send(self, peer_id, method, request, on_reply):
        """Call without waiting. `on_reply` later gets the reply, or None if the call fails."""
        call = getattr(self.stubs[peer_id], method).future(request, timeout=CALL_TIMEOUT)
        # The callback may run right here, under the caller's lock, so it only queues.
        call.add_done_callback(lambda finished: self.finished_calls.put((finished, on_reply)))

    def deliver_replies(self):
        while True:
            call, on_reply = self.finished_calls.get()
            try:
                reply = call.result()
            except (grpc.RpcError, grpc.FutureCancelledError):
                reply = None
            on_reply(reply)

    def forward(self, peer_id, method, request):
        """Pass a client's request on, and return the reply, or None if the call fails."""
        try:
            return getattr(self.stubs[peer_id], method)(request, timeout=FORWARD_TIMEOUT)
        except grpc.RpcError:
            return None
