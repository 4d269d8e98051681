"""When a session waits for further writes before it sends its next request.

The callers that a commit has answered often write again at once. But threads come back one by one.
If the first of them starts the next request, the others wait for the one after it, and the callers
stay in two groups that take turns. Each write then takes the time of two requests.

So after a commit, the session waits until as many writes have come as it has just answered. That
pays only if they come *in time*: sooner than a request takes. So the session waits only if they
have come in time after each of the last several commits, which spares callers that read or compute
between their writes. And it waits little longer than they took last time, since they may be done.

After a commit that has answered one write while no other was queued, the session never waits.
"""

import asyncio
import time

_PROOF = 7  # commits in a row after which the writes must have come in time
_LONGEST_WAIT = 0.015  # s, however slow a request is; the wait counts against a write's timeout
_MARGIN = 2  # The wait may be so many times as long as the writes took to come last time.


class Gathering:
    """Notes how soon the callers of a session write again, and waits for them if that pays."""

    def __init__(self) -> None:
        self._committed = 0.0  # the time of the last commit
        self._missing = 0  # writes that are still expected after it
        self._allowed = 0.0  # s after it in which they are in time
        self._taken = 0.0  # s until all had come, the last time that they were in time
        self._streak = 0  # commits in a row after which they were
        self._is_over = asyncio.Event()

    def note_commit(self, answered: int, queued: int, seconds: float) -> None:
        """Expect as many writes as a request has answered; it has taken so many seconds."""
        if self._missing:
            self._streak = 0
        is_lone_caller = answered + queued == 1  # It proves nothing about callers that join it.
        self._missing = 0 if is_lone_caller else answered
        self._committed = time.monotonic()
        self._allowed = min(seconds, _LONGEST_WAIT)

    def note_write(self) -> None:
        since_commit = time.monotonic() - self._committed
        if self._missing and since_commit < self._allowed:
            self._missing -= 1
            if not self._missing:
                self._streak += 1
                self._taken = since_commit
                self._is_over.set()

    async def wait(self) -> None:
        """Return when the next request should go out."""
        deadline = self._committed + min(_MARGIN * self._taken, self._allowed)
        left = deadline - time.monotonic()
        if self._missing and self._streak >= _PROOF and left > 0:
            self._is_over.clear()
            timer = asyncio.get_running_loop().call_later(left, self._is_over.set)
            try:
                await self._is_over.wait()
            finally:
                timer.cancel()
