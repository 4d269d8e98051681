"""Lab 6, milestone 3: one server counts the votes of played peers, and leads."""

import itertools
import statistics
import time

from labtools.author import Scene, check, pass_time, require
from labtools.grading.checks.lab06 import timer, trials
from labtools.grading.checks.lab06.habits import Habits
from labtools.grading.checks.lab06.invariants import (
    TWO_LEADERS,
    elected_by_a_majority,
    no_late_vote,
)
from labtools.grading.checks.lab06.messages import numbers
from labtools.grading.checks.lab06.peers import ME, Lone, yes
from labtools.grading.checks.lab06.server import (
    APPEND,
    LONGEST,
    VOTE,
    patience,
)
from labtools.grading.checks.layouts import show


@check(
    points=4,
    requirement="R8",
    milestone=3,
    name="Two votes of four or five are no majority",
    invariants=[elected_by_a_majority],
    outcome=TWO_LEADERS,
)
def five_servers_need_three(scene: Scene) -> None:
    """A majority is more than half of the lines of config.conf, in one election."""
    habits = scene.known(Habits)
    sizes = (3,) if habits.counts_refusals or habits.fixed_port else (5, 4)
    habits.counts_refusals = False  # so that the played peers do refuse
    for size in sizes:
        trials.give_too_few_votes(scene, size)


@check(
    points=2,
    requirement="R8",
    milestone=3,
    name="Votes of an election that is over do not count",
    invariants=[no_late_vote],
    outcome=TWO_LEADERS,
)
def late_votes_do_not_count(scene: Scene) -> None:
    """An election ends when the timer runs out or a higher term arrives."""
    trials.vote_late(Lone(scene))


@check(points=3, requirement="R3", milestone=3, name="A higher term in a reply is adopted")
def higher_term_in_a_reply_is_adopted(scene: Scene) -> None:
    """A higher term in a reply makes a candidate or a leader a follower of that term."""
    term = scene.random.randint(500, 900)
    lone = Lone(scene, vote=lambda request: (max(term, request.term), False))
    scene.note_step(f"answer RequestVote with {term}, False")
    lone.election(above=term)
    higher = lone.elect() + 100
    scene.note_step(f"answer AppendEntries with {higher}, False")
    lone.answers[APPEND] = lambda request: (higher, False)
    lone.election(above=higher)


@check(points=3, requirement="R8", milestone=3, name="One server of three elects no leader")
def minority_elects_no_leader(scene: Scene) -> None:
    """Servers that are down count for the size of the cluster; a candidate without a majority
    tries again.
    """
    lone = Lone(scene, peers=())
    terms, pause = {0}, 2 * LONGEST

    def keeps_trying() -> bool:
        nonlocal pause
        pass_time(pause)
        if (term := lone.server.term()) in terms:  # asking may reset a timer that is too long
            pause = min(2.5 * pause, patience(scene))
        terms.add(term)
        return len(terms) > 2 or lone.has_led()

    expected = "one server of three has no majority: it starts one election after another"
    lone.until(keeps_trying, expected, 2 * patience(scene))
    lone.check_has_not_led(expected, certain=True)


@check(points=5, requirement="R9", milestone=3, name="A leader sends a heartbeat every 50 ms")
def heartbeats_are_sent_every_50_ms(scene: Scene) -> None:
    """A leader sends each peer its term and its id every 50 ms."""
    lone = Lone(scene, vote=yes)
    lone.elect()
    begun = time.perf_counter()
    pass_time(1)
    every = lone.sent(APPEND, begun)
    term = lone.sent(VOTE)[-1].term if lone.sent(VOTE) else 1
    # Many sleep for 50 ms between two rounds of calls, which a busy machine makes slow.
    longest = min(0.07 + 4 * timer.call_time(lone), 0.095)
    for peer in (0, 2):
        beats = [beat.call for beat in every if beat.receiver == peer]
        expected = f"a heartbeat every 50 ms at server {peer}"
        require(len(beats) >= 10, expected, f"{len(beats)} in a second")
        gaps = [b.began - a.began for a, b in itertools.pairwise(beats)]
        short, gap, _ = statistics.quantiles(gaps)  # a busy machine stretches many
        require(gap >= 0.04 and short <= longest, expected, f"one every {gap * 1000:.0f} ms")
        request = beats[-1].requests[0]
        require(numbers(request)[:2] == [term, ME], f"AppendEntries({term}, {ME})", show(request))


@check(
    points=3,
    requirement="R3",
    milestone=3,
    name="A leader that hears of a higher term stops leading",
)
def leader_steps_down_for_a_higher_term(scene: Scene) -> None:
    """A higher term in a request makes a leader a follower."""
    lone = Lone(scene)
    trials.depose(lone, trials.elect_narrowly(lone), APPEND)
    trials.depose(lone, lone.elect(), VOTE)
