"""The state of a cluster after an action of a test, as plain data and in words."""

from typing import NamedTuple

from labtools.common.words import cut, plain
from labtools.simulation.stepping.frames import Log, MessageView
from labtools.simulation.world.network import Outcome
from labtools.watching.views import ServerView

_ENTRIES = 5  # the last of a log, that are listed
_MESSAGES = 12  # the oldest in flight, that are listed
_TEXT = 20  # characters of an entry


class Snapshot(NamedTuple):
    time: float
    servers: dict[str, ServerView]  # by lane, of those that run
    logs: dict[str, Log]  # by lane, of all
    printed: list[tuple[str, str]]  # since the last snapshot: each line, after its lane
    messages: list[MessageView]
    faults: list[str]
    outcomes: list[Outcome | None]  # of the test's calls, in their order
    notes: list[str]
    rule: str  # the first that is broken, if any
    refusal: str  # why the run cannot go on

    @property
    def leader(self) -> str | None:
        """The lane of the leader with the highest term."""
        leaders = [lane for lane, server in self.servers.items() if server.role == "leader"]
        return max(leaders, key=lambda lane: self.servers[lane].term, default=None)

    def in_words(self) -> str:
        rows = [f"The cluster at {self.time:.3f} s:"]
        rows += [f"  {lane}: {self._server_in_words(lane)}" for lane in self.logs]
        rows += [f"  Fault: {fault}" for fault in self.faults]
        for message in self.messages[:_MESSAGES]:
            state = "Held" if message.is_held else "In flight"
            name = f"{message.kind} from {message.sender} to {message.receiver}"
            rows.append(f"  {state}: {name} ({message.fields})")
        if len(self.messages) > _MESSAGES:
            rows.append(f"  (and {len(self.messages) - _MESSAGES} more messages)")
        if not self.messages:
            rows.append("  No message is in flight.")
        rows += [f"  {line}" for note in self.notes for line in note.splitlines()]
        return plain("\n".join(rows))

    def _server_in_words(self, lane: str) -> str:
        if lane not in self.servers:
            return "not running"
        server = self.servers[lane]
        parts = [server.role or "role not known"]
        if server.term >= 0:
            parts.append(f"term {server.term}")
        if server.vote:
            parts.append(f"voted for {server.vote}")
        entries, commit, words = self.logs[lane]
        if entries:
            texts = [
                f"{index}: ({term}, {cut(words[index], _TEXT)!r})"
                for index, (term, _) in list(entries.items())[-_ENTRIES:]
            ]
            parts += [f"commit index {commit}", f"log {{{', '.join(texts)}}}"]
        return ", ".join(parts)
