"""The checks of how long the server keeps its sessions."""

from labtools.author import Scene, check, require
from labtools.grading.checks.lab01.peers import Server
from labtools.grading.checks.lab01.played_client import RawClient
from labtools.grading.checks.lab01.protocol import ABANDON_AFTER, KEEP_FINISHED, Habits, content
from labtools.grading.checks.lab01.server import duplicate_data_is_acked_once_saved, file_is_saved

SWEEP_TIME = 1.3  # s by which a server may be late: many look for old sessions once a second
_GOES_ON = "server_works_with_the_reference"  # charges a server that ends after one file


def _wake(server: Server) -> None:
    """Let another client speak: some servers remove old sessions only after a message."""
    if not server.scene.known(Habits).has_one_session:  # which the other client would replace
        server.probe().listen(0.4)


def _check_runs_on(server: Server, expected: str) -> None:
    """Only an end on purpose, as after one file, is excusable."""
    program = server.program
    with server.scene.essential():
        require(program.running or "Traceback" not in program.tail(), expected, program.tail())
    require(program.running, expected, program.tail())


def _check_abandoned(client: RawClient, rest: list[bytes]) -> None:
    expected = f"the session is abandoned after {ABANDON_AFTER:g} s of silence"
    left = [path.name for path in client.namesakes() if path.stat().st_size]
    _check_runs_on(client.server, f"{expected}, and the server runs on")
    with client.scene.essential():
        if client.is_acked(rest[0]):
            # A server may acknowledge data of no session, as long as it makes no file of it.
            require(client.habits.saved_as, expected, "its next message is acknowledged")
            has_gone_on = all(map(client.is_acked, rest[1:])) and client.gets_saved()
            require(not has_gone_on, expected, "the transfer went on, and the file was saved")
        require(not left, "nothing is left of an abandoned file", f"there is {', '.join(left)}")


@check(
    points=3,
    requirement="R7",
    milestone=3,
    name="A session whose client is silent is abandoned",
    excused_by=_GOES_ON,
)
def silent_session_is_abandoned(scene: Scene) -> None:
    """An unfinished session is abandoned when its client has been silent for more than 3 s, and
    nothing of its file is left.
    """
    with scene.essential():
        client = RawClient(server := Server(scene))
        messages = client.begin()
        client.deliver(messages[:2])
    server.pause(ABANDON_AFTER + SWEEP_TIME)
    _wake(server)
    _check_abandoned(client, messages[2:])


@check(
    points=1,
    requirement="R7",
    milestone=3,
    name="A silent session is abandoned while another client sends",
    excused_by=_GOES_ON,
)
def busy_server_abandons_sessions(scene: Scene) -> None:
    """An unfinished session is abandoned when its client has been silent for more than 3 s, and
    nothing of its file is left.
    """
    with scene.essential():
        client = RawClient(server := Server(scene))
        messages = client.begin()
    other = RawClient(server, content(scene, 30_000))
    scene.note_step("send no data, while another client sends a message every 0.2 s")
    scene.trace.fault(client.lane, "falls silent")
    for message in [other.start, *other.pieces()][: round((ABANDON_AFTER + SWEEP_TIME) / 0.2)]:
        other.send(message)
        server.program.ends(0.2)
    _check_abandoned(client, messages)


@check(
    points=2,
    requirement="R7",
    milestone=3,
    name="Pauses of less than 3 s do not end a session",
    excused_by=file_is_saved,
)
def short_silence_is_survived(scene: Scene) -> None:
    """An unfinished session is abandoned when its client has been silent for more than 3 s, and
    nothing of its file is left.
    """
    with scene.essential():
        client = RawClient(server := Server(scene))
        messages = client.begin()
        for message, seconds in zip(messages, (1.7, ABANDON_AFTER - 0.4), strict=False):
            server.pause(seconds)
            client.exchange(message, f" after {seconds:g} s of silence")
        client.deliver(messages[2:])
    client.check_received()


@check(
    points=1,
    requirement="R8",
    milestone=2,
    name="Data without a session does not stop the server",
    excused_by=file_is_saved,
)
def data_without_a_session_is_survived(scene: Scene) -> None:
    """Data of a session that the server does not have, or no longer has, does not stop the
    server.
    """
    with scene.essential():
        stranger = RawClient(server := Server(scene))
        scene.note_step("send no start message, like a client whose session was abandoned")
        stranger.udp.send(stranger.pieces()[2])
        client = RawClient(server).transfer()
    client.check_received()


@check(
    points=3,
    requirement="R9",
    milestone=3,
    name="The last data message is acknowledged again after the end",
    excused_by=(file_is_saved, duplicate_data_is_acked_once_saved),
)
def finished_session_is_kept(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message still gets an
    ack. Then it is removed.
    """
    with scene.essential():
        client = RawClient(server := Server(scene)).transfer()
    server.pause(KEEP_FINISHED - 0.35)
    client.listen(0)  # a server may send each ack twice
    client.any_ack(client.pieces()[-1])
    client.check_saved()


@check(
    points=2,
    requirement="R9",
    milestone=3,
    name="A finished session is removed",
    excused_by=(file_is_saved, _GOES_ON),
)
def finished_session_is_removed(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message still gets an
    ack. Then it is removed.
    """
    with scene.essential():
        client = RawClient(server := Server(scene)).transfer()
    last = client.pieces()[-1]
    server.pause(KEEP_FINISHED + SWEEP_TIME)
    _wake(server)
    _check_runs_on(server, "the server runs on after a transfer")
    with scene.essential():
        if client.is_acked(last):
            scene.note_step("see whether the server acknowledges that for any client")
            expected = f"the finished session is removed after {KEEP_FINISHED:g} s"
            seen = "its last message is still acknowledged"
            require(RawClient(server).is_acked(last), expected, seen)
    client.check_received()


@check(
    points=1,
    requirement="R3",
    milestone=2,
    name="Several files in a row: a name with a blank, and a name that exists",
)
def server_works_with_the_reference(scene: Scene) -> None:
    """Once total_size bytes have come, the server saves them under the name from the start
    message, and goes on serving.
    """
    client = RawClient(server := Server(scene)).transfer()
    client.check_saved()
    server.pause(KEEP_FINISHED + SWEEP_TIME)
    RawClient(server, name=f"my {client.name}.bak").transfer().check_name(exact=False)
    scene.note_step(f"send another {client.name}, which must replace the older file")
    RawClient(server, name=client.name).transfer().check_name(exact=False)
