"""Lab 6, milestone 4: a server answers GetLeader and Suspend, and prints what it does."""

import contextlib
import re
from collections.abc import Iterable
from functools import partial

from labtools.author import Scene, Spoiled, check, each_row, relying_on, scenario_of, setting_up
from labtools.checks.habits import forget
from labtools.checks.lab06 import roles
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.delays import NOTABLE
from labtools.checks.lab06.driver.sharing import start
from labtools.checks.lab06.driver.subject import (
    ADOPTS,
    ELECTIONS,
    GET_LEADER,
    LEADS,
    STANDS,
    STANDS_AGAIN,
    VOTES,
    Subject,
)
from labtools.checks.lab06.driver.wire import Command, Step
from labtools.rules.specs.lab6 import ME, AppendEntries, RequestVote

_WAKING = 1.5  # s to answer again after a sleep, since some open their port anew
_PROBE_TIME = 0.1  # s in which a server that is awake answers
_MOST_STARTS = 3  # of a server that is to get a request before its timer runs out
_SLEEPS = "suspended_server_is_silent"
_check = partial(check, milestone=4)


@_check(points=2, requirement="R12", name="A suspended follower or candidate starts no election")
def suspended_timer_stands_still(scene: Scene) -> None:
    """The timer does not run during the sleep, and is reset after it."""
    server = start(scene)
    term = server.next_term()
    server.ask(server.ballot(term, 0))
    step = server.stand() - term  # That an election adds 1 to the term is for another check.
    server.refuse()
    _timer_sleeps(server, step)
    server.refuse()
    server.ask(server.ballot(server.next_term(), 0))
    _timer_sleeps(server, step)


def _timer_sleeps(server: Subject, step: int) -> None:
    wakes = timing.suspend(server)
    asleep = server.link.now()
    term = max(server.peers.term, server.state.term)
    server.peers.undecided_from = term + 1
    server.pause(wakes - asleep)
    for call in server.peers.ballots:
        if asleep < call.time < wakes:
            failed = server.missed("no election during its sleep", "it sends RequestVote")
            raise server.about_call(call, failed)
    with setting_up(_SLEEPS, STANDS_AGAIN):
        election = server.judge_election("after its sleep")
    timing.judge_delay(server, election.time - wakes, "the end of its sleep")
    if server.state.term > term + step:
        raise server.missed(f"it keeps its term, {term}, in its sleep", "it has raised it")


@_check(points=3, requirement="R12", name="A suspended server is silent until its sleep is over")
def suspended_server_is_silent(scene: Scene) -> None:
    """For the given seconds a server neither sends nor answers."""
    server = start(scene)
    server.ask(server.ballot(server.next_term(), 0))
    with roles.keeping_its_vote(server):
        judge_sleep(server)
    if server.habits.asks_for_votes:
        server.judge_election("after its sleep")


@scenario_of(suspended_server_is_silent)
def a_leader_sleeps_too(scene: Scene) -> None:
    server = start(scene)
    server.lead(LEADS)
    judge_sleep(server, longer=2)


def judge_sleep(server: Subject, longer: int = 0, more: Iterable[Step] = ()) -> None:
    """Judge that it neither answers nor sends heartbeats in a sleep, and answers after it."""
    probes: list[Step] = [RequestVote(0, 0), AppendEntries(0, 0), *more]  # They change nothing.
    if GET_LEADER.rpc in server.link.rpcs:
        probes.append(GET_LEADER)
    wakes = timing.suspend(server, longer)
    asleep = server.link.now()
    calls = len(server.link.passed_on)
    for probe in probes:
        delay = server.measure_delay()
        answer = server.call(probe, _PROBE_TIME)
        server.scene.is_in_doubt |= answer.is_late and delay() > _PROBE_TIME - NOTABLE
        # An empty reply is as good as none.
        has_content = answer.leader is not None if probe == GET_LEADER else (answer.term or 0) > 0
        has_value = answer.value and probe in more
        if (has_content or has_value) and answer.ended < wakes:
            server.note(f"{server.words(probe)} -> an answer")
            raise server.missed("no answer during its sleep", f"it answers {server.words(probe)}")
    if len(server.link.passed_on) > calls and server.link.now() < wakes:
        raise server.missed("no request during its sleep", "it passes a call on")
    server.pause(wakes - server.link.now())
    for call in server.peers.beats:
        if asleep < call.time < wakes:
            failed = server.missed("no request during its sleep", "it sends AppendEntries")
            raise server.about_call(call, failed)
    while all(server.call(probe, _WAKING / 2).error for probe in probes):
        if server.link.now() > wakes + _WAKING:
            raise server.missed("it answers again after its sleep", "it does not")
        server.pause(0.03)


