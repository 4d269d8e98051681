"""Receive files over UDP by stop-and-wait: python3 server.py PORT

    s | seqno0 | filename | total_size   ->   a | next_seqno | buf_size
    d | seqno | data_bytes               ->   a | next_seqno

UDP may lose, repeat and reorder datagrams. So the server stores only the piece that it awaits, and
acknowledges a duplicate again: the client repeats a message because it has not got the ack.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
"""

import socket
import sys
import time
import traceback
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

HOST = "127.0.0.1"  # Only this machine can reach the server; "0.0.0.0" lets every other one in.
BUF_SIZE = 1024  # bytes in a datagram, at most
ABANDON_AFTER = 3.0  # s of silence in an unfinished session
KEEP_FINISHED = 1.0  # s, in case the last ack is lost


@dataclass
class Session:
    start: bytes  # the message that has opened it
    filename: str
    total_size: int
    next_seqno: int
    data: bytearray = field(default_factory=bytearray)
    is_finished: bool = False
    last_heard: float = field(default_factory=time.monotonic)


Address = tuple[str, int]
Sessions = dict[Address, Session]


def on_start(sessions: Sessions, client: Address, message: bytes) -> str:
    """Return the ack to a start message.

    In milestone 1, the message opens a session for its client (R1):
    >>> sessions, client = {}, ("127.0.0.1", 1)
    >>> on_start(sessions, client, b"s | 7 | an example.tmp | 1500")  # doctest: +ELLIPSIS
    'a | 8 | ...'
    >>> sessions[client].filename, sessions[client].total_size, sessions[client].next_seqno
    ('an example.tmp', 1500, 8)

    A late duplicate gets an ack too, and changes nothing (R5):
    >>> sessions[client].next_seqno = 9
    >>> on_start(sessions, client, b"s | 7 | an example.tmp | 1500")  # doctest: +ELLIPSIS
    'a | ...'
    >>> sessions[client].next_seqno
    9

    From milestone 2 on, an empty file is saved at once (R4):
    >>> ack = on_start({}, client, b"s | 0 | an example.tmp | 0")
    >>> Path("an example.tmp").exists()
    True
    >>> Path("an example.tmp").unlink(missing_ok=True)
    """
    # Milestone 1: open a session unless this is a duplicate, and save_if_whole (R1, R4, R5).
    _, seqno0, rest = message.decode().split(" | ", 2)
    filename, total_size = rest.rsplit(" | ", 1)
    if client not in sessions or sessions[client].start != message:
        sessions[client] = Session(message, filename, int(total_size), int(seqno0) + 1)
    save_if_whole(sessions[client])  # An empty file is whole at once.
    return f"a | {int(seqno0) + 1} | {BUF_SIZE}"
    # End.


def on_data(session: Session, message: bytes) -> str:
    r"""Return the ack to a data message (milestone 2).

    The data may be any bytes, also blanks and the delimiter (R2, R4):
    >>> session = Session(b"", "an example.tmp", total_size=12, next_seqno=1)
    >>> on_data(session, b"d | 1 |  a | \xff\n"), bytes(session.data)
    ('a | 2', b' a | \xff\n')

    Neither a duplicate nor a piece that comes too early is stored (R2, R5):
    >>> on_data(session, b"d | 1 |  a | \xff\n"), len(session.data)
    ('a | 2', 7)
    >>> with suppress(ValueError):  # If you raise this, `serve` sends no ack.
    ...     ack = on_data(session, b"d | 3 | early")
    >>> session.next_seqno, len(session.data)
    (2, 7)

    The last piece finishes the session, which still answers a duplicate (R3, R9):
    >>> on_data(session, b"d | 2 | final"), session.is_finished
    ('a | 3', True)
    >>> on_data(session, b"d | 2 | final")
    'a | 3'
    >>> Path("an example.tmp").unlink(missing_ok=True)
    """
    # Milestone 2: take the data if it is the awaited piece, and save_if_whole (R2, R5).
    _, seqno, data = message.split(b" | ", 2)
    if int(seqno) == session.next_seqno and not session.is_finished:
        session.data += data
        session.next_seqno += 1
    save_if_whole(session)
    return f"a | {session.next_seqno}"
    # End.


def save_if_whole(session: Session) -> None:
    r"""Save the file if all of its bytes have come (milestone 2).

    >>> session = Session(b"", "an example.tmp", total_size=3, next_seqno=2)
    >>> session.data += b"\xff\n"
    >>> save_if_whole(session)
    >>> session.is_finished
    False

    The last byte completes it. It replaces an older file of that name (R3):
    >>> size = Path("an example.tmp").write_bytes(b"older")
    >>> session.data += b"!"
    >>> save_if_whole(session)
    >>> Path("an example.tmp").read_bytes(), session.is_finished
    (b'\xff\n!', True)
    >>> Path("an example.tmp").unlink()
    """
    # Milestone 2: once all bytes have come, write the file and finish the session (R3).
    if len(session.data) >= session.total_size and not session.is_finished:
        name = Path(session.filename).name  # A client must not choose the folder.
        Path(name).write_bytes(session.data)
        session.is_finished = True
        print(f"Saved {name}")
    # End. Starter: pass


def remove_silent(sessions: Sessions) -> None:
    """Forget old sessions (milestone 3).

    An unfinished session stays for 3 s after its last message, a finished one for 1 s (R7, R9):
    >>> def stays(silence, is_finished):
    ...     session = Session(b"", "an example.tmp", 1500, 1, is_finished=is_finished)
    ...     session.last_heard -= silence
    ...     sessions = {("127.0.0.1", 1): session}
    ...     remove_silent(sessions)
    ...     return bool(sessions)
    >>> stays(2.1, is_finished=False), stays(4.1, is_finished=False)
    (True, False)
    >>> stays(0.1, is_finished=True), stays(2.1, is_finished=True)
    (True, False)
    """
    # Milestone 3: remove the sessions that have been silent for too long (R7, R9).
    for client, session in list(sessions.items()):
        limit = KEEP_FINISHED if session.is_finished else ABANDON_AFTER
        if time.monotonic() - session.last_heard > limit:
            del sessions[client]
    # End. Starter: pass


def serve(sock: socket.socket) -> None:
    sessions: Sessions = {}
    while True:
        remove_silent(sessions)
        try:
            message, client = sock.recvfrom(BUF_SIZE)
            if client in sessions:
                sessions[client].last_heard = time.monotonic()
            if message.startswith(b"s"):
                sock.sendto(on_start(sessions, client, message).encode(), client)
            elif message.startswith(b"d") and client in sessions:
                sock.sendto(on_data(sessions[client], message).encode(), client)
        except TimeoutError:
            pass
        except (ValueError, OSError):  # One bad message or file must not end the other sessions.
            traceback.print_exc()


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit("Usage: python3 server.py PORT")
    if hasattr(sys.stdout, "reconfigure"):  # The console of an editor such as IDLE lacks it.
        sys.stdout.reconfigure(line_buffering=True)  # A log gets each line at once.
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock, suppress(KeyboardInterrupt):
        try:
            sock.bind((HOST, int(sys.argv[1])))
        except OSError as error:
            sys.exit(f"Cannot listen on port {sys.argv[1]}: {error}")
        sock.settimeout(0.1)  # Sessions must also end while no datagram comes.
        print(f"Listening on port {sock.getsockname()[1]}")
        serve(sock)


if __name__ == "__main__":
    main()
