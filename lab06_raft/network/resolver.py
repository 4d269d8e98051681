"""Keeps the IP addresses of a peer's host name, and decides when to look it up again.

Calls go to the known addresses meanwhile. A dead peer has only one look-up in flight, however long
the name server takes.
"""

import asyncio
import math
from functools import partial

from . import rpc
from .names import has_name, look_up

_INTERVAL = 1.0  # s between two look-ups of a peer that does not answer
_MOST_IN_FLIGHT = 2  # one that hangs since the peer was down, and one for its return


class Resolver:
    """The IP addresses that "host:port" had at its last successful look-up."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._has_name = has_name(address)
        self._in_flight: list[asyncio.Future[str]] = []
        self._last_begun = -math.inf
        self._last_taken = -math.inf  # when that look-up began whose result counts
        self.target = "" if self._has_name else rpc.target(address)  # for gRPC; "" while unknown

    def refresh(self) -> None:
        """Begin a look-up, unless one is in flight or has just been made."""
        is_due = asyncio.get_running_loop().time() >= self._last_begun + _INTERVAL
        if self._has_name and is_due and not self._in_flight:
            self._begin()

    def refresh_now(self) -> None:
        """Begin a look-up although one may hang."""
        if self._has_name and len(self._in_flight) < _MOST_IN_FLIGHT:
            self._begin()

    def forget(self) -> None:
        """Give up the name's IP addresses, so that calls wait for a new look-up."""
        if self._has_name:
            self.target = ""
            self._last_begun = -math.inf

    async def wait(self, timeout: float) -> bool:
        """Wait for the latest look-up in flight; return False if it outlasts `timeout` seconds."""
        if not self._in_flight:
            return True
        ended, _ = await asyncio.wait(self._in_flight[-1:], timeout=timeout)
        return bool(ended)

    def _begin(self) -> None:
        self._last_begun = asyncio.get_running_loop().time()
        found = look_up(self._address)
        found.add_done_callback(partial(self._end, self._last_begun))
        self._in_flight.append(found)

    def _end(self, begun: float, found: asyncio.Future[str]) -> None:
        self._in_flight.remove(found)
        # The old addresses stay after a failure: the name server may be down while the peer is not.
        if found.result() and begun >= self._last_taken:
            self.target = found.result()
            self._last_taken = begun
