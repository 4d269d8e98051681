"""Each server's role, term, vote and log.

They are read from the variables that agree with the program's messages. If there are none, they are
inferred from the calls, as on the page of a real cluster.
"""

from collections import deque
from collections.abc import Iterator
from typing import Any

from google.protobuf.message import Message

from labtools.rules.raft_entries import swap_in_words
from labtools.simulation.explaining import timers
from labtools.simulation.explaining.peer_indexes import InferredIndexes, PeerVariable, PeerView
from labtools.simulation.explaining.raft_variables import (
    CANDIDATE,
    FOLLOWER,
    LEADER,
    RaftVariables,
    fields_of,
)
from labtools.simulation.judging.findings import Part
from labtools.simulation.stepping.frames import IndexesView, Log
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variables
from labtools.slicing.usage import attributes_of
from labtools.watching.raft_state import Servers
from labtools.watching.views import LogsView, LogView, ServerView, entry_box, side_by_side

SUSPENDED = "suspended"
_SHOWN = 8  # the last entries of a log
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
    timer=("deadline",),
    next_index=PeerVariable("next_index"),
    match_index=PeerVariable("match_index"),
)


class States:
    def __init__(self, lanes: list[str], inferred: Servers, known: RaftVariables) -> None:
        self.variables: dict[str, Variables] = {}  # of each lane's latest process
        self.inferred_indexes = InferredIndexes()
        self._processes: dict[str, Process] = {}
        self._parts: dict[str, dict[Part, Any]] = {}  # by lane
        self._read_at: dict[str, tuple[Process, int]] = {}  # when those were read, by its `turns`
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
        if lane not in self._processes:
            return {}
        process = self._processes[lane]
        if self._read_at.get(lane) != (process, process.turns):  # To read them is slow.
            self._read_at[lane] = process, process.turns
            variables = self._known.of(self.variables[lane])
            self._parts[lane] = {part: variable.value for part, variable in variables.items()}
        return self._parts[lane]

    def _extras_of(self, lane: str) -> dict[str, Any]:
        """Return the attributes of the starter's server. No message shows its votes."""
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
        wakes = timers.moment_of(extras.get("suspended_until"), self._processes[lane])
        is_suspended = wakes is not None and wakes > self._processes[lane].around.scheduler.now
        return ServerView(
            role,
            term,
            vote=vote,
            votes=self._votes_of(lane, term, extras.get("votes")) if role == CANDIDATE else (),
            why=SUSPENDED if is_suspended else "",
        )

    def _votes_of(self, lane: str, term: int, votes: Any) -> tuple[str, ...]:
        if type(votes) in (set, list) and all(type(voter) is int for voter in votes):
            return tuple(f"server {voter}" for voter in sorted(votes))
        return self._inferred.ballots.votes_for(lane, term)

    def view_with_timer(self, lane: str) -> ServerView:
        """Return a `view` that also tells when the election timer runs out, if that is known."""
        view = self.view(lane)
        has_timer = lane in self._processes and view.role != LEADER and view.why != SUSPENDED
        if not has_timer or not self._known.timer:
            return view
        times = timers.predictions(self.variables[lane], self._processes[lane])
        return view._replace(times_out=times.get(self._known.timer))

    def logs(self) -> LogsView | None:
        """Return the ends of the logs, for the page."""
        logs = {lane: self._log_of(lane, _SHOWN) for lane in self._lanes}
        if not any(logs.values()):
            return self._inferred.logs(_SHOWN)
        rows = {lane: _as_boxes(log or Log({}, 0, {})) for lane, log in logs.items()}
        return side_by_side(rows, _SHOWN, _CAPTION, blank="")

    def _swap_at(self, lane: str, index: int, term: int) -> str:
        """Describe the entry of a CompareAndSet. In a message, its fields have the task's names."""
        last = self._inferred.by_lane[lane].last
        for sent in last.back_to(index - 1) if last else ():
            if (sent.index, sent.term) == (index, term):
                return sent.swap
        entry = self._parts_of(lane)[Part.LOG][index - 1 + bool(self._known.offsets[Part.LOG])]
        if isinstance(entry, Message):  # Only this tells an optional "" from one that is not set.
            return swap_in_words({field.name: value for field, value in entry.ListFields()})
        return swap_in_words(fields_of(entry))

    def whole_logs(self) -> dict[str, Log]:
        return {lane: self._log_of(lane) or self._inferred_log(lane) for lane in self._lanes}

    def _inferred_log(self, lane: str) -> Log:
        server = self._inferred.by_lane[lane]
        entries = list(server.last.back_to(0))[::-1] if server.last else []
        by_index = {entry.index: (entry.term, entry.text) for entry in entries}
        words = {entry.index: entry.swap or entry.text for entry in entries[-_SHOWN:]}
        return Log(by_index, server.commit, words)

    def indexes(self, servers: dict[str, ServerView]) -> IndexesView | None:
        """Return those of the running leader with the highest term."""
        running = [lane for lane, process in self._processes.items() if not process.is_dead]
        leaders = [lane for lane in running if servers[lane].role == "leader"]
        if not leaders:
            return None
        leader = max(leaders, key=lambda lane: servers[lane].term)
        if peers := self._read_indexes(leader):
            return IndexesView(leader, peers, is_read=True)
        peers = self.inferred_indexes.of(leader, servers[leader].term)
        return IndexesView(leader, peers, is_read=False) if peers else None

    def _read_indexes(self, leader: str) -> dict[str, PeerView]:
        """Return what a leader's variables hold for each peer, counted from 1; or else nothing."""
        next_index = self._known.next_index
        match_index = self._known.match_index
        # A log without a placeholder may count from 0, which only its messages can tell.
        if self._known.names == _STARTER.names and self._known.offsets[Part.LOG]:
            next_index = next_index or _STARTER.next_index
            match_index = match_index or _STARTER.match_index
        if not next_index or not match_index:
            return {}
        nexts = next_index.slots(leader, self._lanes, self.variables[leader])
        matches = match_index.slots(leader, self._lanes, self.variables[leader])
        if not len(nexts) == len(matches) == len(self._lanes) - 1:
            return {}
        return {
            peer: PeerView(nexts[peer].value - next_index.offset, match.value - match_index.offset)
            for peer, match in matches.items()
        }

    def _log_of(self, lane: str, most: int | None = None) -> Log | None:
        """Return the last entries that its variables hold (default: all)."""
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
        by_index = {}
        for index, entry in deque(enumerate(entries, 1), maxlen=most):
            term = fields_of(entry).get(self._known.term_in_entry)
            if type(term) is not int:
                return None
            by_index[index] = term, " ".join(_texts_in(entry))
        words = {
            index: self._swap_at(lane, index, term) or text
            for index, (term, text) in deque(by_index.items(), maxlen=_SHOWN)
        }
        return Log(by_index, commit, words)


def _as_boxes(log: Log) -> LogView:
    boxes = {
        index: entry_box(term, log.words[index], is_committed=index <= log.commit)
        for index, (term, _) in log.entries.items()
    }
    return LogView(boxes, log.commit)


def _texts_in(entry: object) -> Iterator[str]:
    """Yield the texts of an entry in their order. Its key and its value are among them."""
    for value in fields_of(entry).values():
        if isinstance(value, str) and value:
            yield value
        elif isinstance(value, bytes) and value:
            yield value.decode(errors="replace")
        elif isinstance(value, Message | tuple | list | dict):
            yield from _texts_in(value)
