"""Lab 6, milestone 1: a follower that answers requests."""

from labtools.author import HOST, Scene, check, require
from labtools.grading.checks.habits import CommandLines
from labtools.grading.checks.lab06 import trials
from labtools.grading.checks.lab06.habits import Habits
from labtools.grading.checks.lab06.invariants import (
    OLD_TERM,
    TWO_LEADERS,
    no_way_back,
    one_vote,
)
from labtools.grading.checks.lab06.peers import Lone
from labtools.grading.checks.lab06.server import (
    APPEND,
    VOTE,
    Server,
    choose_ports,
)


@check(
    points=7,
    requirement="R4",
    milestone=1,
    name="A server votes once in a term",
    invariants=[one_vote],
    outcome=TWO_LEADERS,
)
def one_vote_in_a_term(scene: Scene) -> None:
    """The first candidate of a term gets the vote, and no other does."""
    lone = Lone(scene)
    trials.ask_for_a_second_vote(lone)
    if scene.known(Habits).asks_for_votes:  # at milestone 1 it does not yet
        trials.ask_a_candidate_for_its_vote(lone)


@check(points=2, requirement="R1", milestone=1, name="A server takes its address from config.conf")
def address_comes_from_the_config(scene: Scene) -> None:
    """The only argument is the id; the address stands in that id's line of config.conf."""
    scene.known(Habits).fixed_port = 0
    scene.known(CommandLines).forms.clear()
    server = Server(scene, 2, choose_ports(scene, 3))
    ports = server.wait()
    expected = f"server 2 listens on {server.port}, its port in config.conf"
    require(server.port in ports, expected, f"it listens on {sorted(ports)}", certain=True)


@check(
    points=3,
    requirement="R2",
    milestone=1,
    name="A server prints its address and starts as a follower",
    excused_by="server_prints_the_required_lines",
)
def server_tells_where_it_starts(scene: Scene) -> None:
    """A server first prints its address, and is a follower of term 0."""
    server = Lone(scene).server
    address = f"{HOST}:{server.port}"
    with scene.essential():
        line = rf"(?i)server (starts|is started) at:? {address}\b"
        server.program.expect(line, f"The server starts at {address}", 2)
    expected = "I am a follower. Term: 0"
    first = scene.until(server.states, expected, 1, server.program)[0]
    with scene.essential():
        require(first == ("follower", 0), expected, server.program.tail())


@check(
    points=4,
    requirement="R3",
    milestone=1,
    name="A request of an older term is refused",
    excused_by="replies_have_term_and_result",
    invariants=[no_way_back],
    outcome=OLD_TERM,
)
def old_terms_are_refused(scene: Scene) -> None:
    """A request with a lower term gets False and the server's own term."""
    with scene.essential():
        term, replies = trials.send_an_old_term(Lone(scene))
    for name, own in replies.items():
        expected = f"the refusal of {name} has the server's own term, {term} or more"
        require(own is not None, expected, "it has no term", certain=True)
        with scene.essential():
            require((own or 0) >= term, expected, own, certain=True)


@check(points=2, requirement="R5", milestone=1, name="Replies carry the new term and the result")
def replies_have_term_and_result(scene: Scene) -> None:
    """A heartbeat of the same or a higher term gets True; a reply has the term that holds after
    the request.
    """
    lone = Lone(scene)
    term = lone.lead(lone.win_vote(lone.next_term()) + 10) + 10
    for name in (VOTE, APPEND):
        reply = lone.call(name, term, 2)
        require(reply == (term, True), f"{name}({term}, 2) returns {term}, True", reply)
