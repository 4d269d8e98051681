"""Lab 1, milestones 4 and 5: the client, and both command lines.

The tables vary the message in flight (START, FIRST, MIDDLE, LAST), the fate of its ack (late, lost
once or for ever, another in its place), the file (size, bytes, name), and the buf_size. To the
client, a lost message is a lost ack. Each `FakeServer` starts a new client.
"""

import contextlib
import itertools
import statistics
import time
from functools import partial

from labtools.author import (
    NotReached,
    Scene,
    check,
    each_row,
    relying_on,
    require,
    scenario_of,
    setting_up,
)
from labtools.checks.habits import OTHER_HOST, check_command_lines, if_demanded
from labtools.checks.lab01 import peers
from labtools.checks.lab01.fake_server import FIRST, LAST, MIDDLE, START, FakeServer
from labtools.checks.lab01.protocol import (
    CORRUPT,
    INCOMPLETE,
    NAMES,
    OWN_NAME,
    SENDS,
    Habits,
    content,
    new_name,
    raw_files,
    seqno,
    show,
)

_check = partial(check, milestone=5)
_early = partial(_check, starts_early=True)  # for checks that take long, or often fail
_each_row = partial(each_row, most_failures=2)  # A client that hangs takes seconds in each row.


@_check(points=5, requirement="R16", milestone=4, name="Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """They start as server.py PORT and client.py HOST:PORT FILE NAME, with any port and host."""

    def client(scene: Scene) -> None:
        own_file = scene.known(Habits).own_file
        scene.note_step("give the client a file on its command line")
        seen = f"it opens {own_file}; the other checks put their data there"
        require(not own_file, "the client sends the file that it is given", seen, certain=True)
        for host in (OTHER_HOST, "localhost"):
            FakeServer(scene, host=host)

    check_command_lines(scene, {peers.SERVER: peers.start_server, peers.CLIENT: client})


@_check(
    points=3,
    requirement="R10",
    milestone=4,
    name="The client begins with a start message of name and size",
)
def client_sends_start(scene: Scene) -> None:
    """The client begins with s | seqno0 | filename | total_size; filename is its last argument."""

    def scenario(form: str) -> None:
        server = FakeServer(scene, name=new_name(scene, form))
        server.expect_name()
        server.expect_size()

    has_plain_names = peers.lacks(scene, "server_works_with_the_reference")
    _each_row(scene, [OWN_NAME] if has_plain_names else NAMES, scenario)


@_early(points=5, requirement="R11", name="The client sends the whole file, numbered one by one")
def client_sends_file(scene: Scene) -> None:
    """The client sends the whole file, in data messages numbered from seqno0 + 1."""

    def scenario(pieces: int) -> None:
        server = FakeServer(scene, content(scene, 1000 * pieces), is_basic=True)
        needs = [client_sends_any_file] if pieces > 3 else []
        with relying_on(scene, *needs):
            server.ack_up_to(LAST)
        for number, message in enumerate(server.messages):
            due = seqno(server.messages[START]) + number
            if seqno(message) != due:
                raise server.wrong_in(number, f"the seqno {due}", f"`{show(message)}`")
        server.expect_the_file()

    with peers.without_a_cap():
        _each_row(scene, [3, scene.known(Habits).many_pieces], scenario)


@_check(
    points=2,
    requirement="R11",
    name="The client sends tiny, binary and large files",
    outcome=CORRUPT,
)
def client_sends_any_file(scene: Scene) -> None:
    """The client sends the whole file, whatever its bytes and size."""
    peers.require_any_file(scene)
    habits = scene.known(Habits)
    if not habits.client_sends_a_file:
        peers.leave_to_teacher_if_incompatible(scene)

    def scenario(data: bytes) -> None:
        server = FakeServer(scene, data)
        server.ack_up_to(LAST)
        server.expect_size()
        server.expect_the_file()

    whole = 2 * habits.client_piece
    sizes = [*_empty(scene), 1, whole, whole + 1, min(habits.many_pieces, 128) * 1024]
    files = raw_files(scene) + [content(scene, size) for size in sizes]
    each_row(scene, files, scenario, most_failures=4)


def _empty(scene: Scene) -> list[int]:
    return [] if peers.lacks(scene, "empty_file_is_saved") else [0]


@_check(
    points=4,
    requirement="R12",
    name="No data message of the client is longer than buf_size",
    outcome=INCOMPLETE,
)
def client_keeps_to_buf_size(scene: Scene) -> None:
    """No data message, with its header, is longer than the buf_size that the server has named."""
    longest = {}

    def scenario(buf_size: int, pieces: int = 12) -> None:
        data = content(scene, buf_size * pieces)
        server = FakeServer(scene, data, buf_size=buf_size)
        needs = [client_sends_any_file] if pieces > 12 else []
        with relying_on(scene, *needs):
            server.ack_up_to(LAST)
        message = max(server.messages[FIRST:], key=len, default=b"")
        longest[buf_size] = len(message)
        if len(message) > buf_size:
            seen = f"`{show(message)}` has {len(message)} bytes with its header"
            expected = f"no data message is longer than {buf_size} bytes"
            raise server.wrong_in(server.messages.index(message), expected, seen)

    _each_row(scene, [1500, 417], scenario)
    # Only a tiny buf_size exposes a client with small pieces of a fixed size. A client that follows
    # the buf_size is spared this: it may reserve so much for the header that 120 bytes are too few.
    if longest[417] >= longest[1500]:
        scenario(120)
    scenario(417, scene.known(Habits).many_pieces)  # The header grows with each digit of the seqno.


@_check(
    points=3,
    requirement="R13",
    name="The client sends the next message only after an ack",
    outcome=INCOMPLETE,
)
def client_waits_for_each_ack(scene: Scene) -> None:
    """The client sends a new message only after the ack to the one before."""
    server = FakeServer(scene)
    for number in START, FIRST, FIRST + 1, MIDDLE, LAST:
        server.ack_up_to(number)
        server.hold_ack()


@_early(
    points=2,
    requirement="R13",
    name="A duplicate ack is not taken for the next one",
    outcome=INCOMPLETE,
)
def client_takes_the_awaited_ack_only(scene: Scene) -> None:
    """An ack with another number than the awaited one does not count."""

    def scenario(number: int, offset: int) -> None:
        server = _server_at(scene, number)
        with setting_up(client_waits_for_each_ack):
            server.hold_ack()
        # No network makes an ack to a later message, so taking one does no harm.
        with peers.without_a_cap() if offset > 0 else contextlib.nullcontext():
            server.send_other_ack(offset)
        server.ack_up_to(LAST)

    # At message 9, the old ack has a digit fewer than the awaited one.
    old = (9, -1), (FIRST, -1), (MIDDLE, -2), (MIDDLE, -MIDDLE), (LAST, -1)
    rows = [*old, (START, 9), (MIDDLE, 1)]
    each_row(scene, rows, lambda row: scenario(*row), most_failures=4)


@_early(points=3, requirement="R14", name="The client retries a message when no ack comes")
def client_repeats_what_is_not_acked(scene: Scene) -> None:
    """If the ack to a start or data message does not come, the client sends the same again."""

    def scenario(number: int) -> None:
        server = _server_at(scene, number)
        server.lose_ack()
        server.ack_up_to(LAST)

    with peers.without_a_cap():
        _each_row(scene, [START, FIRST, MIDDLE, LAST], scenario)


@_early(points=2, requirement="R14", name="The client's timeout is 0.5 s")
def client_waits_half_a_second(scene: Scene) -> None:
    """The client waits 0.5 s for the ack to a start or data message.
    After an ack with another number, wait only for the rest of the 0.5 s.
    """

    def scenario(number: int) -> None:
        server = _server_at(scene, number)
        with setting_up(client_repeats_what_is_not_acked, client_gives_up):
            server.lose_ack(times=3)
        waited = statistics.median(server.waits[-3:])
        if not 0.35 < waited < 0.75:
            raise server.wrong("a retry after 0.5 s", f"after {waited:.1f} s", certain=False)

    _each_row(scene, [START, MIDDLE], scenario)


@scenario_of(client_waits_half_a_second)
def old_acks_do_not_put_off_a_retry(scene: Scene) -> None:
    server = _server_at(scene, MIDDLE)
    with setting_up(client_repeats_what_is_not_acked):
        server.lose_ack()
    times = [time.monotonic()]

    def retries_after_an_old_ack() -> bool:
        has_retried = server.send_other_ack(-1, seconds=0.2)
        times.append(time.monotonic())
        return has_retried

    with relying_on(scene, client_takes_the_awaited_ack_only), setting_up():
        has_retried = retries_after_an_old_ack()
    with if_demanded(scene, "wait only for the rest of the 0.5 s"), peers.without_a_cap():
        if not (has_retried or any(retries_after_an_old_ack() for _ in range(6))):
            seen = "none in 1.4 s. Count the 0.5 s from the send, not from the last datagram"
            raise server.wrong("a retry after 0.5 s, also while old acks come", seen, certain=False)
        # In so long a gap, a client also retries if each ack restarts its timeout.
        if any(later - earlier > 0.45 for earlier, later in itertools.pairwise(times)):
            raise NotReached("the grader was held up between two old acks")


@_early(
    points=3,
    requirement="R15",
    milestone=4,
    name="The client ends after 5 retries when no server answers",
)
def client_gives_up(scene: Scene) -> None:
    """After 5 retries of its start message without an ack, the client ends."""
    _expect_five_retries(FakeServer(scene))


@_early(points=2, requirement="R15", name="The client ends when the server falls silent")
def client_gives_up_in_the_middle(scene: Scene) -> None:
    """After 5 retries of one data message without an ack, the client ends."""
    _lose_four_then_all(scene, FIRST, MIDDLE)


@scenario_of(client_gives_up_in_the_middle)
def silence_at_the_last_message(scene: Scene) -> None:
    _lose_four_then_all(scene, START, LAST)


def _lose_four_then_all(scene: Scene, earlier: int, later: int) -> None:
    """The fifth send of one message gets through, and a later message has its own retries."""
    server = _server_at(scene, earlier)
    with setting_up(client_repeats_what_is_not_acked):
        server.lose_ack()
    with peers.without_a_cap():
        server.lose_ack(times=3)
        server.ack_up_to(later)
    _expect_five_retries(server)


def _expect_five_retries(server: FakeServer) -> None:
    sends = server.fall_silent()
    if sends == 1 and server.waits[-1] > 0.3:  # It has a timeout, and only lacks the retries.
        with setting_up(client_repeats_what_is_not_acked):
            raise server.wrong("the client retries", "it ends at its first timeout")
    if sends not in SENDS:
        raise server.wrong("5 retries, then the client ends", f"it ends after {sends - 1}")


@_check(
    points=1,
    requirement="R11",
    name="The client completes a transfer to the grader's server, and ends",
)
def client_works_with_the_reference(scene: Scene) -> None:
    """The client takes the task's acks, and ends after the last one."""
    habits = scene.known(Habits)
    is_right = habits.client_steps == Habits.client_steps
    seen = "it goes on only with the numbers that its own server sends"
    require(is_right, "the client awaits `a | seqno + 1`", seen, certain=True)

    def scenario(size: int) -> None:
        needs = [] if size == 2500 else [client_sends_any_file]
        with relying_on(scene, *needs):
            server = FakeServer(scene, content(scene, size))
            server.ack_up_to(LAST)
        server.expect_end()

    each_row(scene, [2500, 2 * habits.client_piece, *_empty(scene)], scenario, most_failures=1)


@_check(
    points=3,
    requirement="R13",
    name="The client's file arrives whole although datagrams are lost, repeated and late",
    outcome=INCOMPLETE,
)
def client_survives_a_bad_network(scene: Scene) -> None:
    """The client repeats each message until its own ack comes, under losses and late acks."""
    server = FakeServer(scene)
    # This leaves room for a client that spends a retry on each old ack.
    for number in 9, LAST:
        server.ack_up_to(number)
        server.send_other_ack(-1)
        server.lose_ack()
        server.send_other_ack(-1 if number == LAST else -number)


def _server_at(scene: Scene, number: int) -> FakeServer:
    """Return the server of a new client that has this message in flight."""
    with setting_up():
        server = FakeServer(scene)
        server.ack_up_to(number)
    return server
