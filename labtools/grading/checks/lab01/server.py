"""The checks of how the server acknowledges and saves."""

from labtools.author import Scene, check, require
from labtools.grading.checks.lab01 import invariants
from labtools.grading.checks.lab01.peers import Server
from labtools.grading.checks.lab01.played_client import RawClient
from labtools.grading.checks.lab01.protocol import (
    MAX_DATAGRAM,
    Dialect,
    Habits,
    binary,
    content,
    show,
)


@check(
    points=4,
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


@check(
    points=7,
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
    points=2,
    requirement="R2",
    milestone=2,
    name="A transfer may begin with any seqno0",
    excused_by=file_is_saved,
)
def numbers_begin_at_seqno0(scene: Scene) -> None:
    """Data messages are numbered from seqno0 + 1, for any seqno0. The server stores only the
    message that it awaits, and answers with a | next_seqno.
    """
    with scene.essential():
        client = RawClient(Server(scene), seqno0=scene.random.randint(20, 98)).transfer()
    client.check_received()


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
    points=3,
    requirement="R4",
    milestone=2,
    name="Data messages of the whole buf_size are taken",
    excused_by=file_is_saved,
)
def datagram_of_buf_size(scene: Scene) -> None:
    """A file may have any bytes and any size, and a data message may be as long as buf_size."""
    size = min(scene.known(Habits).buf_size or 100, MAX_DATAGRAM)
    with scene.essential():
        client = RawClient(Server(scene), content(scene, 3 * size))
        client.begin()
        scene.note_step(f"fill each data message to {size} bytes")
        client.deliver(client.pieces(size))
    client.check_received()


@check(points=1, requirement="R4", milestone=2, name="An empty file is saved")
def empty_file_is_saved(scene: Scene) -> None:
    """A file may have any bytes and any size, and a data message may be as long as buf_size."""
    RawClient(Server(scene), b"").transfer().check_saved()


@check(
    points=2,
    requirement="R4",
    milestone=2,
    name="Files of one byte and of over a thousand messages are saved",
)
def small_and_large_files_are_saved(scene: Scene) -> None:
    """A file may have any bytes and any size, and a data message may be as long as buf_size."""
    for size in (1, 350_000):
        RawClient(Server(scene), content(scene, size)).transfer().check_saved()


@check(
    points=3,
    requirement="R5",
    milestone=2,
    name="A start message that comes twice is acknowledged twice",
    excused_by=file_is_saved,
    invariants=[invariants.lost_start_ack_is_survived],
    outcome=invariants.STALLED,
)
def duplicate_start_is_acked(scene: Scene) -> None:
    """A duplicate of a start or data message is acknowledged again and changes nothing, however
    late in the transfer it comes.
    """
    with scene.essential():
        client = RawClient(Server(scene))
        messages = client.begin()
        ack = client.repeat(client.start)
        is_whole = ack[2] or not client.buf_size
        require(is_whole, "the buf_size in this ack too", show(ack[0]), certain=True)
        client.deliver(messages)
    client.check_received()


@check(
    points=4,
    requirement="R5",
    milestone=2,
    name="A data message that comes twice is acknowledged twice and saved once",
    excused_by=file_is_saved,
    invariants=[invariants.lost_data_ack_is_survived],
    outcome=invariants.STALLED,
)
def duplicate_data_is_acked_once_saved(scene: Scene) -> None:
    """A duplicate of a start or data message is acknowledged again and changes nothing, however
    late in the transfer it comes.
    """
    with scene.essential():
        client = RawClient(Server(scene))
        messages = client.begin()
        client.deliver(messages[:2])
        client.repeat(messages[1])
        client.deliver(messages[2:])
    client.check_received()


@check(
    points=1,
    requirement="R5",
    milestone=2,
    name="Duplicates of earlier messages do not damage the file",
    excused_by=(file_is_saved, duplicate_data_is_acked_once_saved),
    invariants=[invariants.duplicates_are_survived],
    outcome=invariants.STALLED,
)
def late_duplicates_change_nothing(scene: Scene) -> None:
    """A duplicate of a start or data message is acknowledged again and changes nothing, however
    late in the transfer it comes.
    """
    with scene.essential():
        client = RawClient(Server(scene))
        messages = client.begin()
        client.deliver(messages[:3])
    scene.trace.fault(client.lane, "delayed duplicates arrive")
    client.retries = True
    for message in (messages[0], client.start):
        client.udp.send(message)
    client.deliver(messages[3:])
    client.check_saved()


@check(
    points=1,
    requirement="R2",
    milestone=2,
    name="A data message with a later number than the awaited one is not saved",
    excused_by=file_is_saved,
)
def early_data_is_not_taken(scene: Scene) -> None:
    """Data messages are numbered from seqno0 + 1, for any seqno0. The server stores only the
    message that it awaits, and answers with a | next_seqno.
    """
    with scene.essential():
        client = RawClient(Server(scene))
        messages = client.begin()
        client.exchange(messages[0])
        scene.trace.fault(client.lane, "message 3 overtakes message 2")
        is_taken = client.is_acked(messages[2])
        expected = "the server goes on waiting for message 2"
        require(not is_taken, expected, "it has acknowledged message 3", certain=True)
        client.deliver(messages[1:])
    client.check_received()


@check(
    points=5,
    requirement="R6",
    milestone=2,
    name="Two clients send files at the same time, message by message in turns",
    excused_by=file_is_saved,
)
def two_clients_at_once(scene: Scene) -> None:
    """The server keeps a session for each client address, so several clients can send at once."""
    with scene.essential():
        server = Server(scene)
        queues = {client: client.begin() for client in (RawClient(server), RawClient(server))}
        scene.note_step("let the two clients take turns")
        for k in range(max(map(len, queues.values())) - 1):
            for client, messages in queues.items():
                client.deliver(messages[:-1][k : k + 1])
    for client, messages in queues.items():
        with scene.essential():
            client.exchange(messages[-1])
        client.check_received()
