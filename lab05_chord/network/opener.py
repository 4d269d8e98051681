"""Opens the channels to a host name, without a look-up in gRPC's threads (see names.py).

Each new channel gets a new look-up, never an earlier result. The rules rely on that when they
replace a channel that has led to the wrong node.
"""

import asyncio
from functools import partial

from .connections import ANSWER_TIMEOUT, Channel, Channels
from .names import has_name, look_up


class Opener:
    """Hands out the channels of a Channels. Calls that need the same new one share its look-up."""

    def __init__(self, channels: Channels) -> None:
        self._channels = channels
        self._look_ups: dict[tuple[str, bool], asyncio.Future[str]] = {}  # by Channel.key

    async def channel_to(self, address: str, bulk: bool, timeout: float) -> Channel | None:
        """Return the channel to take now, or None if the name has not resolved in time."""
        if not has_name(address):
            return self._channels.to(address, bulk)
        if channel := self._channels.in_use(address, bulk):
            return channel
        found = self._look_ups.get((address, bulk)) or self._begin(address, bulk)
        await asyncio.wait([found], timeout=timeout)
        return self._channels.in_use(address, bulk)

    def _begin(self, address: str, bulk: bool) -> asyncio.Future[str]:
        found = look_up(address)
        found.add_done_callback(partial(self._open, address, bulk))
        self._look_ups[address, bulk] = found
        # A look-up that has failed or hangs is repeated after this time, as a silent connection is.
        loop = asyncio.get_running_loop()
        loop.call_later(ANSWER_TIMEOUT, self._look_ups.pop, (address, bulk), None)
        return found

    def _open(self, address: str, bulk: bool, found: asyncio.Future[str]) -> None:
        """Open the channel even if no call waits any more, so that the next one finds it."""
        if target := found.result():
            self._look_ups.pop((address, bulk), None)
            self._channels.to(address, bulk, target)
