"""Servers that are set up differently must not count each other, and the newcomer has to go.

With different sets of ids they would count different majorities. With a data directory on only some
of them, each kind would rely on a guard (core/guard.py) that the other lacks. So the checks of
trust.py also compare the setups. Of two servers that differ, the one of lower standing exits. If
neither is lower, both go on and ignore each other. A plain solution tells no setup, and fits all.

A server exits only for a process that answers at an address of its own config.conf. Any other
caller is a stranger, and gets a warning (peer_warnings.py).
"""

import enum
from collections.abc import Callable, Iterable
from functools import cache
from typing import NoReturn

from core.guard import Guard
from core.raft import Raft

from .codec import Message, messages

_OTHER_IDS = "server {id} has the ids {theirs} in its config.conf, but this server has {ours}"
_HAS_DISK = "server {id} runs with --data-dir, but this server runs without"
_LACKS_DISK = "server {id} runs without --data-dir, but this server runs with it"
_SEE = 'see "Servers that are set up differently" in docs/labs/raft.md'
_EXITING = (
    "{difference}. Together they could lose writes, so this one exits, as the newcomer. Correct"
    " whichever is wrong; {see}"
)
_ONLY_COPY = (
    ". If the other server is left over from an earlier cluster, stop it. Otherwise do not stop the"
    " others too: they have no --data-dir, so that would lose the values. To change them all, first"
    ' save the keys as in "Another size"'
)
_NEW_FILES = (
    ". The files raft-{id}.* have no entries yet, but name these ids: move them out of the data"
    " directory if you change this server's config.conf"
)
_IGNORING = "{difference}. They do not count each other until one of them is corrected; {see}"


class Standing(enum.IntEnum):
    """How much a server has to do with a cluster. One that serves never exits."""

    EMPTY = 0
    HAS_ENTRIES = 1  # as from its files
    SERVES = 2  # it has caught up since its start


class Setups:
    """Compares this server's setup with that in a peer's StatusRequest or StatusReply.

    Args:
        raft: the core. warn: prints a line. stop: prints a line, and ends the process.
    """

    def __init__(
        self,
        raft: Raft,
        guard: Guard,
        warn: Callable[[str], None],
        stop: Callable[[str], NoReturn],
    ) -> None:
        self._raft = raft
        self._guard = guard
        self._ids = {raft.node_id, *raft.peers}
        self._warn_once = cache(warn)
        self._stop = stop

    def own(self) -> Message:
        """Return this server's Setup."""
        return messages.Setup(has_disk=self._guard.has_disk, standing=self._standing())

    def _standing(self) -> Standing:
        if self._guard.has_caught_up:
            return Standing.SERVES
        return Standing.HAS_ENTRIES if self._raft.log.last_index else Standing.EMPTY

    def difference(self, peer_id: int, ids: Iterable[int], status: Message) -> str:
        """Return in what a peer with these ids differs from this server; "" if in nothing."""
        if set(ids) != self._ids:
            return _OTHER_IDS.format(id=peer_id, theirs=_listed(ids), ours=_listed(self._ids))
        if not status.HasField("setup") or status.setup.has_disk == self._guard.has_disk:
            return ""
        return (_HAS_DISK if status.setup.has_disk else _LACKS_DISK).format(id=peer_id)

    def exit_or_warn(self, difference: str, theirs: Message) -> None:
        """End the process if the peer with this Setup has the higher standing."""
        standing = self._standing()
        if theirs.standing > standing:
            line = _EXITING.format(difference=difference, see=_SEE)
            if not theirs.has_disk:
                line += _ONLY_COPY
            elif self._guard.has_disk and standing is Standing.EMPTY:
                line += _NEW_FILES.format(id=self._raft.node_id)  # The ids are what differs.
            self._stop(line)
        self._warn_once(_IGNORING.format(difference=difference, see=_SEE))


def _listed(ids: Iterable[int]) -> str:
    return " ".join(map(str, sorted(ids)))
