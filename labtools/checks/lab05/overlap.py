"""Hold the calls of concurrent requests back, so that they are in flight at the same time."""

import time

from labtools.author import Call, Scene, wait
from labtools.checks.lab05.client import ANSWER_TIME
from labtools.checks.lab05.cluster import Cluster

_MIN_HOLD = 0.2  # s
_MAX_HOLD = 0.45  # s for one call; a longer hold could exceed a node's timeout


class Overlap:
    """Holds all calls between nodes, or only those to the lane `owner`.

    Args:
        asked: the lanes of the nodes that get a request. Each goes into `answered` afterwards.
    """

    def __init__(self, scene: Scene, cluster: Cluster, asked: set[str], owner: str = "") -> None:
        self._scene = scene
        self._asked = asked
        self._owner = owner
        self.answered: set[str] = set()

        def is_held(call: Call) -> bool:
            return cluster.is_between_nodes(call) and owner in ("", call.receiver)

        what = "the calls to the key's owner wait" if owner else "all calls wait"
        self._held = scene.network.hold(is_held, what)

    def release(self) -> None:
        """Wait until all requests are held, and let them go on. Too few make a pass doubtful."""
        caught = self._held.caught
        earliest = time.perf_counter() + _MIN_HOLD

        def is_due() -> bool:
            now = time.perf_counter()
            is_overdue = bool(caught) and now > caught[0].began + _MAX_HOLD
            return now > earliest and (is_overdue or self._has_all())

        wait(is_due, timeout=ANSWER_TIME / 2)
        # Two calls can meet at an owner, but a deadlock around the ring takes all nodes.
        have_met = bool(self._owner) and len(caught) > 1
        self._scene.is_in_doubt |= not (have_met or self._has_all())
        self._held.lift()

    def _has_all(self) -> bool:
        waiting = self._asked - self.answered
        if self._owner:
            return len(self._held.caught) >= len(waiting)
        return waiting <= {call.sender for call in self._held.caught}
