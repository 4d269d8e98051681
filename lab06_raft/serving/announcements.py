"""The lines that a server prints, in the assignment's words."""

import logging
import queue
import threading
from collections.abc import Iterator

import cli
from core.raft import Role

from .node import Announced

logger = logging.getLogger(__name__)

MAX_UNPRINTED = 10_000  # lines
_CLOSE_TIMEOUT = 0.2  # s for the last lines, at the end


def announcements(before: Announced, after: Announced) -> Iterator[str]:
    """Yield the assignment's lines for a change; in a cluster of one, a step may need them all."""
    new_term = after.term != before.term
    if after.role is Role.FOLLOWER:
        if new_term or before.role is not Role.FOLLOWER:
            yield f"I am a follower. Term: {after.term}"
    elif new_term:
        yield "The leader is dead"
        yield f"I am a candidate. Term: {after.term}"
    if after.voted_for is not None and (new_term or before.voted_for is None):
        yield f"Voted for node {after.voted_for}"
    if after.leads and not before.leads:
        yield "Votes received"
        yield f"I am a leader. Term: {after.term}"


class Printer:
    """Prints lines in a thread of its own, so that a slow reader delays no heartbeat."""

    def __init__(self) -> None:
        self._lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def print(self, *lines: str) -> None:
        if self._lines.qsize() < MAX_UNPRINTED:  # else the reader has hung for long
            for line in lines:
                self._lines.put(line)

    def announce(self, before: Announced, after: Announced) -> None:
        self.print(*announcements(before, after))
        role, term, voted_for = after
        name = role.value if role else None
        logger.info("%s, term %d, voted for %s", name, term, voted_for)

    def close(self) -> None:
        self._lines.put(None)
        self._thread.join(_CLOSE_TIMEOUT)

    def _run(self) -> None:
        while (line := self._lines.get()) is not None:
            cli.say(line)
