"""What the calls between Raft servers prove of each one's term, role and log."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass

from labtools.grading.checks.lab06.programs.messages import stated_term
from labtools.grading.checks.lab06.programs.runs import Sent
from labtools.grading.checks.lab06.programs.server import APPEND
from labtools.launcher.live.ballots import Ballots
from labtools.launcher.live.views import LogsView, LogView, ServerView, entry_box, side_by_side
from labtools.rules.raft_entries import Append, Entry

_CAPTION = (
    "The entries that each server has sent or accepted. Solid: it knows that they are committed."
    " “?”: no message tells."
)
_REIGN = 1.0  # s for which a leader must keep a majority, to count as one that has come
_PATIENCE = 5.0  # s without such a leader, after which the page says so


@dataclass
class Server:
    """A server as its latest message has shown it."""

    term: int = -1
    role: str = ""
    why: str = "no message yet"
    time: float = 0.0
    last: Entry | None = None  # that it has sent, or has answered True to
    commit: int = 0  # that it has sent, or has been told of


class Servers:
    """`by_lane` has what is known of each server. The times of calls are those of `clock`."""

    def __init__(self, size: int, clock: Callable[[], float]) -> None:
        self.by_lane: dict[str, Server] = defaultdict(Server)
        self.ballots = Ballots(size)
        self.highest_term = 0
        self._size = size
        self._clock = clock
        self._followed: dict[str, tuple[int, float, float]] = {}  # a term, since and until when
        self._led = clock(), 0  # when a leader last had a majority, and the term then

    def notes(self, down: Collection[str]) -> Iterator[str]:
        """Yield what keeps the cluster from having a leader, while these servers do not run."""
        if split := self.ballots.split(down):
            yield split
        seconds = self._clock() - self._led[0]
        terms = self.highest_term - self._led[1]
        if seconds > _PATIENCE:
            yield (
                f"No leader has kept a majority for {seconds:.0f} s (new terms: {terms}). One must"
                " come if a majority runs and its calls arrive in time (R10 of lab 6)."
            )

    def restart(self, lane: str) -> None:
        self.by_lane[lane] = Server(time=self._clock())
        self.ballots = Ballots(self._size)  # Without a disk, its terms and votes begin again.

    def read(self, name: str, it: Sent) -> None:
        """Take a RequestVote or AppendEntries that has begun or ended."""
        call, is_append = it.call, name == APPEND
        self.highest_term = max(self.highest_term, it.term)
        if is_append:
            self.ballots.see_leader(it.term)
        else:
            self.ballots.see_request(it)
        role, why = ("leader", "sends heartbeats") if is_append else ("candidate", "asks for votes")
        self._note(call.sender, call.began, it.term, role, why)
        if it.result:
            why = f"follows {call.sender}" if is_append else f"voted for {call.sender}"
            self._note(call.receiver, call.delivered, it.term, "follower", why)
        elif (term := stated_term(call.reply) or 0) > self.by_lane[call.receiver].term and term:
            self._note(call.receiver, call.delivered, term, "", f"refused {call.sender}")
        if is_append and (it.result or stated_term(call.reply) == it.term):
            self._follow(call.receiver, it.term, call.delivered)

    def _follow(self, lane: str, term: int, now: float) -> None:
        before, since, _ = self._followed.get(lane, (term, now, now))
        self._followed[lane] = term, since if before == term else now, now
        followers = sum(
            its == term and first < now - _REIGN < last
            for its, first, last in self._followed.values()
        )
        if followers >= self._size // 2:
            self._led = now, self.highest_term

    def _note(self, lane: str, when: float, term: int, role: str, why: str) -> None:
        """Note what a message shows, unless a later one is known."""
        server = self.by_lane[lane]
        if when >= server.time:
            server.time, server.term, server.role, server.why = when, term, role, why

    def claim(self, lane: str, it: Append) -> None:
        """Note that a server has sent or accepted a request."""
        server = self.by_lane[lane]
        if not it.last or it.term < server.term:
            return
        if not server.last or it.last not in server.last.back_to(it.last.index - 1):
            server.last = it.last
        server.commit = max(server.commit, min(it.commit, it.last.index))

    def view(self, lane: str) -> ServerView:
        server = self.by_lane[lane]
        is_candidate = server.role == "candidate"
        return ServerView(
            server.role,
            server.term,
            vote=self.ballots.vote_of(lane, server.term),
            votes=self.ballots.votes_for(lane, server.term) if is_candidate else (),
            why=server.why,
            age=self._clock() - server.time,
        )

    def logs(self, width: int) -> LogsView | None:
        """Return the last entries of the logs, once a message has had one."""
        if not any(server.last for server in self.by_lane.values()):
            return None
        lanes = sorted(self.by_lane, key=lambda lane: (len(lane), lane))
        logs = {lane: _log_of(self.by_lane[lane], width) for lane in lanes}
        return side_by_side(logs, width, _CAPTION, blank="?")


def _log_of(server: Server, width: int) -> LogView:
    entries = server.last.back_to(server.last.index - width) if server.last else ()
    boxes = {
        entry.index: entry_box(entry.term, entry.text, entry.index <= server.commit)
        for entry in entries
    }
    return LogView(boxes, server.commit)
