"""Each server's role, term, vote and log.

They are read from the variables that agree with the program's messages. If there are none, they are
inferred from the calls, as on the page of a real cluster.
"""

from collections import deque
from collections.abc import Iterator
from typing import Any

from google.protobuf.message import Message

from labtools.launcher.live.raft_state import Servers
from labtools.launcher.live.views import LogsView, LogView, ServerView, entry_box, side_by_side
from labtools.simulation.explaining.raft_variables import (
    CANDIDATE,
    FOLLOWER,
    LEADER,
    RaftVariables,
    fields_of,
)
from labtools.simulation.judging.findings import Part
from labtools.simulation.stepping.frames import IndexesView
from labtools.simulation.stepping.indexes import InferredIndexes, read_indexes
from labtools.simulation.world.modules.clocks import UPTIME
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variables
from labtools.slicing.usage import attributes_of

SUSPENDED = "suspended"
_SHOWN = 8  # the last entries of a log
_LONGEST_TIMER = 1000.0  # s; a deadline that is further away is not of `time.monotonic`
_CAPTION = "Logs, by index. Solid: the server has committed the entry. Dashed: not yet."
# Work on our starter may not yet send the messages by which these would be found.
_STARTER = RaftVariables(
    names={
        Part.TERM: "current_term",
        Part.VOTE: "voted_for",
        Part.ROLE: "state",
        Part.LOG: "log",
        Part.COMMIT: "commit_index",
    },
    roles={repr(role): role for role in (FOLLOWER, CANDIDATE, LEADER)},
    offsets={Part.LOG: 1},
    term_in_entry="term",
)


class States:
    def __init__(self, lanes: list[str], inferred: Servers, known: RaftVariables) -> None:
        self.variables: dict[str, Variables] = {}  # of each lane's latest process
        self.inferred_indexes = InferredIndexes()
        self._processes: dict[str, Process] = {}
        self._lanes = lanes
        self._inferred = inferred
        agrees_with_starter = known.names.items() <= _STARTER.names.items()
        self._known = known.completed_by(_STARTER) if agrees_with_starter else known

    def add(self, process: Process) -> None:
        self._processes[process.name] = process
        self.variables[process.name] = Variables(process)
        self.inferred_indexes.restart(process.name)

    @property
    def is_read(self) -> bool:
        return any(map(self.role_of, self.variables))

    def _parts_of(self, lane: str) -> dict[Part, Any]:
        variables = self._known.of(self.variables[lane]) if lane in self.variables else {}
        return {part: variable.value for part, variable in variables.items()}

    def _extras_of(self, lane: str) -> dict[str, Any]:
        """Return the attributes of the starter's server. No message shows its timers or indexes."""
        is_starter = self._known.names == _STARTER.names and lane in self.variables
        servicers = self.variables[lane].servicers if is_starter else []
        return attributes_of(servicers[0]) if servicers else {}

    def role_of(self, lane: str) -> str:
        """Return what its variables say, if they tell both its role and its term."""
        return self._role_among(self._parts_of(lane), lane)

    def _role_among(self, parts: dict[Part, Any], lane: str) -> str:
        if Part.ROLE not in parts or type(parts.get(Part.TERM)) is not int:
            return ""
        return self._known.roles.get(self.variables[lane].symbol(parts[Part.ROLE]), "")

    def view(self, lane: str) -> ServerView:
        parts = self._parts_of(lane)
        role = self._role_among(parts, lane)
        inferred = self._inferred.view(lane)
        if not role:
            return inferred._replace(age=0.0)
        extras = self._extras_of(lane)
        term = parts[Part.TERM]
        vote = inferred.vote if inferred.term == term else ""
        if Part.VOTE in parts:
            voted_for = parts[Part.VOTE]
            vote = f"server {voted_for}" if type(voted_for) is int and voted_for >= 0 else ""
        wakes = self._time_of(lane, extras.get("suspended_until"))
        is_suspended = wakes is not None and wakes > self._processes[lane].around.scheduler.now
        has_timer = role != LEADER and not is_suspended
        return ServerView(
            role,
            term,
            vote=vote,
            votes=self._votes_of(lane, term, extras.get("votes")) if role == CANDIDATE else (),
            why=SUSPENDED if is_suspended else "",
            times_out=self._time_of(lane, extras.get("deadline")) if has_timer else None,
        )

    def _votes_of(self, lane: str, term: int, votes: Any) -> tuple[str, ...]:
        if type(votes) in (set, list) and all(type(voter) is int for voter in votes):
            return tuple(f"server {voter}" for voter in sorted(votes))
        return self._inferred.ballots.votes_for(lane, term)

    def _time_of(self, lane: str, monotonic: object) -> float | None:
        """Return the time of the run at which a server's `time.monotonic` has this value."""
        process = self._processes[lane]
        if type(monotonic) is not float or abs(monotonic - UPTIME - process.now) > _LONGEST_TIMER:
            return None
        return monotonic - UPTIME - process.clock_lead

    def logs(self) -> LogsView | None:
        logs = {lane: self._log_of(lane) for lane in self._lanes}
        if not any(logs.values()):
            return self._inferred.logs(_SHOWN)
        rows = {lane: log or LogView({}, 0) for lane, log in logs.items()}
        return side_by_side(rows, _SHOWN, _CAPTION, blank="")

    def indexes(self, servers: dict[str, ServerView]) -> IndexesView | None:
        """Return those of the running leader with the highest term."""
        running = [lane for lane, process in self._processes.items() if not process.is_dead]
        leaders = [lane for lane in running if servers[lane].role == "leader"]
        if not leaders:
            return None
        leader = max(leaders, key=lambda lane: servers[lane].term)
        peers = read_indexes(self._extras_of(leader), leader, self._lanes)
        if peers and self._known.offsets[Part.LOG]:  # A log without a placeholder may count from 0.
            return IndexesView(leader, peers, is_read=True)
        peers = self.inferred_indexes.of(leader, servers[leader].term)
        return IndexesView(leader, peers, is_read=False) if peers else None

    def _log_of(self, lane: str) -> LogView | None:
        parts = self._parts_of(lane)
        log: Any = parts.get(Part.LOG)
        commit = parts.get(Part.COMMIT)
        if type(log) not in (list, deque) or type(commit) is not int:
            return None
        commit -= self._known.offsets.get(Part.COMMIT, 0)
        entries = list(log)
        if self._known.offsets[Part.LOG]:
            placeholder = fields_of(entries.pop(0)) if entries else {}
            if placeholder.get(self._known.term_in_entry) not in (None, 0, -1):
                return None  # It is an entry after all.
        boxes = {}
        for index, entry in list(enumerate(entries, 1))[-_SHOWN:]:
            term = fields_of(entry).get(self._known.term_in_entry)
            if type(term) is not int:
                return None
            boxes[index] = entry_box(term, " ".join(list(_texts_in(entry))[:2]), index <= commit)
        return LogView(boxes, commit)


def _texts_in(entry: object) -> Iterator[str]:
    """Yield the texts of an entry in their order. The first two are likely its key and value."""
    for value in fields_of(entry).values():
        if isinstance(value, str) and value:
            yield value
        elif isinstance(value, Message | tuple | list | dict):
            yield from _texts_in(value)
