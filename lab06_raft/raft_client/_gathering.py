"""When a session waits for further writes before it sends its next request.

The callers that a commit has answered often write again at once. But threads come back one by one.
If the first of them starts the next request, the others wait for the one after it, and the callers
stay in two groups that take turns. Each write then takes the time of two requests.

So after a commit, the session waits until as many writes have come as it has just answered. That
pays only if they come in less time than a request takes, so it waits no longer. And it waits only
if they have come in that time after each of the last few commits: callers that read or compute
between their writes, or that are different ones each time, would be delayed for nothing.
A lone caller never waits.
"""

import asyncio
import time

_PROOF = 4  # commits in a row whose callers must have come back in time


class Gathering:
    """Notes how soon the callers of a session write again, and waits for them if that pays."""

    def __init__(self) -> None:
        self._missing = 0  # writes that are still expected after the last commit
        self._deadline = 0.0  # for those
        self._streak = 0  # commits in a row after which all have come by their deadline
        self._is_over = asyncio.Event()

    def note_commit(self, answered: int, queued: int, seconds: float) -> None:
        """Expect as many writes as a request has answered, within the time that it has taken."""
        if self._missing:
            self._streak = 0
        is_lone_caller = answered + queued == 1  # It proves nothing about callers that join it.
        self._missing = 0 if is_lone_caller else answered
        self._deadline = time.monotonic() + seconds

    def note_write(self) -> None:
        if self._missing and time.monotonic() < self._deadline:
            self._missing -= 1
            if not self._missing:
                self._streak += 1
                self._is_over.set()

    async def wait(self) -> None:
        """Return when the next request should go out."""
        left = self._deadline - time.monotonic()
        if self._missing and self._streak >= _PROOF and left > 0:
            self._is_over.clear()
            timer = asyncio.get_running_loop().call_later(left, self._is_over.set)
            try:
                await self._is_over.wait()
            finally:
                timer.cancel()
