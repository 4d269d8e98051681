"""Labs 6 and 6b: the table of roles and messages. Each check takes the rows about its own rule."""

import contextlib
import itertools
from collections.abc import Iterator

from labtools.author import relying_on, setting_up
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.sharing import Row, rows
from labtools.checks.lab06.driver.subject import ELECTIONS, LEADS, STANDS, Subject
from labtools.checks.lab06.programs.invariants import OLD_TERM, TWO_LEADERS
from labtools.rules.specs.lab6 import CANDIDATE, FOLLOWER, LEADER, ME

# A FOLLOWER has voted for server 0 and follows it. NEW is for the first rows of a table.
NEW = "just started"
VOTER = "has voted, knows no leader"
NO_VOTER = "follows, has not voted"
FOLLOWERS = VOTER, FOLLOWER, NO_VOTER
PEERS = 0, 2  # The id 0 is easily taken for none.


def enter(server: Subject, role: str, is_excused: bool = True) -> None:
    """Give it a role in a new term. A candidate still waits for the vote of server 2."""
    server.dismiss()
    if role != NEW:
        server.send(server.ballot(server.next_term(), 0))
    if role == NO_VOTER:
        server.send(server.heartbeat(server.next_term(), 0))
    elif role == FOLLOWER:
        server.ask(server.heartbeat(server.state.term, 0))
    elif role == CANDIDATE:
        server.stand(STANDS, ELECTIONS)
        server.refuse([0])
    elif role == LEADER:
        excuses = [LEADS, ELECTIONS] if is_excused else []
        server.lead(*excuses)


@contextlib.contextmanager
def keeping_its_vote(server: Subject) -> Iterator[None]:
    """Judge that a second candidate, if it is refused before these steps, is so after them."""
    state = server.state

    def is_given() -> bool:
        rival = 0 if state.voted_for == 2 else 2
        answer = server.ask(server.ballot(state.term, rival))
        server.doubt_later_term(answer)
        return answer.result

    # It is asked twice, since a refusal that frees the vote is for the check of R4.
    is_refused = state.voted_for is not None and not (is_given() or is_given())
    yield
    if is_refused and is_given():
        harm = TWO_LEADERS if state.role == LEADER or state.voted_for != ME else ""
        expected = "RequestVote returns False: it has voted in this term"
        raise server.wrong(expected, "it returns True", harm)


def second_votes(*roles: str) -> list[Row[Subject]]:
    """It leaves its role, and votes. Then a rival asks after each message of that term."""

    def steps(server: Subject, role: str, first: int, leader: int, is_late: bool = False) -> None:
        enter(server, role)
        term = server.next_term()
        vote = server.ballot(term, first)
        beat = server.heartbeat(term, leader)
        rival = server.ballot(term, 2 - first)
        if is_late:
            server.send(beat)
        answer = server.ask(vote) if role in (CANDIDATE, LEADER) else server.judge(vote)
        if not answer.result:
            server.doubt_later_term(answer)
            return  # Whether it steps down is for other checks.
        if role == CANDIDATE:
            server.note(f"its own call for a vote gets the reply (term {term}, False)")
            server.peers.later_term = term
            server.pause(0.02)
        for step in rival, rival, vote, rival, beat, rival, beat, vote, rival:
            if step is beat:
                server.ask(step)
            else:
                server.judge(step, TWO_LEADERS)

    more = rows(steps, role={VOTER} & {*roles}, first=PEERS, leader=[0], is_late=(False, True))
    return rows(steps, role=roles, first=PEERS, leader=[2]) + more


def stale_terms(*roles: str) -> list[Row[Subject]]:
    """Each peer sends each request with an earlier term."""

    def steps(server: Subject, role: str) -> None:
        enter(server, role)
        term = server.state.term
        with keeping_its_vote(server):
            for kind, peer in itertools.product(server.requests, PEERS):
                stale = kind(term - 1, peer)
                told = server.judge(stale, OLD_TERM).term
                server.require(told != term - 1, f"it stays in term {term}", f"it tells {told}")
        if role == LEADER:
            traffic = server.ballot(term - 1, 2)
            with relying_on(server.scene, "heartbeats_are_sent_every_50_ms"):
                timing.judge_heartbeats(server, 1.5 * server.times.longest, traffic=traffic)

    return rows(steps, role=roles)


def higher_terms(*roles: str) -> list[Row[Subject]]:
    """A request makes a candidate or a leader a follower, whose timer runs without further help."""

    def steps(server: Subject, role: str, is_ballot: bool) -> None:
        kind = server.ballot if is_ballot else server.heartbeat
        enter(server, VOTER)
        is_usual = server.ask(kind(server.next_term(), 2)).result
        enter(server, role, is_excused=False)
        request = kind(server.next_term(), 2)
        answer = server.ask(request) if role == LEADER else server.judge_adoption(request)
        server.require_answer(request, answer)
        server.check_timer(answer)
        with setting_up(STANDS) if role == CANDIDATE else contextlib.nullcontext():
            timing.judge_step_down(server, TWO_LEADERS)
        if is_usual and not answer.result:
            failed = server.missed(f"{server.words(request)} returns True", "it returns False")
            raise server.about(answer, failed)

    return rows(steps, role=roles, is_ballot=(True, False))
