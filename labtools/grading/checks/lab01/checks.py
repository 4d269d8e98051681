"""Lab 1, reliable file transfer over UDP: the judge is the other side and loses messages."""

from labtools.author import Failed, Scene, check, require
from labtools.grading.checks.habits import OTHER_HOST, attempt, check_command_lines, note_broken
from labtools.grading.checks.lab01 import dialects as lab01_dialects
from labtools.grading.checks.lab01.peers import (
    CLIENT,
    MAX_DATAGRAM,
    SERVER,
    Dialect,
    RawClient,
    RawServer,
    Server,
    binary,
    content,
    show,
)

ABANDON_AFTER = 3.0  # s of silence
KEEP_FINISHED = 1.0  # s
SWEEP_TIME = 1.3  # s by which a server may be late: many look for old sessions once a second


def gate(scene: Scene) -> None:
    """The server listens, or the client sends a start message."""
    failures = SERVER.learn(scene, Server), lab01_dialects.learn_client(scene)
    if all(failures):
        raise failures[0]
    lab01_dialects.learn(scene)
    note_broken(scene, [SERVER, CLIENT])


@check(points=5, requirement="R16", milestone=4, name="Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The programs are started as server.py PORT and client.py HOST:PORT FILE NAME, with any
    port and host.
    """

    def client(scene: Scene) -> None:
        own = scene.learned.get("own file")
        seen = f"it opens {own}; the other tests put their data there"
        require(not own, "the client sends the file that it is given", seen, certain=True)
        for host in (OTHER_HOST, "localhost"):
            RawServer(scene, host=host)

    check_command_lines(scene, {SERVER: Server, CLIENT: client})


@check(
    points=6,
    requirement="R1",
    milestone=1,
    name="A start message is acknowledged with the next number and a buf_size",
)
def start_is_acked(scene: Scene) -> None:
    """The server answers a start message with a | next_seqno | buf_size, where next_seqno is
    seqno0 + 1.
    """
    client = RawClient(Server(scene))
    client.dialect = Dialect(client.dialect.delimiter)
    ack = client.exchange(client.start)
    require(int(ack[2] or 0), "a | 1 | buf_size", show(ack[0]), certain=True)


@check(
    points=4,
    requirement="R2",
    milestone=2,
    name="A data message is acknowledged with the next number",
)
def data_is_acked(scene: Scene) -> None:
    """Data messages are numbered from seqno0 + 1, for any seqno0. The server stores only the
    message that it awaits, and answers with a | next_seqno.
    """
    client = RawClient(Server(scene))
    client.dialect = client.dialect._replace(data_step=1)
    for message in client.begin():
        ack = client.exchange(message)
        require(not ack[2], f"a | {int(ack[1])}", show(ack[0]), certain=True)


@check(points=2, requirement="R2", milestone=2, name="A transfer may begin with any seqno0")
def numbers_begin_at_seqno0(scene: Scene) -> None:
    """Data messages are numbered from seqno0 + 1, for any seqno0. The server stores only the
    message that it awaits, and answers with a | next_seqno.
    """
    RawClient(Server(scene), seqno0=scene.random.randint(20, 98)).transfer().check_received()


@check(
    points=8,
    requirement="R3",
    milestone=2,
    name="A file of several messages is saved under its name",
)
def file_is_saved(scene: Scene) -> None:
    """Once total_size bytes have come, the server saves them under the name from the start
    message, and goes on serving.
    """
    RawClient(Server(scene)).transfer().check_name()


@check(
    points=4,
    requirement="R4",
    milestone=2,
    name="A file with delimiters and every byte value arrives unchanged",
)
def data_is_raw(scene: Scene) -> None:
    """A file may have any bytes and any size, and a data message may be as long as buf_size."""
    RawClient(Server(scene), binary(scene)).transfer().check_saved()


@check(
    points=3, requirement="R4", milestone=2, name="Data messages of the whole buf_size are taken"
)
def datagram_of_buf_size(scene: Scene) -> None:
    """A file may have any bytes and any size, and a data message may be as long as buf_size."""
    probe = RawClient(Server(scene))
    probe.begin()
    probe.program.stop()
    size = min(probe.buf_size or 100, MAX_DATAGRAM)
    client = RawClient(Server(scene), content(scene, 3 * size))
    client.begin()
    scene.note_step(f"fill each data message to {size} bytes")
    client.deliver(client.pieces(size))
    client.check_received()


@check(points=1, requirement="R4", milestone=2, name="An empty file is saved")
def empty_file_is_saved(scene: Scene) -> None:
    """A file may have any bytes and any size, and a data message may be as long as buf_size."""
    RawClient(Server(scene), b"").transfer().check_received()


@check(
    points=2,
    requirement="R4",
    milestone=2,
    name="Files of one byte and of over a thousand messages are saved",
)
def small_and_large_files_are_saved(scene: Scene) -> None:
    """A file may have any bytes and any size, and a data message may be as long as buf_size."""
    for size in (1, 350_000):
        RawClient(Server(scene), content(scene, size)).transfer().check_received()


@check(
    points=4,
    requirement="R5",
    milestone=2,
    name="A start message that comes twice is acknowledged twice",
)
def duplicate_start_is_acked(scene: Scene) -> None:
    """A duplicate of a start or data message is acknowledged again and changes nothing, however
    late in the transfer it comes.
    """
    client = RawClient(Server(scene))
    messages = client.begin()
    ack = client.repeat(client.start)
    require(
        ack[2] or not client.buf_size, "the buf_size in this ack too", show(ack[0]), certain=True
    )
    client.deliver(messages)
    client.check_received()


def _save_despite_a_duplicate(scene: Scene, needs_ack: bool = False) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    client.deliver(messages[:2])
    resend = client.repeat if needs_ack else client.is_acked
    resend(messages[1])
    client.deliver(messages[2:])
    client.check_received()


@check(
    points=5,
    requirement="R5",
    milestone=2,
    name="A data message that comes twice is acknowledged twice and saved once",
)
def duplicate_data_is_acked_once_saved(scene: Scene) -> None:
    """A duplicate of a start or data message is acknowledged again and changes nothing, however
    late in the transfer it comes.
    """
    _save_despite_a_duplicate(scene, needs_ack=True)


@check(
    points=1,
    requirement="R5",
    milestone=2,
    name="Duplicates of earlier messages do not damage the file",
)
def late_duplicates_change_nothing(scene: Scene) -> None:
    """A duplicate of a start or data message is acknowledged again and changes nothing, however
    late in the transfer it comes.
    """
    if failure := attempt(scene, _send_late_duplicates):
        any_damages = attempt(scene, _save_despite_a_duplicate) and not attempt(scene, _send_a_file)
        if not any_damages:
            raise failure
        scene.remark("Any duplicate damages a file; that costs only the test of duplicate data.")


def _send_a_file(scene: Scene) -> None:
    RawClient(Server(scene)).transfer().check_received()


def _send_late_duplicates(scene: Scene) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    client.deliver(messages[:3])
    scene.trace.fault(client.lane, "delayed duplicates arrive")
    for message in (messages[0], client.start):
        client.is_acked(message)  # other tests want the acks
    client.deliver(messages[3:])
    client.check_received()


@check(
    points=1,
    requirement="R2",
    milestone=2,
    name="A data message with a later number than the awaited one is not saved",
)
def early_data_is_not_taken(scene: Scene) -> None:
    """Data messages are numbered from seqno0 + 1, for any seqno0. The server stores only the
    message that it awaits, and answers with a | next_seqno.
    """
    client = RawClient(Server(scene))
    messages = client.begin()
    client.exchange(messages[0])
    scene.trace.fault(client.lane, "message 3 overtakes message 2")
    expected = "the server goes on waiting for message 2"
    require(
        not client.is_acked(messages[2]), expected, "it has acknowledged message 3", certain=True
    )
    client.deliver(messages[1:])
    client.check_received()


@check(
    points=7,
    requirement="R6",
    milestone=2,
    name="Two clients send files at the same time, message by message in turns",
)
def two_clients_at_once(scene: Scene) -> None:
    """The server keeps a session for each client address, so several clients can send at once."""
    server = Server(scene)
    queues = {client: client.begin() for client in (RawClient(server), RawClient(server))}
    scene.note_step("let the two clients take turns")
    for k in range(max(map(len, queues.values())) - 1):
        for client, messages in queues.items():
            client.deliver(messages[:-1][k : k + 1])
    for client, messages in queues.items():
        client.exchange(messages[-1])
        client.check_received()


def _wake(server: Server) -> None:
    """Let another client speak: some servers remove old sessions only after a message."""
    if not server.scene.learned.get("one session"):  # which the other client would replace
        other = RawClient(server)
        other.is_acked(other.start)


def _serves_one_file(server: Server) -> bool:
    """Tell whether it has ended on purpose, as it does after a file; one test charges for that."""
    if server.program.running or "Traceback" in server.program.err:
        return False
    return RawClient(Server(server.scene)).transfer().program.ends(KEEP_FINISHED + SWEEP_TIME)


def _check_abandoned(client: RawClient, rest: list[bytes]) -> None:
    expected = f"the session is abandoned after {ABANDON_AFTER:g} s of silence"
    left = [path.name for path in client.namesakes() if path.stat().st_size]
    runs_on = client.program.running or _serves_one_file(client.server)
    require(runs_on, f"{expected}, and the server runs on", client.program.tail())
    if client.is_acked(rest[0]):
        # A server may acknowledge data of no session, as long as it makes no file of it.
        require(client.scene.learned.get("saves"), expected, "its next message is acknowledged")
        try:
            client.deliver(rest[1:])
            client.check_saved()
        except Failed:
            pass
        else:
            raise Failed(expected, "the transfer went on, and the file was saved")
    require(not left, "nothing is left of an abandoned file", f"there is {', '.join(left)}")


@check(
    points=4, requirement="R7", milestone=3, name="A session whose client is silent is abandoned"
)
def silent_session_is_abandoned(scene: Scene) -> None:
    """An unfinished session is abandoned when its client has been silent for more than 3 s, and
    nothing of its file is left.
    """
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
)
def busy_server_abandons_sessions(scene: Scene) -> None:
    """An unfinished session is abandoned when its client has been silent for more than 3 s, and
    nothing of its file is left.
    """
    client = RawClient(server := Server(scene))
    messages = client.begin()
    other = RawClient(server, content(scene, 30_000))
    scene.note_step("send no data, while another client sends a message every 0.2 s")
    scene.trace.fault(client.lane, "falls silent")
    for message in [other.start, *other.pieces()][: round((ABANDON_AFTER + SWEEP_TIME) / 0.2)]:
        other.send(message)
        other.replies(0.2)
    _check_abandoned(client, messages)


@check(points=2, requirement="R7", milestone=3, name="Pauses of less than 3 s do not end a session")
def short_silence_is_survived(scene: Scene) -> None:
    """An unfinished session is abandoned when its client has been silent for more than 3 s, and
    nothing of its file is left.
    """
    client = RawClient(server := Server(scene))
    messages = client.begin()
    for message, seconds in zip(messages, (1.7, ABANDON_AFTER - 0.4), strict=False):
        server.pause(seconds)
        client.exchange(message, f" after {seconds:g} s of silence")
    client.deliver(messages[2:])
    client.check_received()


@check(
    points=1, requirement="R8", milestone=2, name="Data without a session does not stop the server"
)
def data_without_a_session_is_survived(scene: Scene) -> None:
    """Data of a session that the server does not have, or no longer has, does not stop the
    server.
    """
    stranger = RawClient(server := Server(scene))
    scene.note_step("send no start message, like a client whose session was abandoned")
    stranger.is_acked(stranger.pieces()[2])
    RawClient(server).transfer().check_received()


def _repeat_data(scene: Scene) -> None:
    client = RawClient(Server(scene))
    first = client.begin()[0]
    client.exchange(first)
    client.repeat(first)


def _watch_the_removal(scene: Scene) -> None:
    """Raise Failed unless the server prints or saves something about 1 s after a transfer."""
    client = RawClient(server := Server(scene)).transfer()
    server.pause(KEEP_FINISHED - 0.35)
    before = server.program.out, client.saved()
    server.pause(SWEEP_TIME)
    require((server.program.out, client.saved()) != before, "a sign of the removal", "none")


@check(
    points=3,
    requirement="R9",
    milestone=3,
    name="The last data message is acknowledged again after the end",
)
def finished_session_is_kept(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message still gets an
    ack. Then it is removed.
    """
    client = RawClient(server := Server(scene)).transfer()
    server.pause(KEEP_FINISHED - 0.35)
    try:
        client.any_ack(client.pieces()[-1])
    except Failed:
        # A server that acknowledges no duplicate at all pays for that in the test about them.
        if attempt(scene, _repeat_data) and not attempt(scene, _watch_the_removal):
            return
        raise
    damage = attempt(scene, lambda scene: client.check_received())
    if damage and not attempt(scene, duplicate_data_is_acked_once_saved):  # else charged there
        raise damage


@check(points=2, requirement="R9", milestone=3, name="A finished session is removed")
def finished_session_is_removed(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message still gets an
    ack. Then it is removed.
    """
    client = RawClient(server := Server(scene)).transfer()
    last = client.pieces()[-1]
    server.pause(KEEP_FINISHED + SWEEP_TIME)
    _wake(server)
    runs_on = server.program.running or _serves_one_file(server)
    require(runs_on, "the server runs on after a transfer", server.program.tail())
    if client.is_acked(last):
        scene.note_step("see whether the server acknowledges that for any client")
        expected = f"the finished session is removed after {KEEP_FINISHED:g} s"
        require(
            RawClient(server).is_acked(last), expected, "its last message is still acknowledged"
        )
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
    client.check_received()
    server.pause(KEEP_FINISHED + SWEEP_TIME)
    second = RawClient(server)
    second.name = f"my {client.name}.bak"
    second.transfer().check_name(exact=False)
    third = RawClient(server)
    third.name = client.name
    scene.note_step(f"send another {client.name}, which must replace the older file")
    third.transfer().check_name(exact=False)
