"""Lab 6, milestone 1: a follower that answers requests."""

import itertools
from functools import partial

from labtools.author import HOST, Failed, Scene, check, require, scenario_of, setting_up, wait
from labtools.checks.habits import CommandLines
from labtools.checks.lab06 import roles
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.sharing import start, table
from labtools.checks.lab06.driver.subject import LEADS, STANDS, Subject
from labtools.checks.lab06.driver.timing import in_ms
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06.programs.invariants import OLD_TERM, TWO_LEADERS
from labtools.checks.lab06.programs.server import Server, choose_ports
from labtools.rules.specs.lab6 import CANDIDATE, LEADER, ME
from labtools.rules.task import VOTE

_check = partial(check, milestone=1, starts_early=True)  # They need only one server.


@_check(points=7, requirement="R4", name="A server votes once in a term", outcome=TWO_LEADERS)
def one_vote_in_a_term(scene: Scene) -> None:
    """The first candidate of a term gets the vote, and no other does."""
    table(scene, Subject, roles.second_votes(roles.NEW, *roles.FOLLOWERS))


@scenario_of(one_vote_in_a_term, milestone=3)
def one_vote_after_stepping_down(scene: Scene) -> None:
    table(scene, Subject, roles.second_votes(CANDIDATE, LEADER))


@scenario_of(one_vote_in_a_term, milestone=3)
def a_winner_keeps_its_own_vote(scene: Scene) -> None:
    server = start(scene)
    term = server.stand(STANDS)
    server.refuse([0])
    answer = server.ask(server.ballot(term, 0))
    if not answer.result:
        answer = server.ask(server.ballot(term, 0))
    server.vote(term, granted=[2])
    leads = server.leads(term)
    if answer.result:  # This does harm only if the server also counts that vote for itself.
        expected = "RequestVote returns False: it has voted for itself in this term"
        if leads:
            seen = "it returns True, and leads by the same vote"
            failed = server.wrong(expected, seen, TWO_LEADERS)
            failed.notes.wrong_step = answer.step  # The later step shows its harm.
            raise failed
        raise server.about(answer, server.wrong(expected, "it returns True", certain=False))
    if not leads:
        term = server.lead(LEADS)
    for rival in roles.PEERS:
        server.judge(server.ballot(term, rival), TWO_LEADERS)
        server.pause(server.times.heartbeat)


@scenario_of(one_vote_in_a_term, milestone=2)
def a_loser_keeps_its_own_vote(scene: Scene) -> None:
    server = start(scene)
    term = server.stand(STANDS)
    server.refuse()
    for rival in roles.PEERS:
        server.judge(server.ballot(term, rival))
        server.ask(server.heartbeat(term, 2))
    server.judge(server.ballot(term, 0))
    span = timing.timeout(server, STANDS)
    server.refuse()
    timing.expire(server, span)
    # If its next election has begun, the request is stale, and gets False too.
    is_given = server.ask(server.ballot(server.state.term, 0)).result
    expected = "RequestVote returns False: it has voted for itself in this term"
    server.require(not is_given, expected, "it returns True")
    server.judge(server.ballot(server.next_term(), 0))
    scene.is_in_doubt |= server.peers.has_stalled


@_check(points=2, requirement="R1", name="A server takes its address from its configuration")
def address_comes_from_the_config(scene: Scene) -> None:
    """A server is started as the task says, and listens on the address that is given for its id."""
    scene.known(Habits).fixed_port = 0
    scene.known(CommandLines).forms.clear()
    server = Server(scene, 2, choose_ports(scene, 3))
    ports = server.wait()
    expected = f"server 2 listens on {server.port}, the port for its id"
    require(server.port in ports, expected, f"it listens on {sorted(ports)}", certain=True)


