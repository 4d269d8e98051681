"""What the record of any check of lab 1 can prove: a corrupt file, a skipped piece, a stall."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from labtools.author import Box, Datagram, History, Record, RowsPicture, Unsafe
from labtools.grading.checks.lab01.protocol import (
    ABANDON_AFTER,
    DATA,
    START,
    ack_number,
    common_length,
    show,
)

_MOST_BOXES = 20


@dataclass(eq=False, kw_only=True)
class Saved(Record):
    """What a server, the sender, has made of the data that it has acknowledged.

    Args:
        receiver: the client. pieces: the file, as it was or should have been sent.
        older: what the name held before the transfer.
        is_final: the server has acknowledged all of it, has closed the file, and has since ended
            or answered another client.
    """

    name: str
    pieces: list[bytes]
    found: bytes
    older: bytes | None = None
    is_final: bool = True


@dataclass(eq=False, kw_only=True)
class Ended(Record):
    """A program, the sender, has ended by itself. `seen` is a time of `time.perf_counter`."""

    seen: float


@dataclass(eq=False, kw_only=True)
class GaveUp(Record):
    """The grader's client has retried a message in vain, and has then probed the server.

    Args:
        awaited: the next_seqno of the ack that has not come.
        since: a time at which the session's 3 s had not begun.
    """

    message: bytes = field(repr=False)
    awaited: int
    since: float
    is_last: bool = False


def acknowledged_files_are_whole(history: History) -> Unsafe | None:
    """A saved file is the file that was sent, or a beginning of it while the transfer lasts."""
    for saved in history.of(Saved):
        sent, found = b"".join(saved.pieces), saved.found
        # A file that is being written is a beginning of the data, perhaps in reserved space.
        may_be_unfinished = saved.older is not None or sent.startswith(found.rstrip(b"\0"))
        if found in (sent, saved.older) or (may_be_unfinished and not saved.is_final):
            continue
        same = common_length(sent, found)
        return Unsafe(
            f"{saved.name} has the {len(sent)} bytes of the file that was sent",
            f"it has {len(found)} bytes, of which the first {same} are right",
            saved.sender,
            evidence=[*_carriers(history, saved, same), saved],
            picture=_picture(saved),
        )
    return None


def no_piece_is_skipped(history: History) -> Unsafe | None:
    """A client does not go on, and end, without a piece that the network has lost."""
    for ended in history.of(Ended):
        sent = _sent_by(history, ended.sender)
        numbered = [(int(data[1]), each) for each in sent if (data := DATA.fullmatch(each.data))]
        arrived = [each.data for each in sent if not each.lost]
        for place, (seqno, lost) in enumerate(numbered):
            piece = lost.data.split(b"|", 2)[2]
            if not lost.lost or any(data.endswith(piece) for data in arrived):
                continue
            if later := [each for number, each in numbered[place:] if number > seqno]:
                return Unsafe(
                    f"the client repeats `{show(lost.data)}`, which was lost, until its ack",
                    f"it has gone on with `{show(later[0].data)}`, and ended without that piece",
                    ended.sender,
                    evidence=[lost, later[0], ended],
                )
    return None


def lost_start_ack_is_survived(history: History) -> Unsafe | None:
    """A server that has acknowledged a start message acknowledges its retries."""
    return next((unsafe for cause, unsafe in _stalls(history) if cause == "start"), None)


def lost_data_ack_is_survived(history: History) -> Unsafe | None:
    """A server that has acknowledged a data message acknowledges its retries."""
    return next((unsafe for cause, unsafe in _stalls(history) if cause == "data"), None)


def duplicates_are_survived(history: History) -> Unsafe | None:
    """After duplicates, a server still acknowledges the next new message."""
    return next((unsafe for cause, unsafe in _stalls(history) if cause == "duplicate"), None)


def _stalls(history: History) -> Iterator[tuple[str, Unsafe]]:
    """Yield each stall with its cause. Silence proves none, but an answer to a later probe does."""
    datagrams = history.of(Datagram)
    for gave_up in history.of(GaveUp):
        client, message = gave_up.sender, gave_up.message
        copies = [each for each in _sent_by(history, client) if each.data == message]
        before, after = _split(datagrams, copies[0])
        if any(client not in (each.sender, each.receiver) for each in before):
            continue  # another client may be the cause
        replies = [each for each in after if each.receiver == client]
        acks = [each for each in replies if ack_number(each.data) == gave_up.awaited]
        unanswered = _split(datagrams, acks[-1])[1] if acks else datagrams
        retries = [each for each in unanswered if each in copies and not each.lost]
        cause = acks[-1:] or _duplicates([each for each in before if each.sender == client])[-2:]
        # A finished session may be gone when the retries of its last message come.
        if len(retries) < 2 or not cause or (acks and gave_up.is_last):
            continue
        if sign := _sign(history, gave_up, _split(datagrams, retries[-1])[1]):
            kind = "duplicate" if not acks else "start" if START.fullmatch(message) else "data"
            why = "whose first ack was lost" if acks else "which comes after a duplicate"
            did = "has ended" if isinstance(sign, Ended) else "has answered a later message"
            expected = f"an ack with next_seqno {gave_up.awaited} to `{show(message)}`, {why}"
            seen = f"none to {len(retries)} copies of it, and the server {did}"
            evidence = [*cause, retries[0], retries[-1], sign]
            yield kind, Unsafe(expected, seen, gave_up.receiver, evidence=evidence)


def _sign(history: History, gave_up: GaveUp, later: list[Datagram]) -> Record | None:
    """Return what shows that the server had got past the retries while their session was due."""
    deadline = gave_up.since + ABANDON_AFTER
    for reply in (each for each in later if each.sender == gave_up.receiver):
        is_next = ack_number(reply.data) == gave_up.awaited + 1
        if (reply.receiver != gave_up.sender or is_next) and reply.began < deadline:
            return reply
    ends = (each for each in history.of(Ended) if each.sender == gave_up.receiver)
    return next((each for each in ends if each.seen < deadline), None)


def _sent_by(history: History, lane: str) -> list[Datagram]:
    return [each for each in history.of(Datagram) if each.sender == lane]


def _split(datagrams: list[Datagram], at: Datagram) -> tuple[list[Datagram], list[Datagram]]:
    place = datagrams.index(at)
    return datagrams[:place], datagrams[place + 1 :]


def _duplicates(datagrams: list[Datagram]) -> list[Datagram]:
    """Return those that have arrived after an equal one."""
    first: dict[bytes, Datagram] = {}
    arrived = (each for each in datagrams if not each.lost)
    return [each for each in arrived if first.setdefault(each.data, each) is not each]


def _carriers(history: History, saved: Saved, right: int) -> list[Datagram]:
    """Return the messages with the piece that is due after the right bytes, or that is there."""
    pieces, begin = [], 0
    for piece in saved.pieces:
        if begin + len(piece) > right:
            pieces.append(piece)
            break
        begin += len(piece)
    pieces += [piece for piece in saved.pieces if piece and saved.found.startswith(piece, begin)]
    sent = _sent_by(history, saved.receiver)
    carriers = [each for each in sent if not each.lost and each.data.endswith(tuple(pieces))]
    return (carriers or _duplicates(sent))[-5:]


def _picture(saved: Saved) -> RowsPicture | None:
    """Return the pieces as they were sent, above those that can be made out in the file."""
    numbered = [(k, piece) for k, piece in enumerate(saved.pieces, 1) if piece]
    if not 1 < len(numbered) <= _MOST_BOXES:
        return None
    boxes: list[Box] = []
    rest = saved.found
    while rest and len(boxes) < 2 * _MOST_BOXES:
        k, piece = next(((k, p) for k, p in numbered if rest.startswith(p)), (0, rest))
        boxes.append(Box(str(k or "?"), k, marked=k != len(boxes) + 1))
        rest = rest[len(piece) :]
    rows = {"sent": [Box(str(k), k) for k, _ in numbered], "saved": boxes}
    return RowsPicture(f"The pieces of {saved.name}", rows)
