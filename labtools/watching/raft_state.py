"""What the calls between Raft servers prove of each one's term, role and log."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass

from labtools.rules.messages import stated_term
from labtools.rules.raft_entries import Append, Entry
from labtools.rules.requests import Sent
from labtools.rules.task import APPEND
from labtools.watching.ballots import Ballots
from labtools.watching.views import LogsView, LogView, ServerView, entry_box, side_by_side

_CAPTION = (
    "The entries that each server has sent or accepted. Solid: it knows that they are committed."
    " “?”: no message tells."
)
_STABLE_TIME = 1.0  # s for which a leader must keep a majority, to count as stable
_LEADER_TIMEOUT = 5.0  # s without a stable leader, after which the page says so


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
        led_at, led_term = self._led
        seconds = self._clock() - led_at
        terms = self.highest_term - led_term
        if seconds > _LEADER_TIMEOUT:
            yield (
                f"No leader has kept a majority for {seconds:.0f} s (new terms: {terms}). One must"
                " come if a majority runs and its calls arrive in time (R10 of lab 6)."
            )

    def restart(self, lane: str) -> None:
        self.by_lane[lane] = Server(time=self._clock())
        self.ballots = Ballots(self._size)  # Without a disk, its terms and votes begin again.

    def read(self, name: str, request: Sent) -> None:
        """Take a RequestVote or AppendEntries that has begun or ended."""
        call = request.call
        is_append = name == APPEND
        self.highest_term = max(self.highest_term, request.term)
        if is_append:
            self.ballots.see_leader(request.term)
            self._note(call.sender, call.began, request.term, "leader", "sends heartbeats")
        else:
            self.ballots.see_request(request)
            self._note(call.sender, call.began, request.term, "candidate", "asks for votes")
        if request.result:
            why = f"follows {call.sender}" if is_append else f"voted for {call.sender}"
            self._note(call.receiver, call.delivered, request.term, "follower", why)
        else:
            term = stated_term(call.reply) or 0
            if term > self.by_lane[call.receiver].term and term != 0:
                self._note(call.receiver, call.delivered, term, "", f"refused {call.sender}")
        if is_append and (request.result or stated_term(call.reply) == request.term):
            self._follow(call.receiver, request.term, call.delivered)

    def _follow(self, lane: str, term: int, now: float) -> None:
        previous_term, since, _ = self._followed.get(lane, (term, now, now))
        if previous_term != term:
            since = now
        self._followed[lane] = term, since, now
        followers = sum(
            followed_term == term and first < now - _STABLE_TIME < last
            for followed_term, first, last in self._followed.values()
        )
        if followers >= self._size // 2:
            self._led = now, self.highest_term

    def _note(self, lane: str, when: float, term: int, role: str, why: str) -> None:
        """Note what a message shows, unless a later one is known."""
        server = self.by_lane[lane]
        if when >= server.time:
            server.time = when
            server.term = term
            server.role = role
            server.why = why

    def claim(self, lane: str, append: Append) -> None:
        """Note that a server has sent or accepted a request."""
        server = self.by_lane[lane]
        if not append.last or append.term < server.term:
            return
        if not server.last or append.last not in server.last.back_to(append.last.index - 1):
            server.last = append.last
        server.commit = max(server.commit, min(append.commit, append.last.index))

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
        entry.index: entry_box(entry.term, entry.swap or entry.text, entry.index <= server.commit)
        for entry in entries
    }
    return LogView(boxes, server.commit)
