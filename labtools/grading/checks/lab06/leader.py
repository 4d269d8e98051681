"""Lab 6, milestone 3: one server counts the votes of fake peers, and leads."""

from labtools.author import Scene, check
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.invariants import TWO_LEADERS
from labtools.grading.checks.lab06.walks import judge


@check(
    points=4,
    requirement="R8",
    milestone=3,
    name="Two votes of four or five are no majority",
    outcome=TWO_LEADERS,
    batch="walk",
    excused_by="minority_elects_no_leader",
)
def five_servers_need_three(scene: Scene) -> None:
    """A majority is more than half of all servers, in one election."""
    judge(scene, rules.MAJORITY, rules.LEADS)


@check(
    points=2,
    requirement="R8",
    milestone=3,
    name="Votes that arrive after their election do not count",
    outcome=TWO_LEADERS,
    batch="walk",
    excused_by=["five_servers_need_three", "minority_elects_no_leader"],
)
def late_votes_do_not_count(scene: Scene) -> None:
    """An election ends when the timer runs out or a higher term arrives."""
    judge(scene, rules.LATE_VOTES)


@check(
    points=3,
    requirement="R3",
    milestone=3,
    name="A higher term in a reply is adopted",
    batch="walk",
)
def higher_term_in_a_reply_is_adopted(scene: Scene) -> None:
    """A higher term in a reply makes a candidate or a leader a follower of that term."""
    judge(scene, rules.ADOPTS_FROM_REPLY)


@check(
    points=3,
    requirement="R8",
    milestone=3,
    name="A server without its peers elects no leader",
    batch="walk",
    outcome=TWO_LEADERS,
)
def minority_elects_no_leader(scene: Scene) -> None:
    """Servers that are down count for the size of the cluster; a candidate without a majority
    tries again.
    """
    judge(scene, rules.MINORITY)


@check(
    points=5,
    requirement="R9",
    milestone=3,
    name="A leader sends heartbeats at the pace of the task",
    batch="walk",
)
def heartbeats_are_sent_every_50_ms(scene: Scene) -> None:
    """A leader sends each peer its term and its id, again and again."""
    judge(scene, rules.HEARTBEATS)


@check(
    points=3,
    requirement="R3",
    milestone=3,
    name="A leader that hears of a higher term stops leading",
    batch="walk",
    outcome=TWO_LEADERS,
)
def leader_steps_down_for_a_higher_term(scene: Scene) -> None:
    """A higher term in a request makes a leader a follower."""
    judge(scene, rules.STEPS_DOWN)
