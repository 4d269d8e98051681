"""A client's call whose reply may be large: its timeout is for silence, not for the whole reply."""

import contextlib
from typing import Any

from codec import protobuf, services
from rpc import grpc
from transfer import LARGE_REPLY_TIMEOUT

_PROBE_INTERVAL = 0.5  # s between two small calls


def call_while_answering(method: Any, request: Any, timeout: float, probe: grpc.Channel) -> Any:
    """Call a method of a node, and tell a slow link from a node that hangs by small calls.

    Args:
        timeout: s for each small call.
        probe: a second channel to the node. On the first, they would wait behind the large reply.

    Raises:
        grpc.RpcError: the call has failed, or one of the small ones.
    """
    node = services.NodeServiceStub(probe)
    call = method.future(request, timeout=LARGE_REPLY_TIMEOUT)
    try:
        while True:
            node.get_finger_table(protobuf.Empty(), timeout=timeout)
            with contextlib.suppress(grpc.FutureTimeoutError):
                return call.result(_PROBE_INTERVAL)
    finally:
        call.cancel()
