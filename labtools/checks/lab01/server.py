"""Lab 1, milestones 1 and 2: how the server acknowledges and saves.

The tables vary the message (START, FIRST, MIDDLE, LAST), its fate (doubled, late, early), the file
(size, bytes, seqno0), and the clients. To the server, a lost ack is a doubled message. Each `send`
demands the right ack. `finish` sends the rest of the file, and compares what the server has saved.
"""

import contextlib
from collections.abc import Sequence
from functools import partial

from labtools.author import (
    GRADER,
    HOST,
    Failed,
    Scene,
    UdpPeer,
    check,
    each_row,
    relying_on,
    scenario_of,
    setting_up,
)
from labtools.checks.habits import OTHER_HOST
from labtools.checks.lab01.fake_client import FIRST, LAST, MIDDLE, START, FakeClient, Server
from labtools.checks.lab01.peers import lacks
from labtools.checks.lab01.protocol import (
    CORRUPT,
    MAX_DATAGRAM,
    Habits,
    ack_number,
    buf_size_in,
    raw_files,
    show,
)

_check = partial(check, milestone=2, outcome=CORRUPT)


@_check(
    points=4,
    requirement="R1",
    milestone=1,
    name="A start message is acknowledged with the next number and a buf_size",
    outcome="",
)
def start_is_acked(scene: Scene) -> None:
    """The server answers a start message with `a | seqno0 + 1 | buf_size`."""
    server = Server(scene, is_basic=True)
    client = FakeClient(server)
    client.send(START)
    if ack_number(client.reply) != 1 or not buf_size_in(client.reply):
        raise server.wrong("`a | 1 | buf_size`", f"`{show(client.reply)}`")


@_check(
    points=4,
    requirement="R2",
    name="A data message is acknowledged with the next number",
    outcome="",
)
def data_is_acked(scene: Scene) -> None:
    """When the expected data message arrives, the server answers `a | next_seqno`."""
    server = Server(scene, is_basic=bool(scene.known(Habits).first_acks))
    client = FakeClient(server)
    client.send(START)
    for number in range(FIRST, LAST + 1):
        client.send(number)
        if ack_number(client.reply) != number + 1 or buf_size_in(client.reply):
            raise server.wrong(f"`a | {number + 1}`", f"`{show(client.reply)}`")


@_check(points=7, requirement="R3", name="A file of several messages is saved under its name")
def file_is_saved(scene: Scene) -> None:
    """Once total_size bytes have come, they are saved under the name from the start message."""
    client = FakeClient(Server(scene, is_basic=scene.known(Habits).acks_a_file))
    client.send_up_to(LAST)
    client.file.expect_saved(by_name=True)


@_check(points=2, requirement="R2", name="A transfer may begin with any seqno0")
def numbers_begin_at_seqno0(scene: Scene) -> None:
    """Data messages are numbered from seqno0 + 1, for any seqno0."""
    server = Server(scene)
    # During most of these files the number gains a digit, or a byte.
    firsts = 1, 9, 97, 2**16 - 3, 10**5 - 2, 2**32 - 3
    server.each(firsts, lambda seqno0: FakeClient(server, seqno0=seqno0).finish())


@_check(
    points=4, requirement="R4", name="A file with delimiters and every byte value arrives unchanged"
)
def data_is_raw(scene: Scene) -> None:
    """A file may have any bytes."""
    server = Server(scene)
    server.each(raw_files(scene), lambda data: upload(FakeClient(server, data)))


@_check(points=3, requirement="R4", name="Data messages of the whole buf_size are taken")
def datagram_of_buf_size(scene: Scene) -> None:
    """A data message may be as long as buf_size."""
    server = Server(scene)
    buf_size = min(server.habits.buf_size or 100, MAX_DATAGRAM)
    room = buf_size - len(server.habits.dialect.join("d", 1, ""))
    sizes = 3 * buf_size, room, 2 * room, 2 * room + 1  # The last message is short, or full too.
    server.each(sizes, lambda size: FakeClient(server, size=size, fills=True).finish())


