"""Real Raft servers with a relay on each link, and what their calls show: who stands, who leads.

The checks of labs 6 to 6c and the simulation's trial all wait for a leader with this.
"""

from collections.abc import Callable, Collection
from operator import attrgetter
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from labtools.harness.cluster import Cluster
from labtools.harness.scene import Scene
from labtools.records.calls import Call
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.requests import Sent, number_of, sent
from labtools.rules.task import APPEND, VOTE


class RaftCluster(Cluster):
    """A `Cluster` of the role "server". It takes the options of `Cluster`.

    Args:
        name_of: returns the task's name for an RPC of the program, if the task has that RPC.
    """

    def __init__(
        self,
        scene: Scene,
        size: int,
        name_of: Callable[[MethodDescriptor], str | None] = attrgetter("name"),
        **options: Any,
    ) -> None:
        self.scene = scene
        self._name_of = name_of
        self._earlier = len(scene.history.of(Call))  # calls of earlier clusters in this scene
        self._read: dict[int, Sent] = {}  # by the place of the call; each wait asks many times
        super().__init__(scene, "server", size, **options)

    def calls(self) -> list[Call]:
        """Return all calls since the cluster was made, also those of clients."""
        return self.scene.history.of(Call)[self._earlier :]

    def sent(self, name: str, since: float = 0.0) -> list[Sent]:
        """Return the servers' requests of one RPC so far, also the lost ones, but no pre-vote."""
        requests = []
        for place, call in enumerate(self.calls()):
            is_sought = call.began >= since and self._name_of(call.method) == name
            if not is_sought or call.sender not in self.lanes:
                continue
            if call.requests and not call.is_copy and not is_pre_vote(call):
                if place not in self._read:
                    self._read[place] = sent(number_of(call.sender), number_of(call.receiver), call)
                requests.append(self._read[place])
        return requests

    def elections(self) -> set[tuple[int, int]]:
        """Return each (term, candidate) so far."""
        return {(request.term, request.sender) for request in self.sent(VOTE)}

    def reigns(self, since: float = 0.0) -> set[tuple[int, int]]:
        """Return each (term, leader) that heartbeats have shown."""
        return {(beat.term, beat.sender) for beat in self.sent(APPEND, since)}

    def latest_leader(
        self, among: Collection[int] | None = None, since: float = 0.0
    ) -> tuple[int, int] | None:
        """Return (id, term) of the leader with the highest term, of all servers or of some."""
        reigns = [reign for reign in self.reigns(since) if among is None or reign[1] in among]
        if not reigns:
            return None
        term, leader = max(reigns)
        return leader, term
