"""Lab 1: the tests of the client."""

import contextlib
import statistics
import time

from labtools.author import Failed, Scene, check, failure, require
from labtools.grading.checks.lab01.peers import Dialect, RawServer, binary, content, show
from labtools.grading.harness import patience

SENDS = 5, 6  # of one message; "5 retries" is read with and without the first


@check(
    points=4,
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
    wanted = [fields[0] if "own file" in scene.learned else server.name, str(server.size)]
    expected = " | ".join(["s", "seqno0", *wanted])
    require(fields == wanted, expected, show(server.start[0]), certain=True)


@check(
    points=6,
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
    require(not scene.learned.get("pictures"), "the client sends any file", seen, certain=True)
    for data in (b"x", binary(scene), content(scene, 120_000)):
        RawServer(scene, data).check_file()
    RawServer(scene, b"")


def _longest_message(scene: Scene, least: int) -> int:
    """Offer a buf_size just above `least`; raise Failed unless the client keeps to it."""
    server = RawServer(scene, content(scene, 20_000))
    server.buf_size = least + scene.random.randint(0, 40)
    expected = f"no data message is longer than the buf_size of {server.buf_size}"
    message, lengths = server.start, [0]
    while sum(lengths) < server.size * 0.8:  # another test is about the file's end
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
    try:
        _longest_message(scene, 120)
    except Failed:  # some leave so much room for the header that none is left for data
        if _longest_message(scene, 400) >= _longest_message(scene, 700):
            raise
        scene.remark("The client keeps to a buf_size of 400, but not to one of 120.")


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
    points=4,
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


@check(points=2, requirement="R14", milestone=5, name="The client's timeout is 0.5 s")
def client_waits_half_a_second(scene: Scene) -> None:
    """If the ack to a start or data message has not come after 0.5 s, the client sends the same
    message again.
    """
    for kind in ("start", "data"):
        server = RawServer(scene)
        message = server.start if kind == "start" else server.follow(server.start)
        waits: list[float] = []
        again: bytes | None = message[0]
        while again and len(waits) < 3 and sum(waits) < 2:
            begun = time.monotonic()
            again = server.retry(message)
            waits.append(time.monotonic() - begun - (0 if again else patience.LAST_TIME))
        waited = statistics.median(waits)
        expected = f"the client waits 0.5 s for the ack to a {kind} message"
        require(0.35 < waited < 0.75, expected, f"{waited:.1f} s\n{server.program.tail()}")


@check(
    points=3,
    requirement="R15",
    milestone=4,
    name="The client ends after 5 retries when no server answers",
)
def client_gives_up(scene: Scene) -> None:
    """After 5 retries of one message without an ack, the client ends."""
    server = RawServer(scene)
    has_waited = not server.program.ends(0.3)
    count = server.fall_silent(server.start)
    never_retries = count == 1 and has_waited  # client_repeats_what_is_not_acked charges that
    require(count in SENDS or never_retries, "the start message and 5 retries", f"{count} in all")


@check(
    points=2, requirement="R15", milestone=5, name="The client ends when the server falls silent"
)
def client_gives_up_in_the_middle(scene: Scene) -> None:
    """After 5 retries of one message without an ack, the client ends."""
    server = RawServer(scene)
    message = server.follow(server.start)
    count = 1
    if server.retry(message) and server.retry(message):  # these do not count for the next message
        count = server.fall_silent(server.follow(message))
    require(server.program.ends(0), "the client ends when no ack comes", server.program.tail())
    if count not in SENDS:
        with contextlib.suppress(Failed):
            other = RawServer(scene)
            if other.fall_silent(other.start) == count:
                return  # client_gives_up charges this count
        raise Failed("each data message and 5 retries", f"{count} in all")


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