@_check(points=1, requirement="R4", name="An empty file is saved")
def empty_file_is_saved(scene: Scene) -> None:
    """An empty file is complete with its start message."""
    upload(FakeClient(Server(scene), b""))


@_check(
    points=2, requirement="R4", name="Files of one byte and of over a thousand messages are saved"
)
def small_and_large_files_are_saved(scene: Scene) -> None:
    """A file may have any size."""
    server = Server(scene)
    piece = server.habits.piece
    sizes = 1, piece, piece + 1, 4096, 350_000
    server.each(sizes, lambda size: upload(FakeClient(server, size=size)))


@_check(points=3, requirement="R5", name="A start message that comes twice is acknowledged twice")
def duplicate_start_is_acked(scene: Scene) -> None:
    """A duplicate of a start message is acknowledged again and changes nothing."""
    server = Server(scene)

    def scenario(copies: int) -> None:
        client = FakeClient(server)
        for _ in range(copies):
            client.send(START)
            if server.habits.buf_size and not buf_size_in(client.reply):
                raise server.wrong("the buf_size in this ack too", f"`{show(client.reply)}`")
        client.finish()

    server.each([2, 6], scenario)


@_check(
    points=4,
    requirement="R5",
    name="A data message that comes twice is acknowledged twice and saved once",
)
def duplicate_data_is_acked_once_saved(scene: Scene) -> None:
    """A duplicate of a data message is acknowledged again and changes nothing."""
    server = Server(scene)
    # The last message ends the session, so its duplicate belongs to R9.
    rows = [(number, [number] * times) for times in (1, 5) for number in (FIRST, MIDDLE, LAST - 1)]
    server.each(rows, lambda row: send_again(server, *row))


@_check(points=1, requirement="R5", name="Duplicates of earlier messages do not damage the file")
def late_duplicates_change_nothing(scene: Scene) -> None:
    """A duplicate is acknowledged again and changes nothing, however late it comes."""
    server = server_that_handles_duplicate(scene, FIRST)
    rows = [(sent, [late]) for sent in range(FIRST, LAST) for late in range(FIRST, sent)]
    server.each(rows, lambda row: send_again(server, *row))


@scenario_of(late_duplicates_change_nothing)
def late_start(scene: Scene) -> None:
    with relying_on(scene, duplicate_start_is_acked):
        server = server_that_handles_duplicate(scene, START)
    server.each([FIRST, MIDDLE, LAST - 1], lambda sent: send_again(server, sent, [START]))


@_check(
    points=1,
    requirement="R2",
    name="A data message with a later number than the awaited one is not saved",
)
def early_data_is_not_taken(scene: Scene) -> None:
    """The server stores and acknowledges only the message that it awaits."""
    server = Server(scene)

    def scenario(sent: int, early: int) -> None:
        client = FakeClient(server)
        client.send_up_to(sent)
        client.send_early(early)
        client.finish()

    rows = (START, FIRST + 1), (START, LAST), (FIRST, MIDDLE), (FIRST, LAST), (MIDDLE, LAST)
    server.each(rows, lambda row: scenario(*row))


@_check(
    points=5,
    requirement="R6",
    name="Two clients send files at the same time, message by message in turns",
)
def two_clients_at_once(scene: Scene) -> None:
    """The server keeps a session for each client address, so several clients can send at once."""
    server = Server(scene)

    def in_turns(*clients: FakeClient) -> None:
        send_in_turns(clients, range(START, LAST + 1))
        for client in clients:
            client.finish()

    def two() -> None:
        in_turns(FakeClient(server), FakeClient(server))

    def five() -> None:
        in_turns(*(FakeClient(server) for _ in range(5)))

    def one_overtakes() -> None:
        slow = FakeClient(server)
        quick = FakeClient(server, size=2 * server.habits.piece)
        slow.send_up_to(MIDDLE)
        quick.send_the_rest()
        slow.finish()
        quick.finish()

    def one_port_on_two_hosts() -> None:
        first = FakeClient(server)
        lane = f"{GRADER} as a client with that port on {OTHER_HOST}"
        port = 0 if OTHER_HOST == HOST else first.udp.port
        udp = UdpPeer(scene, server.program, lane, host=OTHER_HOST, port=port, show=show)
        in_turns(first, FakeClient(server, udp=udp))

    server.each([two, five, one_overtakes, one_port_on_two_hosts], lambda scenario: scenario())


