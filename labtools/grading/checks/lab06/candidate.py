"""Lab 6, milestone 2: the timer, and a candidate that asks for votes."""

import itertools

from labtools.author import Scene, check, require
from labtools.grading.checks.lab06 import timer
from labtools.grading.checks.lab06.messages import numbers
from labtools.grading.checks.lab06.peers import ME, Lone
from labtools.grading.checks.lab06.server import (
    APPEND,
    LONGEST,
    SHORTEST,
    VOTE,
)
from labtools.grading.checks.layouts import show


@check(
    points=5,
    requirement="R7",
    milestone=2,
    name="An election begins 150 to 300 ms after the last heartbeat",
)
def heartbeats_reset_the_timer(scene: Scene) -> None:
    """Each heartbeat restarts the timer, whose timeout lies between 150 and 300 ms."""
    lone = Lone(scene)
    lone.election()
    term = lone.follow()
    scene.note_step("send a heartbeat every 50 ms")
    late = timer.elections_despite(lone, lambda: lone.attempt(APPEND, term, 0))
    require(not late, "no election while heartbeats come", f"RequestVote with the terms {late}")
    spans = []
    for _ in range(10):
        spans.append(timer.lose(timer.measure(lone)))
        slow = [span for span in spans if span > LONGEST + 0.05]
        require(
            min(spans) > SHORTEST - 0.005 - timer.TICK and len(slow) <= 1,  # load may delay one
            "an election 150 to 300 ms after the last heartbeat",
            f"elections after {timer.milliseconds(spans)}",
        )


@check(points=3, requirement="R7", milestone=2, name="The timeout is random")
def timeout_is_random(scene: Scene) -> None:
    """The timeout is drawn at the start, and again after each failed election."""
    lone = Lone(scene)
    first = [timer.measure_well(lone)]

    def at_a_start() -> float:
        if first:
            return first.pop()
        lone.server.program.stop()
        lone.start()
        return timer.measure_well(lone)

    draws = {"failed election": lambda: timer.lose(timer.measure_well(lone)), "start": at_a_start}
    for occasion, draw in draws.items():
        spans = timer.varies(draw, 6)
        expected = f"a new random timeout after each {occasion}"
        require(timer.differ(spans), expected, f"timeouts of {timer.milliseconds(spans)}")


@check(
    points=4,
    requirement="R6",
    milestone=2,
    name="A candidate asks every peer, one term after another",
)
def candidate_asks_every_peer(scene: Scene) -> None:
    """An election raises the term by one and sends each peer the term and the candidate's id."""
    lone = Lone(scene)
    scene.note_step("refuse every vote")
    terms = [lone.election().term]
    for _ in range(2):
        terms.append(lone.election(above=terms[-1]).term)
    # The first request may expire while its connection is made.
    is_counting = terms[0] in (1, 2) and terms[2] == terms[1] + 1
    require(is_counting, "elections for the terms 1, 2 and 3", f"the terms {terms}")
    asked = {request.receiver for request in lone.sent(VOTE)}
    require(asked == {0, 2}, "RequestVote at the servers 0 and 2", f"only at {asked}")
    request = lone.election().call.requests[0]
    require(numbers(request)[1:2] == [ME], f"its own id, {ME}", show(request), certain=True)


@check(points=4, requirement="R3", milestone=2, name="A heartbeat with a higher term is adopted")
def higher_term_of_a_leader_is_adopted(scene: Scene) -> None:
    """A higher term in a request becomes the server's term."""
    lone = Lone(scene)
    lone.election()
    term = lone.next_term()
    lone.attempt(APPEND, term, 0)
    lone.election(above=term)


@check(points=1, requirement="R7", milestone=2, name="Giving a vote resets the timer")
def votes_reset_the_timer(scene: Scene) -> None:
    """Each vote that a server gives restarts its timer."""
    lone = Lone(scene)
    lone.election()
    terms = itertools.count(lone.win_vote(lone.next_term()) + 2, 2)
    late = timer.elections_despite(lone, lambda: lone.attempt(VOTE, next(terms), 0))
    require(
        not late, "no election while it votes every 50 ms", f"RequestVote with the terms {late}"
    )


@check(points=1, requirement="R7", milestone=2, name="A reset draws no new timeout")
def reset_keeps_the_timeout(scene: Scene) -> None:
    """A reset restarts the timer with the timeout that it has."""
    lone = Lone(scene)
    lone.election()
    if timer.differ([timer.measure(lone) for _ in range(4)]):
        spans = timer.shrinks(lone)
        seen = f"no election in the first silence, but in the next: {timer.milliseconds(spans)}"
        require(not spans, "a heartbeat restarts the timer with the same timeout", seen)
