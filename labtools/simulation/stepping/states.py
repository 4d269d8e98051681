"""Each server's role, term, vote and log.

Work that is built on our starter has them in variables whose names and forms we know. For any other
program they are inferred from the calls, as on the page of a real cluster.
"""

from typing import Any

from google.protobuf.message import Message

from labtools.launcher.live.raft_state import Servers
from labtools.launcher.live.views import LogsView, LogView, ServerView, entry_box, side_by_side
from labtools.simulation.stepping.frames import IndexesView
from labtools.simulation.stepping.indexes import InferredIndexes, read_indexes
from labtools.simulation.world.modules.clocks import UPTIME
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variables, attributes_of

SUSPENDED = "suspended"
_ROLES = "follower", "candidate", "leader"
_SHOWN = 8  # the last entries of a log
_LONGEST_TIMER = 1000.0  # s; a deadline that is further away is not of `time.monotonic`
_CAPTION = "Logs, by index. Solid: the server has committed the entry. Dashed: not yet."


class States:
    def __init__(self, lanes: list[str], inferred: Servers) -> None:
        self.variables: dict[str, Variables] = {}  # of each lane's latest process
        self.inferred_indexes = InferredIndexes()
        self._processes: dict[str, Process] = {}
        self._lanes = lanes
        self._inferred = inferred

    def add(self, process: Process) -> None:
        self._processes[process.name] = process
        self.variables[process.name] = Variables(process)
        self.inferred_indexes.restart(process.name)

    @property
    def is_read(self) -> bool:
        return any(map(self._starter_of, self.variables))

    def _starter_of(self, lane: str) -> dict[str, Any]:
        """Return the attributes of a server's object, if they are those of the starter."""
        if lane not in self.variables:
            return {}
        for servicer in self.variables[lane].servicers:
            attributes = attributes_of(servicer)
            has_role = type(attributes.get("state")) is str and attributes["state"] in _ROLES
            has_term = type(attributes.get("current_term")) is int
            vote_type = type(attributes.get("voted_for"))
            has_vote = "voted_for" in attributes and vote_type in (int, type(None))
            if has_role and has_term and has_vote:
                return attributes
        return {}

    def role_of(self, lane: str) -> str:
        """Return what its variables say, if anything."""
        return self._starter_of(lane).get("state", "")

    def view(self, lane: str) -> ServerView:
        attributes = self._starter_of(lane)
        if not attributes:
            return self._inferred.view(lane)._replace(age=0.0)
        role = attributes["state"]
        term = attributes["current_term"]
        voted_for = attributes["voted_for"]
        has_voted = voted_for is not None and voted_for >= 0
        votes = attributes.get("votes")
        wakes = self._time_of(lane, attributes.get("suspended_until"))
        is_suspended = wakes is not None and wakes > self._processes[lane].around.scheduler.now
        has_timer = role != "leader" and not is_suspended
        return ServerView(
            role,
            term,
            vote=f"server {voted_for}" if has_voted else "",
            votes=self._votes_of(lane, term, votes) if role == "candidate" else (),
            why=SUSPENDED if is_suspended else "",
            times_out=self._time_of(lane, attributes.get("deadline")) if has_timer else None,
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
        logs = {lane: _log_in(self._starter_of(lane)) for lane in self._lanes}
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
        attributes = self._starter_of(leader)
        peers = read_indexes(attributes, leader, self._lanes)
        if peers and _log_in(attributes):  # Another form of log may count from 0.
            return IndexesView(leader, peers, is_read=True)
        peers = self.inferred_indexes.of(leader, servers[leader].term)
        return IndexesView(leader, peers, is_read=False) if peers else None


def _log_in(attributes: dict[str, Any]) -> LogView | None:
    """Read the starter's log, whose first item is a placeholder of term 0."""
    log = attributes.get("log")
    commit = attributes.get("commit_index")
    if type(log) is not list or not log or type(commit) is not int:
        return None
    first = max(1, len(log) - _SHOWN)
    if not all(map(_is_entry, [log[0], *log[first:]])) or log[0].term:
        return None
    boxes = {
        index: entry_box(entry.term, f"{entry.key} {entry.value}".strip(), index <= commit)
        for index, entry in enumerate(log[first:], first)
    }
    return LogView(boxes, commit)


def _is_entry(item: Any) -> bool:
    if not issubclass(type(item), Message):
        return False
    return all(name in item.DESCRIPTOR.fields_by_name for name in ("term", "key", "value"))
