"""Lab 6, milestone 4: a server answers GetLeader and Suspend, and prints what it does."""

import re
import time

from labtools.author import HOST, Failed, Scene, check, pass_time, require, wait
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.messages import agrees, numbers
from labtools.grading.checks.lab06.peers import ME, Lone, yes
from labtools.grading.checks.lab06.server import (
    APPEND,
    LONGEST,
    VOTE,
    described,
    patience,
)
from labtools.grading.checks.layouts import show

FALLING_ASLEEP = 0.4  # s; some servers go to sleep at the next turn of their loop


@check(
    points=2,
    requirement="R12",
    milestone=4,
    name="A suspended follower or candidate starts no election",
    excused_by=["suspended_server_is_silent", "candidate_asks_every_peer"],
)
def suspended_timer_stands_still(scene: Scene) -> None:
    """The timer does not run during the sleep, and is reset after it."""
    lone = Lone(scene)
    lone.election()
    term = lone.follow()
    for role in ("follower", "candidate"):
        begun = time.perf_counter()
        lone.server.suspend(2)
        asleep = begun + FALLING_ASLEEP
        pass_time(2)
        first = lone.election(since=asleep)
        term = max([term, *(it.term for it in lone.sent(VOTE) if it.call.began < asleep)])
        slept = first.call.began - begun
        expected = f"a {role} that is suspended for 2 s stands only a timeout after that"
        require(slept > 2.1, expected, f"RequestVote after {slept:.2f} s")
        expected = f"a suspended {role} keeps its term, {term}"
        require(first.term <= term + 1, expected, f"it then stands for term {first.term}")


@check(
    points=3,
    requirement="R12",
    milestone=4,
    name="A suspended server is silent until its sleep is over",
)
def suspended_server_is_silent(scene: Scene) -> None:
    """For the given seconds a server neither sends nor answers."""
    lone = Lone(scene, vote=yes)
    server, term = lone.server, lone.elect()
    begun = time.perf_counter()
    server.suspend(3)
    pass_time(FALLING_ASLEEP)
    for name, *values in (("GetLeader",), (VOTE, term + 1, 0, 1000, term), (APPEND, term + 2, 0)):
        reply = server.attempt(name, *values, timeout=0.4)
        # An empty reply is as good as none.
        if agrees(reply) if values else server.named(reply) is not None:
            raise Failed(f"no answer to {name} during the sleep", show(reply), server.lane)
    pass_time(max(0, begun + 3.3 - time.perf_counter()))
    calls = lone.sent(VOTE, begun + FALLING_ASLEEP) + lone.sent(APPEND, begun + FALLING_ASLEEP)
    slept = min((request.call.began - begun for request in calls), default=3)
    require(slept > 2.9, "it sends nothing for 3 s", f"a request after {slept:.1f} s")
    lone.until(  # some open their port anew
        lambda: lone.attempt(APPEND, term + 100, 0, timeout=0.5) is not None,
        "it answers again after 3 s",
        1.2,
    )
    if not calls:  # it has waited for a message, which must set it going
        lone.election(since=begun + FALLING_ASLEEP)


@check(
    points=3,
    requirement="R12",
    milestone=4,
    name="A suspended leader is replaced and becomes a follower",
    excused_by="new_leader_after_a_death",
)
def new_leader_after_a_suspension(scene: Scene) -> None:
    """The others replace a sleeping leader, which joins their term when it wakes."""
    cluster = Cluster(scene)
    old, term = cluster.settled_leader()
    period = max(2, int(patience(scene) / 2))
    wakes = time.perf_counter() + period
    cluster.servers[old].suspend(period)
    cluster.leader(cluster.others(old), above=term, timeout=period)
    # On a busy machine a chance election would depose it, whatever it makes of the heartbeats.
    vote, lane = described(scene, VOTE), f"server {old}"
    scene.network.lose(
        lambda call: call.receiver == lane and call.method is vote, f"RequestVote to {lane} is lost"
    )
    pass_time(max(0, wakes - time.perf_counter()))

    def has_given_up() -> bool:
        begun = time.perf_counter()
        pass_time(LONGEST)
        senders = {beat.sender for beat in cluster.sent(APPEND, begun)}
        return cluster.servers[old].term() > term and len(senders) <= 1

    with scene.essential():
        cluster.until(has_given_up, f"server {old} follows the new leader after its sleep")


@check(points=3, requirement="R11", milestone=4, name="GetLeader is the same at every server")
def all_know_the_leader(scene: Scene) -> None:
    """GetLeader returns the id and the address of the leader."""
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    for server in cluster.servers.values():
        # One that started too late to vote may go by the rule for servers that have not voted.
        if server.id in (leader, *cluster.voters(term, leader)):
            server.check_names(leader, "the leader")
    follower, other = cluster.others(leader)
    cluster.servers[follower].attempt(VOTE, term + 100, leader, 1000, term)
    log = [n for beat in cluster.sent(APPEND)[-1:] for n in numbers(beat.call.requests[0])[2:]]
    cluster.servers[follower].attempt(APPEND, term + 100, other, *log)
    cluster.servers[follower].check_names(other, "whose heartbeat it has just got")


@check(
    points=1,
    requirement="R11",
    milestone=4,
    name="GetLeader names the vote while no leader is known",
)
def getleader_during_an_election(scene: Scene) -> None:
    """Without a leader in its term, a server names the one that it voted for, or none."""
    lone = Lone(scene)
    lone.win_vote(lone.follow(0) + 10, 2)
    lone.server.check_names(2, "for which it has just voted")
    higher = lone.next_term() + 500
    scene.note_step(f"answer RequestVote with {higher}, False")
    begun, lone.answers[VOTE] = time.perf_counter(), lambda request: (higher, False)
    lone.election(since=begun)
    wait(lambda: lone.server.term() >= higher, timeout=0.1, every=0.02)
    reply = lone.server.attempt("GetLeader")
    if lone.server.named(reply) is not None and lone.server.term() == higher:
        raise Failed(f"GetLeader names no server: it has not voted in term {higher}", show(reply))


@check(points=3, requirement="R13", milestone=4, name="A server prints the required lines")
def server_prints_the_required_lines(scene: Scene) -> None:
    """States, votes and commands are printed in the task's words."""
    lone = Lone(scene, vote=yes)
    server, term = lone.server, lone.elect()
    lines = ["I am a follower. Term: 0", "The leader is dead", f"I am a candidate. Term: {term}"]
    lines += [f"Voted for node {ME}", "Votes received", f"I am a leader. Term: {term}"]
    lines += ["Command from client: getleader"]
    if server.named(server.attempt("GetLeader")) == ME:
        lines += [f"{ME} {HOST}:{server.port}"]
    term, period = lone.win_vote(lone.next_term(), 2), scene.random.randint(3, 9)
    lone.attempt(APPEND, term, 2)
    lines += ["Voted for node 2", f"I am a follower. Term: {term}"]
    pass_time(0.1)
    server.suspend(period)
    lines += [f"Command from client: suspend {period}", f"Sleeping for {period} seconds"]
    for line in lines:  # in any order, and with any case and punctuation
        server.program.out_stream.cursor = 0
        words = r"(?:\.0)?[^\w\n]+".join(re.findall(r"\w+", line))
        server.program.expect(rf"(?i){words}(?!\d)", line, 1)
