"""The cluster's addresses, and calls to the peers."""

import queue

import grpc
import raft_pb2_grpc

CALL_TIMEOUT = 2.0
CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    # By default gRPC waits for seconds before it tries a restarted peer again.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
]


def read_addresses(path):
    addresses = {}
    with open(path, encoding="utf-8") as file:
        for line in file:
            if line.strip():
                server_id, host, port = line.split()
                addresses[int(server_id)] = f"{host}:{port}"
    return addresses


class Network:
    def __init__(self, own_id, addresses):
        self.peer_ids = [server_id for server_id in addresses if server_id != own_id]
        self._stubs = {}
        for peer_id in self.peer_ids:
            channel = grpc.insecure_channel(addresses[peer_id], options=CHANNEL_OPTIONS)
            self._stubs[peer_id] = raft_pb2_grpc.RaftStub(channel)
        self._finished_calls = queue.Queue()

    def send(self, peer_id, rpc_name, request, on_done):
        """Start a call. When it has ended, `next_finished` returns `on_done` and the call."""
        rpc = getattr(self._stubs[peer_id], rpc_name)
        call = rpc.future(request, timeout=CALL_TIMEOUT)
        # gRPC may run this callback right here, in the middle of the sender's work.
        call.add_done_callback(lambda ended: self._finished_calls.put((on_done, ended)))

    def next_finished(self):
        return self._finished_calls.get()

    def ask(self, peer_id, rpc_name, request, timeout):
        """Wait for the reply. None: the call has failed."""
        rpc = getattr(self._stubs[peer_id], rpc_name)
        try:
            return rpc(request, timeout=timeout)
        except grpc.RpcError:
            return None
