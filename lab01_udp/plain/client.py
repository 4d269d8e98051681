"""Send a file over UDP by stop-and-wait: python3 client.py HOST:PORT FILE NAME

The client numbers its messages, and repeats each until the ack asks for the next number. Any other
ack is a late duplicate, which says nothing about the message in flight.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
"""

import socket
import sys
import time
from contextlib import suppress
from pathlib import Path

TIMEOUT = 0.5  # s for an ack
RETRIES = 5

Address = tuple[str, int]


def send(sock: socket.socket, server: Address, message: bytes, seqno: int) -> list[bytes]:
    """Send a message until it is acknowledged; return the fields of the ack.

    In milestone 4, an old ack comes first, and does not count (R13):
    >>> from threading import Timer
    >>> sock, server = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
    >>> sock.bind(("127.0.0.1", 0))
    >>> server.bind(("127.0.0.1", 0))
    >>> Timer(0.05, server.sendto, [b"a | 1 | 1024", sock.getsockname()]).start()
    >>> Timer(0.1, server.sendto, [b"a | 2", sock.getsockname()]).start()
    >>> int(send(sock, server.getsockname(), b"d | 1 | data", seqno=1)[1])
    2
    """
    # Milestone 4: wait for the ack with seqno + 1, retry, and exit in the end (R13 to R15).
    for _ in range(1 + RETRIES):
        sock.sendto(message, server)
        deadline = time.monotonic() + TIMEOUT
        while (left := deadline - time.monotonic()) > 0:
            sock.settimeout(left)
            with suppress(TimeoutError, ConnectionError):  # Windows reports a closed port.
                ack = [field.strip() for field in sock.recv(1024).split(b"|")]
                if ack[:2] == [b"a", b"%d" % (seqno + 1)]:
                    return ack
    if message.startswith(b"s"):  # The wire has no message for a refusal.
        sys.exit("The server is down or refuses the file. Is NAME in ASCII, without a folder?")
    sys.exit("The server does not answer")
    # End.


def send_file(sock: socket.socket, server: Address, data: bytes, name: str) -> None:
    """Send the start message, and then the data.

    In milestone 5, a fake `send` answers as a server with a buf_size of 500 (R10):
    >>> from unittest.mock import Mock, patch
    >>> sent, data = [], bytes(range(250)) * 240
    >>> def fake_send(sock, server, message, seqno):
    ...     sent.append(message)
    ...     return [b"a", b"%d" % (seqno + 1), b"500"]
    >>> with patch(f"{__name__}.send", fake_send):
    ...     send_file(Mock(), ("127.0.0.1", 1), data, "copy.jpg")
    >>> sent[0]  # doctest: +ELLIPSIS
    b's | ... | copy.jpg | 60000'

    No message is too long. The header counts, and grows with the seqno (R12):
    >>> sorted({len(message) for message in sent if len(message) > 500})
    []

    The pieces make up the whole file (R11):
    >>> pieces = [message.split(b" | ", 2)[2] for message in sent[1:]]
    >>> sum(map(len, pieces)), b"".join(pieces) == data
    (60000, True)
    """
    # Milestone 4: send the start message, and take buf_size from its ack (R10).
    buf_size = int(send(sock, server, f"s | 0 | {name} | {len(data)}".encode(), 0)[2])
    # End.
    # Milestone 5: send the data in messages of at most buf_size bytes (R11, R12).
    seqno, sent = 1, 0
    while sent < len(data):
        header = f"d | {seqno} | ".encode()
        if buf_size <= len(header):
            sys.exit(f"A buf_size of {buf_size} leaves no room for data")
        piece = data[sent : sent + buf_size - len(header)]
        send(sock, server, header + piece, seqno)
        seqno, sent = seqno + 1, sent + len(piece)
    # End.


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit("Usage: python3 client.py HOST:PORT FILE NAME")
    address, path, name = sys.argv[1:]
    host, port = address.split(":")
    try:
        server = socket.gethostbyname(host), int(port)  # Else each datagram would look the name up.
    except socket.gaierror as error:
        sys.exit(f"Cannot find the host {host}: {error}")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        send_file(sock, server, Path(path).read_bytes(), name)
    print(f"Sent {name}")


if __name__ == "__main__":
    main()