@_check(points=3, requirement="R11", name="GetLeader is the same at every server")
def all_know_the_leader(scene: Scene) -> None:
    """GetLeader returns the id and the address of the leader."""
    server = start(scene)
    for leader, vote in (0, 0), (2, 0), (0, 2):
        term = server.next_term()
        server.send(server.ballot(term, vote))
        server.ask(server.heartbeat(term, leader))
        server.judge_leader()
        with roles.keeping_its_vote(server):
            server.ask(GET_LEADER)
    if not server.ask(server.heartbeat(term - 1, 2)).result:
        server.judge_leader()
    server.lead(LEADS)
    server.judge_leader()
    server.send(server.heartbeat(server.next_term(), 2))
    server.judge_leader()


@scenario_of(all_know_the_leader)
def a_server_that_has_never_voted_knows_the_leader(scene: Scene) -> None:
    """A server joins a cluster that has a leader, so its first message is a heartbeat."""
    for _ in range(_MOST_STARTS):
        forget(scene)
        server = Subject(scene)
        with setting_up(ADOPTS, ELECTIONS):
            server.judge_adoption(server.heartbeat(server.next_term(), 0))
        has_voted = bool(server.peers.ballots)  # Its timer was faster than the heartbeat.
        server.judge_leader()
        if not has_voted or server.habits.starts_late:
            return
    scene.is_in_doubt = True


@_check(points=1, requirement="R11", name="GetLeader names the vote while no leader is known")
def getleader_during_an_election(scene: Scene) -> None:
    """Without a leader in its term, a server names the one that it voted for, or none."""
    server = start(scene)
    for candidate in 0, 2:
        if not server.send(server.ballot(server.next_term(), candidate)).result:
            server.elect(candidate)  # It must not name a vote that it has refused.
        server.judge_leader()
        with roles.keeping_its_vote(server):
            server.ask(GET_LEADER)
        server.follow()  # In the next term, it must no longer name this leader.
    server.stand(STANDS)
    server.refuse([0])
    with relying_on(scene, VOTES):
        server.judge_leader()


@scenario_of(getleader_during_an_election)
def a_new_server_names_none(scene: Scene) -> None:
    server = start(scene)
    with contextlib.suppress(Spoiled):  # Some servers answer only after their first election.
        server.judge_leader()


@_check(points=3, requirement="R13", name="A server prints the required lines")
def server_prints_the_required_lines(scene: Scene) -> None:
    """States, votes and commands are printed in the task's words."""
    server = start(scene)
    read = 0
    program = server.link.server.program

    def prints(*lines: str) -> None:
        nonlocal read

        def missing() -> list[str]:
            return [line for line in lines if not re.search(_pattern(line), program.out[read:])]

        if not server.wait(lambda: not missing(), server.times.soon):
            raise server.missed(f"it prints: {missing()[0]}", "no such line")
        read = len(program.out)

    term = server.lead()
    candidate = "The leader is dead", f"I am a candidate. Term: {term}", f"Voted for node {ME}"
    prints(*candidate, "Votes received", f"I am a leader. Term: {term}")

    term = server.next_term()
    server.send(server.heartbeat(term, 2))
    prints(f"I am a follower. Term: {term}")

    term = server.next_term()
    is_given = server.send(server.ballot(term, 0)).result
    vote = ["Voted for node 0"] if is_given else []
    prints(f"I am a follower. Term: {term}", *vote)

    term = server.next_term()
    server.send(server.heartbeat(term, 0))
    prints(f"I am a follower. Term: {term}")

    def asks() -> None:
        with relying_on(scene, all_know_the_leader):
            named = server.ask(GET_LEADER).leader
            answer = [] if named is None else [f"{named} {server.link.address(named)}"]
            prints("Command from client: getleader", *answer)

    def suspends() -> None:
        with relying_on(scene, _SLEEPS):
            server.note("Suspend(2)")
            server.link.begin(Command("Suspend", (2,)), timeout=5)
            prints("Command from client: suspend 2", "Sleeping for 2 seconds")

    each_row(scene, [asks, suspends], lambda steps: steps())


def _pattern(line: str) -> str:
    """Return a pattern for the words of a line, in any case and with any punctuation."""
    words = re.findall(r"\w+", line)
    separator = r"(?:\.0)?[^\w\n]+"
    return r"(?i)" + separator.join(words) + r"(?!\d)"