@_check(points=1, requirement="R8", name="Data without a session does not stop the server")
def data_without_a_session_is_survived(scene: Scene) -> None:
    """Data of a session that the server does not have gets no ack, and does not stop it."""
    server = Server(scene)

    def scenario(sent: int, number: int) -> None:
        needs = [two_clients_at_once] if sent >= START else []
        with relying_on(scene, *needs):
            client = FakeClient(server)
            stranger = FakeClient(server)
            client.send_up_to(sent)
            stranger.send_without_a_session(number)
            client.finish()

    # The stranger comes before any session, or with the number that another session awaits.
    rows = (START - 1, FIRST), (START - 1, MIDDLE), (START, FIRST), (LAST - 1, LAST)
    server.each(rows, lambda row: scenario(*row))


@_check(
    points=5,
    requirement="R5",
    name="Files arrive whole although datagrams are lost, repeated and late",
)
def files_survive_a_bad_network(scene: Scene) -> None:
    """Files are saved as they were sent, under all faults together and with several clients."""
    server = Server(scene)
    # The first piece never follows a late start message: that looks like a new upload.
    late = [FIRST] if lacks(scene, "duplicate_start_is_acked") else [FIRST, START]
    late = [] if lacks(scene, "late_duplicates_change_nothing") else late

    def new_clients(firsts: list[int], last: int) -> list[FakeClient]:
        server.restart()
        size = last * server.habits.piece
        return [FakeClient(server, size=size, seqno0=seqno0) for seqno0 in firsts]

    def scenario(firsts: list[int], last: int, *checks: str) -> None:
        with relying_on(scene, *checks):
            # The faults have caused a stall only if the server gets further without them.
            controls = new_clients(firsts, last)
            with contextlib.suppress(Failed):
                send_in_turns(controls, range(START, last + 1))
            clients = new_clients(firsts, last)
            for client, control in zip(clients, controls, strict=True):
                client.proven = control.awaited
            for number in range(START, last + 1):
                again = [number, *late] if FIRST < number < last else []
                send_in_turns(clients, [number, *again])
            for client in clients:
                client.finish()

    # Each row has the seqno0 of each client, the number of pieces, and what it relies on.
    rows: list[tuple] = [
        ([0], LAST),
        ([7], LAST, "numbers_begin_at_seqno0"),
        ([0], 20, "small_and_large_files_are_saved"),
        ([0, 7, 9997], LAST, "numbers_begin_at_seqno0", "two_clients_at_once"),
    ]
    most_failures = 0 if server.habits.saved_as else 1
    each_row(scene, rows, lambda row: scenario(*row), most_failures)


def send_in_turns(clients: Sequence[FakeClient], numbers: Sequence[int]) -> None:
    for number in numbers:
        for client in clients:
            client.send(number)


def upload(client: FakeClient) -> None:
    """Send a whole file, which must be saved."""
    client.send_the_rest()
    client.file.expect_saved()


def send_again(server: Server, sent: int, duplicates: list[int]) -> None:
    """Send a file up to one message, then the duplicates, then the rest."""
    client = FakeClient(server)
    client.send_up_to(sent)
    for number in duplicates:
        client.send(number)
    client.finish()


def server_that_handles_duplicate(scene: Scene, number: int) -> Server:
    """Return a new server, once an ordinary duplicate of this message has worked."""
    server = Server(scene)
    cause = duplicate_start_is_acked if number == START else duplicate_data_is_acked_once_saved
    excuses = [cause] if server.habits.saved_as else []
    with setting_up(*excuses):
        send_again(server, number, [number])
    server.restart()
    return server