@_check(points=3, requirement="R2", name="A server prints its address and starts as a follower")
def server_tells_where_it_starts(scene: Scene) -> None:
    """A server first prints its address, and is a follower of term 0."""
    server = Server(scene, ME, choose_ports(scene, 3))
    server.wait()
    reply = server.attempt(VOTE, 0, 0)  # When that has returned, the server has done its start.
    scene.note_step(f"read what {server.lane} has printed at its start")
    address = f"{HOST}:{server.port}"
    line = rf"(?i)server (starts|is started) at:? {address}\b"
    try:
        server.program.expect(line, f"the line `The server starts at {address}`", 1)
    except Failed as failed:
        failed.notes.has_a_reply = True  # Nothing hangs, so show no stack trace.
        failed.notes.wrong_step = 1  # The line is due at the start.
        if reply is None:  # Otherwise the report would take the call's exception for this failure.
            failed.seen = f"no such line\n{failed.seen}"
        raise
    expected = "I am a follower. Term: 0"
    with setting_up("server_prints_the_required_lines"):
        first = wait(server.states, server.program, timeout=1, expected=expected)[0]
    require(first == ("follower", 0), expected, server.program.tail())


@_check(points=4, requirement="R3", name="A request with a stale term is refused", outcome=OLD_TERM)
def old_terms_are_refused(scene: Scene) -> None:
    """A request with a stale term changes nothing, and gets False and the server's own term."""
    table(scene, Subject, roles.stale_terms(*roles.FOLLOWERS), [_accepts_a_new_term])


def _accepts_a_new_term(server: Subject) -> None:
    term = server.next_term()
    is_given = server.send(server.ballot(term, 0)).result
    is_followed = server.ask(server.heartbeat(term, 0)).result
    server.require(is_given or is_followed, "only a stale term gets False", "every request does")


@scenario_of(old_terms_are_refused, milestone=2)
def stale_requests_leave_the_timer_alone(scene: Scene) -> None:
    server = start(scene)
    server.stand(STANDS)
    for stale in server.heartbeat, server.ballot:
        server.follow()
        timing.judge_no_reset(server, stale(server.state.term - 1, 2), "a stale request")


@scenario_of(old_terms_are_refused, milestone=3)
def stale_requests_change_no_role(scene: Scene) -> None:
    table(scene, Subject, roles.stale_terms(CANDIDATE, LEADER))


@_check(points=4, requirement="R3", name="A higher term in a request is adopted")
def higher_term_of_a_leader_is_adopted(scene: Scene) -> None:
    """A higher term in a request becomes the server's term."""
    server = start(scene)
    server.judge_adoption(server.ballot(server.next_term(), 0))
    for ahead, request in itertools.product([1, 2, 100], server.requests):
        server.judge_adoption(request(server.state.term + ahead, 2))


@scenario_of(higher_term_of_a_leader_is_adopted, milestone=2)
def a_candidate_adopts_a_higher_term(scene: Scene) -> None:
    table(scene, Subject, roles.higher_terms(CANDIDATE))


@_check(points=2, requirement="R5", name="Replies carry the new term and the result")
def replies_have_term_and_result(scene: Scene) -> None:
    """A heartbeat of the same or a higher term gets True, and makes a candidate a follower; a
    reply has the term that holds after the request.
    """
    server = start(scene)
    for request in server.ballot, server.heartbeat:
        term = server.next_term()
        answers = [
            server.send(request(term, 0)),
            server.judge(server.heartbeat(term, 0)),
            server.ask(server.ballot(term, 2)),
        ]
        stale = server.ask(request(term - 1, 2))
        if not stale.result and stale.term != term - 1:  # Otherwise it has accepted a stale term.
            answers.append(stale)
        for answer in answers:
            if answer.term == term or answer.error:
                continue
            server.check_timer(answer, is_wrong=True)
            expected = f"each reply has the server's term after the request, {term}"
            raise server.about(answer, server.missed(expected, f"one has the term {answer.term}"))
    server.judge(server.heartbeat(server.next_term(), 2))


@scenario_of(replies_have_term_and_result, milestone=2)
def a_candidate_follows_the_leader_of_its_term(scene: Scene) -> None:
    server = start(scene)
    span = timing.timeout(server, STANDS)
    server.refuse()
    began = server.judge(server.heartbeat(server.state.term, 2)).began
    # A candidate needs two timeouts for its next election, and a follower one.
    waited = server.judge_election("as a follower whose leader has gone").time - began
    if waited > max(server.times.longest, span + 0.75 * server.times.shortest):
        expected = "a heartbeat of its term makes a candidate a follower"
        seen = f"its next election takes {in_ms([waited])}; as a follower it took {in_ms([span])}"
        raise server.wrong(expected, seen, certain=False)
    scene.is_in_doubt |= server.peers.has_stalled
