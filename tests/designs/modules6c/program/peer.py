import threading
import time

import grpc
import raft_pb2_grpc

OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
]


class Peer:
    """Another server, with a thread that sends to it every 50 ms, or when it is kicked."""

    def __init__(self, node, peer_id, address):
        self.node = node
        self.id = peer_id
        self.stub = raft_pb2_grpc.RaftStub(grpc.insecure_channel(address, OPTIONS))
        self.next = 1
        self.match = 0
        self.acked_round = 0
        self.kick = threading.Event()

    def call(self, method, request, handler, *extra):
        def done(future):
            try:
                reply = future.result()
            except grpc.RpcError:
                return
            handler(self, request, reply, *extra)

        method.future(request, timeout=1).add_done_callback(done)

    def run(self):
        while True:
            self.kick.wait(0.045)
            self.kick.clear()
            request, read_round = self.node.next_append(self)
            if request is not None:
                self.call(self.stub.AppendEntries, request, self.node.on_append_reply, read_round)
            time.sleep(0.005)
