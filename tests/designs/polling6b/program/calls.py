"""Calls to peers. Nobody waits for one: a loop asks each future whether it is done."""

from collections import namedtuple

import grpc
import raft_pb2_grpc
import state

CALL_TIMEOUT = 1.0
CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    # A restarted peer must hear from the leader soon; by default gRPC waits up to two minutes.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
]

Call = namedtuple("Call", "peer request future on_reply")


def connect(address):
    channel = grpc.insecure_channel(address, options=CHANNEL_OPTIONS)
    return raft_pb2_grpc.RaftStub(channel)


def start(method, peer, request, on_reply):
    future = method.future(request, timeout=CALL_TIMEOUT)
    state.open_calls.append(Call(peer, request, future, on_reply))


def collect():
    """Hand each reply that has arrived to its handler."""
    still_open = []
    finished = []
    for call in state.open_calls:
        if call.future.done():
            finished.append(call)
        else:
            still_open.append(call)
    state.open_calls = still_open

    for call in finished:
        try:
            reply = call.future.result()
        except grpc.RpcError:
            continue  # The next heartbeat or election tries again.
        call.on_reply(call.peer, call.request, reply)
