"""A watched Chord ring: start its registry, and let nodes join and leave."""

import math
import re
import time
from collections.abc import Iterator

from google.protobuf.descriptor import MethodDescriptor

from labtools.author import Cluster, Program, Unsafe
from labtools.checks.lab05.programs import NODE, REGISTRY
from labtools.common.ports import listens
from labtools.harness.scene import START_TIME
from labtools.launcher.live.chord_state import Ring
from labtools.launcher.live.programs import Programs
from labtools.launcher.rehearsal import Trial
from labtools.records.batch import Batch
from labtools.watching.edits import Edits

_REQUESTS = "^save", "^find", "^get$", "^remove", "^get.*finger", "chord_?info"


class Chord:
    """See `Subject` in session.py."""

    kind = "chord"
    template = "ring.html"

    def __init__(self, trial: Trial, m: int) -> None:
        self._scene = trial.scene
        self._m = m
        self._waiting = len(trial.ports) - 1  # nodes that are still to be started
        self._started_at = time.monotonic()
        self._has_restarted = False
        self._lanes: set[str] = set()  # that have been started
        self._not_judged = ""
        self._edits = Edits(trial.found.folder)
        self.judged = ["fingers", "hops", "owners", "lost, changed and returning keys"]
        methods = trial.scene.services.methods
        self.requests: list[MethodDescriptor] = []
        for pattern in _REQUESTS:
            self.requests += [method for method in methods if re.search(pattern, method.name, re.I)]
        self.programs = Programs(
            trial.scene, "node", [], self._start, swaps_ports=True, forwards=True
        )
        self.state = Ring(m, self.programs.names)
        self.programs.join("registry", trial.ports[0])

    def _start(self, cluster: Cluster, number: int) -> Program:
        lane = cluster.lanes[number]
        port = cluster.ports[number]
        if lane in self._lanes:
            self._edits.copy_to(self._scene.folder)
            self.state.restart(lane)
        self._lanes.add(lane)
        is_registry = number == 0
        self._has_restarted |= self._is_registered(lane) or (is_registry and len(cluster.lanes) > 1)
        self._started_at = time.monotonic()
        if is_registry:
            return REGISTRY.start(self._scene, port, m=self._m, lane=lane)
        return NODE.start(self._scene, cluster.relay(lane, 0).port, port=port, lane=lane)

    def _is_registered(self, lane: str) -> bool:
        """Tell whether a node has joined and has not left, even if the registry has dropped it."""
        return lane in self.state.ids or lane in self.state.dropped

    def lanes(self) -> list[str]:
        """Return the client, the registry, the nodes by id, and then those that have no id yet.

        A node that has left keeps its place, since earlier rows still show its calls.
        """
        client_and_registry = self.programs.lanes[:2]
        nodes = self.programs.lanes[2:]
        nodes.sort(key=lambda lane: self.state.last_ids.get(lane, math.inf))
        return client_and_registry + nodes

    def ids_on_ring(self) -> dict[str, int]:
        """Return the ids of the nodes that the picture shows, by lane.

        A registry may give the id of a dead node to a new one. The live node then has the place.
        """
        lanes_by_id: dict[int, str] = {}
        for lane, node_id in self.state.ids.items():
            if node_id not in lanes_by_id or self.programs.state(lane) != "ended":
                lanes_by_id[node_id] = lane
        return {lane: node_id for node_id, lane in lanes_by_id.items()}

    def buttons(self, lane: str) -> list[str]:
        if lane == "registry":
            return ["add a node"]
        return ["leave"] if self.programs.state(lane) == "runs" else []

    def press(self, button: str, lane: str) -> None:
        if button == "leave":
            self.programs[lane].press_ctrl_c()
        else:
            self._edits.copy_to(self._scene.folder)
            self._waiting += 1

    def read(self, batch: Batch, has_faults: bool) -> Iterator[tuple[str, Unsafe]]:
        self._start_next()
        disturbances = dict(self._disturbances(has_faults))
        self._not_judged = next(iter(disturbances.values()), "")
        yield from self.state.read(batch, disturbances)

    def notes(self) -> Iterator[str]:
        if self._not_judged:
            yield self._not_judged
        elif self._waiting or not self.state.is_steady(time.perf_counter()):
            yield "The ring is settling. Nothing is judged until each node has polled twice."
        for lane in self.programs.lanes[2:]:
            if lane not in self.programs.names:
                yield f"The {lane} has not registered."
        if dropped := ", ".join(map(self.programs.name, self.state.dropped)):
            yield f"The ring is drawn without {dropped}, which the registry no longer lists."
        for old_id in self.state.old_ids:
            yield (
                f"The registry still lists node {old_id}, which was restarted and got another id."
                " So the old id stays the owner of its keys."
            )
        yield from self.state.keys.notes()

    def _disturbances(self, has_faults: bool) -> Iterator[tuple[str, str]]:
        """Yield each cause for which nothing is judged now, with a sentence for the page."""
        if self._has_restarted:
            yield "restart", "The task does not cover a restart, so this run is no longer judged."
        for lane in self.programs.ports:
            name = self.programs.name(lane).capitalize()
            state = self.programs.state(lane)
            is_member = lane == "registry" or self._is_registered(lane)
            if self.programs[lane].interrupted and (is_member or state != "ended"):
                text = "is to leave (R15). Nothing is judged until it has deregistered and ended."
                yield f"{lane} leaves", f"{name} {text}"
            elif is_member and state == "ended":
                text = "has ended. The task does not cover a crash, so nothing is judged."
                yield "crash", f"{name} {text}"
            has_faults |= state == "paused"
        if has_faults or (self.state.dropped and not self._has_restarted):
            yield "fault", "A node may avoid a peer that fails, so nothing is judged now."

    def _start_next(self) -> None:
        """Start a node when the last program is up: the task lets only one join at a time."""
        last = self.programs[self.programs.lanes[-1]]
        if not self._waiting:
            return
        is_up = last.lane in ("registry", *self.state.ids) and listens(last.port)
        if is_up or not last.running or time.monotonic() > self._started_at + START_TIME:
            after = range(max(self.programs.ports.values()) + 1, 65536)
            self._waiting -= 1
            free_ports = (port for port in after if not listens(port))
            if port := next(free_ports, None):
                self.programs.join(f"node on {port}", port)
