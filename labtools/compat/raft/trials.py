"""Labs 6 and 6b: steps that bring servers into the states in which elections go wrong."""

import time

from labtools.author import Scene, pass_time, require, wait
from labtools.compat.raft.peers import Lone, no
from labtools.grading.checks.lab06.programs.cluster import Cluster
from labtools.grading.checks.lab06.programs.server import times_of
from labtools.grading.checks.lab06.programs.settings import HEARTBEAT, LONGEST
from labtools.rules.messages import agrees
from labtools.rules.requests import Sent
from labtools.rules.task import APPEND, VOTE

_BRIEFLY = 0.1  # s for a call to a candidate, which may hold its lock until it has a reply


def ask_for_a_second_vote(lone: Lone) -> None:
    """Ask a follower for two candidates of a term, before and after a heartbeat."""
    term = lone.next_term()
    for first, second in ((0, 2), (2, 0)):
        term = lone.win_vote(term + 1, first)
        expected = f"RequestVote({term}, {second}) returns False: it has voted for {first}"
        require(not lone.vote(term, second)[1], expected, "True", certain=True)
        lone.attempt(APPEND, term, first)
        require(not lone.vote(term, second)[1], expected, "True, after a heartbeat", certain=True)


def ask_a_candidate_for_its_vote(lone: Lone) -> None:
    """Ask for a vote in its own election, and again when a leader or the timer has ended that."""

    def refuses(term: int, when: str) -> None:
        expected = f"RequestVote({term}, 0) returns False: it has voted for itself"
        require(not agrees(lone.attempt(VOTE, term, 0)), expected, f"True, {when}")

    def stands() -> int:
        term = lone.election(since=time.perf_counter()).term
        pass_time(HEARTBEAT)  # some ask themselves by a call
        refuses(term, "as a candidate")
        return term

    for _ in range(3):
        term = stands()
        pass_time(LONGEST - HEARTBEAT / 2)
        refuses(term, "after it has lost the election")
        if not lone.sent(VOTE, above=term):  # or it has refused because that term was over
            break
    lone.follow()
    term = stands()
    lone.attempt(APPEND, term, 2)
    refuses(term, "after a heartbeat of that term")


def send_an_old_term(lone: Lone) -> tuple[int, dict[str, int | None]]:
    """Have both requests refused for their term; return its term, and that of each reply."""
    term = lone.follow() + 1
    lone.attempt(APPEND, term, 0)  # a term in which it has not voted
    replies = {}
    for name in (VOTE, APPEND):
        replies[name], result = lone.call(name, term - 1, 2)
        expected = f"{name}({term - 1}, 2) returns False after a heartbeat of term {term}"
        require(not result, expected, "True", certain=True)
    return term, replies


def _await_reply(request: Sent) -> None:
    wait(lambda: request.call.done, timeout=2)


def vote_late(lone: Lone) -> None:
    """Give it the votes of each election only when that is over, in each way that it can end."""
    lone.election()
    held: list[int] = []

    def stands_again(request: Sent, timeout: float) -> bool:
        return bool(wait(lambda: lone.sent(VOTE, above=request.term), timeout=timeout))

    def after_a_heartbeat(request: Sent) -> tuple[int, bool]:
        return request.term, lone.attempt(APPEND, request.term + 1, 0, _BRIEFLY) is not None

    def in_its_next_election(request: Sent) -> tuple[int, bool]:
        held.append(request.term)
        if request.term > held[0]:
            pass_time(_BRIEFLY)  # so that the old votes come first
            return no(request)
        # As a follower it stands again sooner, before a short timeout has ended this call.
        lone.attempt(APPEND, request.term, 0, _BRIEFLY)
        return request.term, stands_again(request, 3 * LONGEST)

    def after_its_timer(request: Sent) -> tuple[int, bool]:
        stands_again(request, 2 * LONGEST)
        return request.term, True

    for when, lone.answers[VOTE] in (
        ("after a heartbeat of a higher term", after_a_heartbeat),
        ("in its next election", in_its_next_election),
        ("after its timer has run out", after_its_timer),
    ):
        lone.scene.note_step(f"answer its next RequestVote with True, but only {when}")
        _await_reply(lone.election(since=time.perf_counter()))
        wait(lone.has_led, timeout=2 * HEARTBEAT)
        lone.check_has_not_led(f"votes that come {when} make no leader")
    lone.answers[VOTE] = no


def give_too_few_votes(scene: Scene, size: int) -> None:
    """Give a server of a new cluster one vote less than it needs, in one election after another."""
    voters = [0] if size > 3 else []
    lone = Lone(scene, size, vote=lambda request: (request.term, request.receiver in voters))
    scene.note_step(f"only the servers {voters} vote for it")
    first = lone.election().term
    wait(lambda: lone.has_led() or lone.sent(VOTE, above=first + 2), timeout=4 * LONGEST)
    lone.check_has_not_led(f"no leader with {len(voters) + 1} of {size} votes", certain=True)
    lone.server.program.stop()


def elect_narrowly(lone: Lone) -> int:
    """Let it win with its own vote and one more, while a rival asks for that own vote."""

    def after_the_rival(request: Sent) -> tuple[int, bool]:
        if request.receiver == 2:
            lone.attempt(VOTE, request.term, 0, _BRIEFLY)
        return request.term, request.receiver == 2

    # Some ask themselves by a call, and lose if the rival is first. So it is there only once.
    lone.answers[VOTE] = after_the_rival
    _await_reply(lone.election(since=time.perf_counter()))
    term = lone.elect(vote=lambda request: (request.term, request.receiver == 2))
    lone.attempt(VOTE, term, 0)
    lone.watch_reign()
    return term


def depose(lone: Lone, term: int, name: str) -> None:
    """Send the leader of a term a request with a higher one."""
    term += lone.scene.random.randint(1, 500)
    lone.attempt(name, term, 0)
    lone.check_steps_down(f"{name}({term}, 0)")


def shake_elections(cluster: Cluster, rounds: int) -> None:
    """Let two candidates meet in a term, so often in each way; then wait for a leader."""
    network, times = cluster.scene.network, times_of(cluster.scene)
    moves = [cluster.contest, cluster.split] * rounds
    for turn, move in enumerate(moves):
        leader, term = cluster.settled_leader()
        if not cluster.relayed:
            cluster.servers[leader].suspend(int(3 * times.longest) + 1)
            cluster.leader(above=term)
            continue
        if turn >= rounds:
            network.disturb(duplicate=1, delay=0.05)
        move(leader, term)
        pass_time(4 * times.heartbeat)  # a second leader shows in its heartbeats
        cluster.heal()
    cluster.settled_leader()
