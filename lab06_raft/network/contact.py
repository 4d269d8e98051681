# Shared, so that each lab runs alone: edit lab05_chord/network/contact.py, then run `make copies`.
"""A call to a peer that may not be there yet: why it has failed, and retries."""

import time
from collections.abc import Callable

from cli import complain

from .rpc import grpc

RECONNECT_INTERVAL = 0.05  # s


def is_refused(error: grpc.RpcError) -> bool:
    """Tell whether a call failed because no process listens at its address."""
    return "refused" in (error.details() or "").lower()


def is_slow(error: grpc.RpcError) -> bool:
    """Tell whether a call was not sent, since the peer accepted the connection and said nothing.

    A process listens there, but it still starts, is overloaded, or hangs.
    """
    return "before receiving SETTINGS" in (error.details() or "")  # HTTP/2's first frame


def announce_wait(address: str, seconds: float) -> None:
    complain(f"{address} is slow to answer; waiting up to {seconds:g} s")


def insist[T](
    method: Callable[..., T], request: object, timeout: float, unless_slow: bool = False
) -> T:
    """Call a method of a new channel; repeat the call while the attempt to connect fails.

    TCP sends a lost SYN again after 1 s, and then after 2 s more. One attempt has no time for that.
    With `unless_slow`, an error for which is_slow() holds is raised at once.

    Raises:
        grpc.RpcError: no answer came within the timeout, in seconds, or no process listens there.
    """
    deadline = time.monotonic() + timeout
    while True:
        try:
            return method(request, timeout=max(0.0, deadline - time.monotonic()))
        except grpc.RpcError as error:
            if unless_slow and is_slow(error):
                raise
            is_lost = "failed to connect" in (error.details() or "").lower()
            if not is_lost or is_refused(error) or time.monotonic() > deadline:
                raise
        time.sleep(RECONNECT_INTERVAL)
