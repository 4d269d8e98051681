"""Lab 6, milestone 1: a follower that answers requests."""

from labtools.author import HOST, Scene, check, require, wait
from labtools.grading.checks.habits import CommandLines
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.habits import Habits
from labtools.grading.checks.lab06.invariants import OLD_TERM, TWO_LEADERS
from labtools.grading.checks.lab06.server import VOTE, Server, choose_ports
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.walks import judge


@check(
    points=7,
    requirement="R4",
    milestone=1,
    name="A server votes once in a term",
    outcome=TWO_LEADERS,
    batch="walk",
)
def one_vote_in_a_term(scene: Scene) -> None:
    """The first candidate of a term gets the vote, and no other does."""
    judge(scene, rules.FIRST_VOTE, rules.ONE_VOTE)


@check(
    points=2,
    requirement="R1",
    milestone=1,
    name="A server takes its address from its configuration",
)
def address_comes_from_the_config(scene: Scene) -> None:
    """A server is started as the task says, and listens on the address that is given for its id."""
    scene.known(Habits).fixed_port = 0
    scene.known(CommandLines).forms.clear()
    server = Server(scene, 2, choose_ports(scene, 3))
    ports = server.wait()
    expected = f"server 2 listens on {server.port}, the port for its id"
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
    server = Server(scene, ME, choose_ports(scene, 3))
    server.wait()
    server.attempt(VOTE, 0, 0)  # When that has returned, the server has done its start.
    address = f"{HOST}:{server.port}"
    with scene.essential():
        line = rf"(?i)server (starts|is started) at:? {address}\b"
        server.program.expect(line, f"The server starts at {address}", 1)
    expected = "I am a follower. Term: 0"
    first = wait(server.states, server.program, timeout=1, expected=expected)[0]
    with scene.essential():
        require(first == ("follower", 0), expected, server.program.tail())


@check(
    points=4,
    requirement="R3",
    milestone=1,
    name="A request with a stale term is refused",
    outcome=OLD_TERM,
    batch="walk",
)
def old_terms_are_refused(scene: Scene) -> None:
    """A request with a stale term changes nothing, and gets False and the server's own term."""
    judge(scene, rules.STALE)


@check(
    points=4,
    requirement="R3",
    milestone=1,
    name="A higher term in a request is adopted",
    batch="walk",
)
def higher_term_of_a_leader_is_adopted(scene: Scene) -> None:
    """A higher term in a request becomes the server's term."""
    judge(scene, rules.ADOPTS)


@check(
    points=2,
    requirement="R5",
    milestone=1,
    name="Replies carry the new term and the result",
    batch="walk",
)
def replies_have_term_and_result(scene: Scene) -> None:
    """A heartbeat of the same or a higher term gets True, and makes a candidate a follower; a
    reply has the term that holds after the request.
    """
    judge(scene, rules.FOLLOWS, rules.TELLS_TERM)
