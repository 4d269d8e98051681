"""Lab 6, milestone 2: the timer, and a candidate that asks for votes."""

from functools import partial

from labtools.author import Failed, Scene, check, require, scenario_of
from labtools.checks.habits import if_demanded
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.sharing import start
from labtools.checks.lab06.driver.subject import LEADS, Subject, servers
from labtools.checks.lab06.driver.timing import in_ms
from labtools.rules.specs.lab6 import ME, RequestVote

_CLOCK = 0.02  # s by which a timeout may seem too short: some clocks tick only every 16 ms
_DRAWS = 9  # a right server draws as many that are not different in 1 run of 15,000
_check = partial(check, milestone=2, starts_early=True)  # They need only one server.


def _running(scene: Scene) -> Subject:
    """Return a new server whose timer runs. Some first give the others time to start."""
    server = start(scene)
    server.stand()
    return server


@_check(points=5, requirement="R7", name="An election begins one timeout after the last heartbeat")
def heartbeats_reset_the_timer(scene: Scene) -> None:
    """Each heartbeat restarts the timer, whose timeout lies in the range that the task gives."""
    server = _running(scene)
    server.follow()
    timing.judge_reset(server, server.heartbeat(server.state.term, 0), "each heartbeat")
    server.judge_election("after the last heartbeat")


@scenario_of(heartbeats_reset_the_timer)
def timeouts_lie_in_the_range(scene: Scene) -> None:
    server = _running(scene)
    spans = []
    times = server.times
    shortest, longest, _ = times
    for _ in range(10):
        span = timing.timeout(server)
        if span > longest:
            span = min(span, timing.least_timeout(server))
        spans.append(span)
        require(
            shortest - _CLOCK < span < longest + times.tick,
            f"an election {shortest * 1000:g} to {longest * 1000:g} ms after the last heartbeat",
            f"elections after {in_ms(spans)}",
            certain=span > 2 * longest and not server.peers.has_stalled,
        )
        server.refuse()
        timing.expire(server, span)


@_check(points=3, requirement="R7", name="The timeout is random")
def timeout_is_random(scene: Scene) -> None:
    """The timeout is drawn at the start, and again after each failed election."""
    _draws_anew(scene, at_each_start=False)


@scenario_of(timeout_is_random)
def each_start_draws_a_timeout(scene: Scene) -> None:
    _draws_anew(scene, at_each_start=True)


def _draws_anew(scene: Scene, at_each_start: bool) -> None:
    server = _running(scene)
    spans = []
    for _ in range(_DRAWS):
        spans.append(timing.least_timeout(server))
        if max(spans) - min(spans) > server.times.different:
            return
        if at_each_start:
            server = _running(scene)
        else:
            server.refuse()
            timing.expire(server, spans[-1])
    expected = f"a new random timeout after each {'start' if at_each_start else 'failed election'}"
    # Load makes timeouts differ, and never alike. Only chance could be the cause.
    is_certain = max(spans) - min(spans) < server.times.different / 2
    raise Failed(expected, f"timeouts of {in_ms(spans)}", certain=is_certain)


@_check(points=4, requirement="R6", name="A candidate asks every peer, one term after another")
def candidate_asks_every_peer(scene: Scene) -> None:
    """An election raises the term by one and sends each peer the term and the candidate's id."""
    server = start(scene, size=5)
    server.judge_election()
    server.refuse()
    server.ask(server.ballot(server.next_term(), 0))
    _asks_every_peer(server, "after it has voted")
    server.follow()
    _asks_every_peer(server, "after the last heartbeat")


def _asks_every_peer(server: Subject, when: str) -> None:
    wanted = RequestVote(server.state.term + 1, ME)
    sent = server.judge_election(when).request
    if (sent.term, sent.sender) != (wanted.term, ME):
        raise server.missed(f"it sends {server.words(wanted)}", server.words(sent))

    def unasked() -> set[int]:
        asked = {call.peer for call in server.peers.ballots if call.request.term == sent.term}
        return set(server.others) - asked

    server.refuse()
    if not server.wait(lambda: not unasked(), server.times.soon):
        raise server.missed("RequestVote to every peer", f"none to {servers(sorted(unasked()))}")


@_check(points=1, requirement="R7", name="Giving a vote resets the timer")
def votes_reset_the_timer(scene: Scene) -> None:
    """Each vote that a server gives restarts its timer, and so does stepping down. A vote that
    it refuses does not.
    """
    server = _running(scene)
    server.follow()
    server.elect(0)
    timing.judge_reset(server, server.ballot(server.next_term(), 0), "each vote it gives", rises=2)
    second = server.ballot(server.state.term, 2)
    if not server.ask(second).result:
        with if_demanded(scene, "a vote that it refuses does not"):
            timing.judge_no_reset(server, second, "a vote that it refuses")


@scenario_of(votes_reset_the_timer, milestone=3)
def stepping_down_resets_the_timer(scene: Scene) -> None:
    server = start(scene)
    server.lead(LEADS)
    server.pause(timing.longest(server))
    server.outdate()
    told = server.peers.beats[-1].time
    if election := server.next_election(server.soon):  # Otherwise it has not stepped down.
        timing.judge_delay(server, election.time - told, "stepping down")


@_check(points=1, requirement="R7", name="A reset draws no new timeout")
def reset_keeps_the_timeout(scene: Scene) -> None:
    """A reset restarts the timer with the timeout that it has."""
    server = _running(scene)
    spans = [timing.timeout(server) for _ in range(5)]
    if max(spans) - min(spans) > server.times.different / 2:  # as with load, or a coarse timer
        spans += [timing.timeout(server) for _ in range(15)]
        alike = [span for span in spans if span < min(spans) + server.times.tick + 0.01]
        seen = f"timeouts of {in_ms(spans)}, though no election has failed"
        require(len(alike) >= 0.75 * len(spans), "the same timeout after each reset", seen)
