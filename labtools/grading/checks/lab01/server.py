"""The checks of how the server acknowledges and saves. One walk judges them all."""

from collections.abc import Iterable
from functools import partial

from labtools.author import Failed, Rule, Scene, require
from labtools.grading.checks.lab01 import rules
from labtools.grading.checks.lab01.protocol import ACK, Habits, show
from labtools.grading.checks.lab01.walks import as_effect, declare, judge, server_walk, stop_at

_walked = partial(declare, batch="server", outcome=rules.CORRUPT)
AGAIN, GOES_ON = "duplicate_data_is_acked_once_saved", "server_works_with_the_reference"


def require_work(scene: Scene) -> None:
    """Acks alone show nothing if the server merely answers each number with the next."""
    habits, seen = scene.known(Habits), "it saves no file, and acknowledges data without a session"
    if not (habits.saved_as or habits.only_saving_fails):
        stop_at(scene, Failed("a server that takes data", seen))


def _judge(scene: Scene, *which: Rule, after: Iterable[Rule] = ()) -> None:
    judge(scene.once(server_walk), *which, after=after)
    require_work(scene)


def _check_form(scene: Scene, number: int, expected: str) -> None:
    """The walk follows a server's own form of acks, so the gate's first two are judged here."""
    for ack in filter(None, map(ACK.fullmatch, scene.known(Habits).first_acks[number:][:1])):
        is_right = int(ack[1]) == number + 1 and bool(int(ack[2] or 0)) == (number == 0)
        require(is_right, expected, f"`{show(ack[0])}`", certain=True)


@_walked(
    4, "R1", 1, "A start message is acknowledged with the next number and a buf_size", outcome=""
)
def start_is_acked(scene: Scene) -> None:
    """The server answers a start message with a | seqno0 + 1 | buf_size."""
    _check_form(scene, 0, "`a | 1 | buf_size` for a start message with the seqno0 0")
    judge(scene.once(server_walk), rules.ACKS_START)


@_walked(4, "R2", 2, "A data message is acknowledged with the next number", outcome="")
def data_is_acked(scene: Scene) -> None:
    """The server answers the data message that it awaits with a | next_seqno."""
    _check_form(scene, 1, "`a | 2` for the data message with the seqno 1")
    judge(scene.once(server_walk), rules.ACKS_DATA)


@_walked(7, "R3", 2, "A file of several messages is saved under its name")
def file_is_saved(scene: Scene) -> None:
    """Once total_size bytes have come, they are saved under the name from the start message."""
    _judge(scene, rules.SAVES, rules.NAMES)


@_walked(2, "R2", 2, "A transfer may begin with any seqno0")
def numbers_begin_at_seqno0(scene: Scene) -> None:
    """Data messages are numbered from seqno0 + 1, for any seqno0."""
    _judge(scene, rules.ANY_SEQNO0)


@_walked(4, "R4", 2, "A file with delimiters and every byte value arrives unchanged")
def data_is_raw(scene: Scene) -> None:
    """A file may have any bytes."""
    _judge(scene, rules.RAW)


@_walked(3, "R4", 2, "Data messages of the whole buf_size are taken")
def datagram_of_buf_size(scene: Scene) -> None:
    """A data message may be as long as buf_size."""
    _judge(scene, rules.FULL)


@_walked(1, "R4", 2, "An empty file is saved")
def empty_file_is_saved(scene: Scene) -> None:
    """An empty file is complete with its start message."""
    judge(scene.once(server_walk), rules.EMPTY)


@_walked(2, "R4", 2, "Files of one byte and of over a thousand messages are saved")
def small_and_large_files_are_saved(scene: Scene) -> None:
    """A file may have any size."""
    _judge(scene, rules.SIZES)


@_walked(3, "R5", 2, "A start message that comes twice is acknowledged twice")
def duplicate_start_is_acked(scene: Scene) -> None:
    """A duplicate of a start message is acknowledged again and changes nothing."""
    _judge(scene, rules.START_AGAIN)


@_walked(4, "R5", 2, "A data message that comes twice is acknowledged twice and saved once")
def duplicate_data_is_acked_once_saved(scene: Scene) -> None:
    """A duplicate of a data message is acknowledged again and changes nothing."""
    _judge(scene, rules.DATA_AGAIN)


@_walked(1, "R5", 2, "Duplicates of earlier messages do not damage the file", AGAIN)
def late_duplicates_change_nothing(scene: Scene) -> None:
    """A duplicate is acknowledged again and changes nothing, however late it comes."""
    _judge(scene, rules.LATE, after=[rules.DATA_AGAIN])


@_walked(1, "R2", 2, "A data message with a later number than the awaited one is not saved")
def early_data_is_not_taken(scene: Scene) -> None:
    """The server stores and acknowledges only the message that it awaits."""
    _judge(scene, rules.EARLY)


@_walked(5, "R6", 2, "Two clients send files at the same time, message by message in turns")
def two_clients_at_once(scene: Scene) -> None:
    """The server keeps a session for each client address, so several clients can send at once."""
    _judge(scene, rules.SEVERAL)


@_walked(1, "R8", 2, "Data without a session does not stop the server")
def data_without_a_session_is_survived(scene: Scene) -> None:
    """Data of a session that the server does not have gets no ack, and does not stop it."""
    _judge(scene, rules.NO_SESSION)


@_walked(5, "R5", 2, "Files arrive whole although datagrams are lost, repeated and late", GOES_ON)
def files_survive_a_bad_network(scene: Scene) -> None:
    """Files are saved as they were sent, under all faults together and with several clients."""
    with scene.essential():
        _judge(scene, rules.RECEIVES_ANYHOW, after=[rules.GOES_ON])
    if later := scene.once(server_walk).broken.get(rules.GOES_ON):
        raise as_effect(later)  # It may have gone wrong only after many files.
