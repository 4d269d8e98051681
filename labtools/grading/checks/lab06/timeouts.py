"""Lab 6: measure a server's election timeout. A busy machine makes it longer, never shorter."""

from collections.abc import Callable

from labtools.author import Scene, failure
from labtools.grading.checks.lab06.link import Peers
from labtools.grading.checks.lab06.steps import AppendEntries, Pause, RequestVote, Timeout, Votes

_DRAWS = 9  # a right server draws as many that are not different in 1 run of 15,000
_MEASUREMENTS = 6  # of one timeout, at most


def in_ms(spans: list[float]) -> str:
    return ", ".join(f"{span * 1000:.0f}" for span in spans) + " ms"


class Stopwatch:
    """Makes a server a follower again and again, and waits for its election."""

    def __init__(self, scene: Scene, peers: Peers | None = None) -> None:
        self.scene, self.peers = scene, peers or scene.once(Peers)
        self.driver = self.peers.driver()
        slowdown = self.driver.times.slowdown
        self.tick = 0.05 * slowdown  # s; some servers look at their timer only so often
        self.different = 0.035 * slowdown  # s by which two timeouts differ beyond doubt

    def start(self) -> None:
        """Start a new server, and wait until its timer runs."""
        self.scene.stop_programs()
        self.driver.begin(3)
        self.scene.note_step("time its elections, each from a vote and a heartbeat on")
        with self.scene.essential():
            self._election()

    def _election(self) -> float:
        term = self.driver.term
        for called in self.driver.take(Timeout()).calls(RequestVote):
            if called.request.term > term:
                return called.time
        raise failure("RequestVote when its timer has run out", "", self.peers.server.program)

    def measure(self) -> float:
        """Return its timeout. Its election is still on afterwards."""
        term = self.driver.term + 2
        # A server that waits for the replies to its calls would be late for that reason.
        self.driver.serve(lambda: False, 0.01, self.driver.dismiss)
        self.driver.take(RequestVote(term, 0))
        began = self.driver.take(AppendEntries(term, 0)).began
        return self._election() - began

    def least(self, first: float | None = None) -> float:
        """Return the shortest of some measurements. Load seldom makes two long by as much."""
        spans = sorted([first or self.measure(), self.measure(), self.measure()])
        while spans[1] - spans[0] > self.different / 5 and len(spans) < _MEASUREMENTS:
            spans = sorted([*spans, self.measure()])
        return spans[0]

    def lose(self, span: float) -> None:
        """Let the election fail that has this timeout, so that the server draws a new one."""
        every, term = self.driver.peers, self.driver.term
        counts_refusals = self.peers.habits.counts_refusals
        self.driver.take(Votes(term, lost=every) if counts_refusals else Votes(term, refused=every))
        self.driver.take(Pause(span + self.tick))

    def until_two_differ(self, draw: Callable[[float], None]) -> list[float]:
        """Return the timeouts that it has before and after each draw."""
        spans = [self.least()]
        while len(spans) < _DRAWS and max(spans) - min(spans) <= self.different:
            draw(spans[-1])
            spans.append(self.least())
        return spans
