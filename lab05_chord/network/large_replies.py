"""A client's call that may carry a large value: its timeout is for silence, not for the whole."""

import contextlib
import time
from typing import Any

from core.transfer import LARGE_REPLY_TIMEOUT

from .codec import protobuf, services
from .rpc import grpc

_PROBE_INTERVAL = 0.5  # s between the first two small calls


def call_while_answering(method: Any, request: Any, timeout: float, probe: grpc.Channel) -> Any:
    """Call a method of a node, and tell a slow link from a node that hangs by small calls.

    Args:
        timeout: s in which a small call must succeed. One may fail because the link is full.
        probe: a second channel to the node. On the first, they would wait behind the large value.

    Raises:
        grpc.RpcError: the call has failed, or the small ones have.
    """
    node = services.NodeServiceStub(probe)
    call = method.future(request, timeout=LARGE_REPLY_TIMEOUT)
    deadline = time.monotonic() + timeout
    pause = _PROBE_INTERVAL / 2
    try:
        while True:
            try:
                node.get_finger_table(protobuf.Empty(), timeout=deadline - time.monotonic())
                deadline = time.monotonic() + _PROBE_INTERVAL + timeout
                pause = min(2 * pause, timeout / 4)  # Many callers may be waiting for a busy node.
            except grpc.RpcError:
                if time.monotonic() + _PROBE_INTERVAL >= deadline and not call.done():
                    raise
                pause = _PROBE_INTERVAL
            with contextlib.suppress(grpc.FutureTimeoutError):
                return call.result(pause)
    finally:
        call.cancel()
