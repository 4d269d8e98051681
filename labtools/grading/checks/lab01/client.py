"""The checks of the client, and of both command lines."""

import statistics
import time

from labtools.author import Scene, check, failure, require, wait
from labtools.grading.checks.habits import OTHER_HOST, check_command_lines
from labtools.grading.checks.lab01.peers import CLIENT, SERVER, Server
from labtools.grading.checks.lab01.played_server import RETRY_TIME, RawServer
from labtools.grading.checks.lab01.protocol import Dialect, Habits, binary, content, show

SENDS = 5, 6  # of one message; "5 retries" is read with and without the first


@check(points=5, requirement="R16", milestone=4, name="Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The programs are started as server.py PORT and client.py HOST:PORT FILE NAME, with any
    port and host.
    """

    def client(scene: Scene) -> None:
        own = scene.known(Habits).own_file
        seen = f"it opens {own}; the other checks put their data there"
        require(not own, "the client sends the file that it is given", seen, certain=True)
        for host in (OTHER_HOST, "localhost"):
            RawServer(scene, host=host)

    check_command_lines(scene, {SERVER: Server, CLIENT: client})


@check(
    points=3,
    requirement="R10",
    milestone=4,
    name="The client begins with a start message of name and size",
)
def client_sends_start(scene: Scene) -> None:
    """The client begins with s | seqno0 | filename | total_size, where filename is its last
    argument.
    """
    server = RawServer(scene)
    fields = [field.strip() for field in server.start[2].decode("latin-1").split("|")]
    wanted = [fields[0] if server.habits.own_file else server.name, str(server.size)]
    expected = " | ".join(["s", "seqno0", *wanted])
    require(fields == wanted, expected, show(server.start[0]), certain=True)


@check(
    points=5,
    requirement="R11",
    milestone=5,
    name="The client sends the whole file, numbered one by one",
)
def client_sends_file(scene: Scene) -> None:
    """The client sends the whole file, whatever its bytes and size, in data messages numbered
    from seqno0 + 1. It ends after the last ack.
    """
    server = RawServer(scene)
    for seqno, message in enumerate(server.check_file(), int(server.start[1]) + 1):
        require(int(message[1]) == seqno, f"the seqno {seqno}", show(message[0]), certain=True)


@check(
    points=2, requirement="R11", milestone=5, name="The client sends tiny, binary and large files"
)
def client_sends_any_file(scene: Scene) -> None:
    """The client sends the whole file, whatever its bytes and size, in data messages numbered
    from seqno0 + 1. It ends after the last ack.
    """
    seen = "it takes pictures only"
    require(not scene.known(Habits).takes_pictures, "the client sends any file", seen, certain=True)
    for data in (b"x", binary(scene), content(scene, 120_000)):
        RawServer(scene, data).check_file()
    RawServer(scene, b"")


def _longest_message(scene: Scene, least: int) -> int:
    """Offer a buf_size just above `least`; raise Failed unless the client keeps to it."""
    server = RawServer(scene, content(scene, 50_000))
    server.buf_size = least + scene.random.randint(0, 40)
    expected = f"no data message is longer than the buf_size of {server.buf_size}"
    message, lengths = server.start, [0]
    while sum(lengths) < server.size * 0.8:  # the file's end is not the point here
        message = server.follow(message)
        lengths.append(len(message[0]))
        seen = f"`{show(message[0])}` has {lengths[-1]} bytes with its header"
        require(lengths[-1] <= server.buf_size, expected, seen, certain=True)
    return max(lengths)


@check(
    points=4,
    requirement="R12",
    milestone=5,
    name="No data message of the client is longer than buf_size",
)
def client_keeps_to_buf_size(scene: Scene) -> None:
    """No data message, with its header, is longer than the buf_size that the server has named."""
    # A client that follows the buf_size may leave so much room for the header that 120 is too few.
    if _longest_message(scene, 400) >= _longest_message(scene, 700):
        _longest_message(scene, 120)


def _check_waits(server: RawServer, message: bytes) -> None:
    server.scene.note_step(f"hold back the ack to `{show(message)}`")
    for datagram in server.replies(0.2):
        if datagram != message:
            expected = f"no other message or data before the ack to `{show(message)}`"
            same = " again, but with other data" if show(datagram) == show(message) else ""
            raise failure(expected, f"`{show(datagram)}`{same}", server.program)


@check(
    points=3,
    requirement="R13",
    milestone=5,
    name="The client sends the next message only after an ack",
)
def client_waits_for_each_ack(scene: Scene) -> None:
    """The client sends a new message only after the ack to the one before."""
    server = RawServer(scene)
    message = server.start
    for _ in range(3):
        _check_waits(server, message[0])
        message = server.follow(message)


@check(
    points=2,
    requirement="R13",
    milestone=5,
    name="An ack that comes again is not taken for the next one",
)
def client_takes_the_awaited_ack_only(scene: Scene) -> None:
    """The client sends a new message only after the ack to the one before."""
    server = RawServer(scene)
    first = server.follow(server.start)
    second = server.follow(first)
    scene.note_step("acknowledge the first data message once more")
    scene.trace.fault(server.lane, "a delayed ack arrives")
    server.ack(first)
    _check_waits(server, second[0])
    server.follow(second)


@check(
    points=3,
    requirement="R14",
    milestone=5,
    name="The client sends a message again when no ack comes",
)
def client_repeats_what_is_not_acked(scene: Scene) -> None:
    """If the ack to a start or data message has not come after 0.5 s, the client sends the same
    message again.
    """
    server = RawServer(scene)
    message = server.start
    for _ in range(2):
        if (again := server.retry(message)) != message[0]:
            raise server.failure(f"`{show(message[0])}` again, since its ack was lost", again)
        message = server.follow(message)


def _time_to_the_next(server: RawServer) -> float:
    """Return the seconds until the client sends a datagram, or ends."""
    begun, client = time.monotonic(), server.program
    wait(lambda: server.listen() or not client.running, client, idle=RETRY_TIME)
    return time.monotonic() - begun


@check(points=2, requirement="R14", milestone=5, name="The client's timeout is 0.5 s")
def client_waits_half_a_second(scene: Scene) -> None:
    """If the ack to a start or data message has not come after 0.5 s, the client sends the same
    message again.
    """
    for kind in ("start", "data"):
        server = RawServer(scene)
        message = server.start if kind == "start" else server.follow(server.start)
        waits: list[float] = []
        while server.program.running and len(waits) < 3 and sum(waits) < 2:
            server.ack(message, lost=True)
            waits.append(_time_to_the_next(server))
        waited = statistics.median(waits or [0])
        expected = f"the client waits 0.5 s for the ack to a {kind} message"
        require(0.35 < waited < 0.75, expected, f"{waited:.1f} s\n{server.program.tail()}")


@check(
    points=3,
    requirement="R15",
    milestone=4,
    name="The client ends after 5 retries when no server answers",
    excused_by=client_repeats_what_is_not_acked,
)
def client_gives_up(scene: Scene) -> None:
    """After 5 retries of one message without an ack, the client ends."""
    with scene.essential():
        server = RawServer(scene)
        require(not server.program.ends(0.3), "the client waits for an ack", server.program.tail())
        count = server.fall_silent(server.start)
    require(count in SENDS, "the start message and 5 retries", f"{count} in all")


@check(
    points=2,
    requirement="R15",
    milestone=5,
    name="The client ends when the server falls silent",
    excused_by=(client_repeats_what_is_not_acked, client_gives_up),
)
def client_gives_up_in_the_middle(scene: Scene) -> None:
    """After 5 retries of one message without an ack, the client ends."""
    with scene.essential():
        server = RawServer(scene)
        message, count = server.follow(server.start), 1
        if server.retry(message) and server.retry(message):  # the next message has its own five
            count = server.fall_silent(server.follow(message))
        require(server.program.ends(0), "the client ends when no ack comes", server.program.tail())
    require(count in SENDS, "each data message and 5 retries", f"{count} in all")


@check(
    points=1,
    requirement="R11",
    milestone=5,
    name="The client completes a transfer to the grader's server, and ends",
)
def client_works_with_the_reference(scene: Scene) -> None:
    """The client sends the whole file, whatever its bytes and size, in data messages numbered
    from seqno0 + 1. It ends after the last ack.
    """
    server = RawServer(scene)
    server.dialect = Dialect(server.dialect.delimiter)
    server.check_file()
    server.check_end()
