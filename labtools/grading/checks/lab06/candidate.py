"""Lab 6, milestone 2: the timer, and a candidate that asks for votes."""

from labtools.author import Scene, check, require
from labtools.grading.checks.lab06 import rules, trials
from labtools.grading.checks.lab06.spec import FOLLOWER
from labtools.grading.checks.lab06.timeouts import Stopwatch, in_ms
from labtools.grading.checks.lab06.walks import Phase, judge, verdict, walked

_CLOCK = 0.02  # s by which a timeout may seem too short: some clocks tick only every 16 ms


@check(
    points=5,
    requirement="R7",
    milestone=2,
    name="An election begins one timeout after the last heartbeat",
)
def heartbeats_reset_the_timer(scene: Scene) -> None:
    """Each heartbeat restarts the timer, whose timeout lies in the range that the task gives."""
    phase = Phase(3, [rules.HEARTBEAT_RESETS, rules.STANDS], [rules.PRINTS], (FOLLOWER,), chatter=5)
    verdict(walked(scene, phase), [rules.HEARTBEAT_RESETS], trials.of_elections)
    watch, spans = Stopwatch(scene), []
    shortest, longest, _ = watch.driver.times
    watch.start()
    for _ in range(10):
        span = watch.measure()
        spans.append(watch.least(span) if span > longest else span)
        require(
            shortest - _CLOCK < spans[-1] < longest + watch.tick,
            f"an election {shortest * 1000:g} to {longest * 1000:g} ms after the last heartbeat",
            f"elections after {in_ms(spans)}",
        )
        watch.lose(spans[-1])


@check(points=3, requirement="R7", milestone=2, name="The timeout is random")
def timeout_is_random(scene: Scene) -> None:
    """The timeout is drawn at the start, and again after each failed election."""
    watch = Stopwatch(scene)
    watch.start()
    for occasion, draw in {"failed election": watch.lose, "start": lambda _: watch.start()}.items():
        spans = watch.until_two_differ(draw)
        expected = f"a new random timeout after each {occasion}"
        require(max(spans) - min(spans) > watch.different, expected, f"timeouts of {in_ms(spans)}")


@check(
    points=4,
    requirement="R6",
    milestone=2,
    name="A candidate asks every peer, one term after another",
    batch="walk",
)
def candidate_asks_every_peer(scene: Scene) -> None:
    """An election raises the term by one and sends each peer the term and the candidate's id."""
    judge(scene, rules.STANDS)


@check(points=1, requirement="R7", milestone=2, name="Giving a vote resets the timer", batch="walk")
def votes_reset_the_timer(scene: Scene) -> None:
    """Each vote that a server gives restarts its timer, and so does stepping down. A vote that
    it refuses does not.
    """
    judge(scene, rules.VOTE_RESETS)


@check(
    points=1,
    requirement="R7",
    milestone=2,
    name="A reset draws no new timeout",
    excused_by="heartbeats_reset_the_timer",
)
def reset_keeps_the_timeout(scene: Scene) -> None:
    """A reset restarts the timer with the timeout that it has."""
    watch = Stopwatch(scene)
    watch.start()
    spans = [watch.measure() for _ in range(5)]
    if max(spans) - min(spans) > watch.different / 2:  # Load, or a coarse timer, may be the cause.
        spans += [watch.measure() for _ in range(15)]
        alike = [span for span in spans if span < min(spans) + watch.tick + 0.01]
        seen = f"timeouts of {in_ms(spans)}, though no election has failed"
        require(len(alike) >= 0.75 * len(spans), "the same timeout after each reset", seen)
