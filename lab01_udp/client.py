"""Send a file over UDP, reliably: python3 client.py localhost:12300 path/to/file name-on-server

Exit status: 0 the server has saved the file, 1 it has not, 2 wrong arguments, 130 interrupted.
The protocol is in stop_and_wait.py; this script has the socket, the clock and the file.
"""

import argparse
import contextlib
import os
import select
import stat
import sys
import time
from typing import BinaryIO

import cli
import sockets
from messages import is_plain_name
from stop_and_wait import Sender, TransferFailed

RECEIVE_TIMEOUT = 0.05  # s: longer than most acks take
PROGRESS_EVERY = 0.2  # s


class Server:
    """The server, as the client sees it. Raise TransferFailed if its host is unknown."""

    def __init__(self, host: str, port: int) -> None:
        self._name = cli.join_address(host, port)
        self._port = port
        try:
            self._sock, self._address = sockets.open_socket(host, port, RECEIVE_TIMEOUT)
        except (OSError, UnicodeError) as error:  # UnicodeError: a name such as "a..b"
            raise TransferFailed(f"{self._name}: {getattr(error, 'strerror', error)}") from error
        self._answers_from: sockets.Address | None = None  # known after the first ack
        self._send_error: OSError | None = None  # of the last datagram

    def deliver(self, message: bytes, sender: Sender) -> None:
        """Send a message, and again each time it is due, until the expected ack comes."""
        self._send(message)
        while not self._receive_ack(sender):
            readable, _, _ = select.select([self._sock], [], [], sender.timeout(time.monotonic()))
            if readable:  # Look at it first: the ack may have come while this process was stopped.
                continue
            try:
                again = sender.tick(time.monotonic())
            except TransferFailed as failure:
                raise TransferFailed(f"{self._name}: {failure}{self._hint()}") from None
            if again:
                self._send(again)

    def _send(self, message: bytes) -> None:
        try:
            self._sock.sendto(message, self._address)
            self._send_error = None
        except OSError as error:  # It counts as a lost datagram: the network may come back.
            self._send_error = error

    def _receive_ack(self, sender: Sender) -> bool:
        """Wait up to RECEIVE_TIMEOUT for a datagram; tell whether it is the expected ack."""
        try:
            datagram, source = self._sock.recvfrom(sockets.ANY_DATAGRAM)
        except OSError:
            return False
        # A server with several addresses may answer from another one. It must then keep to that.
        is_server = source == self._answers_from if self._answers_from else source[1] == self._port
        if not (is_server and sender.receive(datagram)):
            return False
        self._answers_from = source
        return True

    def _hint(self) -> str:
        if self._send_error:
            return f" ({self._send_error.strerror})"
        return "; is it running? If it has refused the file, its output says why"


def upload(server: Server, sender: Sender, file: BinaryIO) -> None:
    """Send the whole file; raise TransferFailed or OSError if that cannot be done."""
    started = time.monotonic()
    progress_due = started + PROGRESS_EVERY
    server.deliver(sender.start(started), sender)
    while not sender.finished:
        data = file.read(sender.room)
        if not data:
            raise TransferFailed("the file has shrunk while it was sent")
        now = time.monotonic()  # after read(), which may take long
        if now >= progress_due and sender.sent:
            draw(progress(sender.sent, sender.total_size, now - started))
            progress_due = now + PROGRESS_EVERY
        server.deliver(sender.data(data, now), sender)


def progress(sent: int, total: int, seconds: float) -> str:
    rate = sent / seconds
    left = (total - sent) / rate
    return (
        f"{100 * sent // total} %  {sent}/{total} bytes  {rate / 1e6:.2f} MB/s  {left:.0f} s left"
    )


def draw(line: str) -> None:
    """Replace the current line of stderr, if that is a terminal."""
    if sys.stderr and sys.stderr.isatty():
        with contextlib.suppress(OSError):  # The terminal has gone.
            print(f"\r{line:70}\r", end="", file=sys.stderr, flush=True)


def parse_file(path: str) -> str:
    """Return the path of a file that can be sent; raise ArgumentTypeError if it is none."""
    try:
        if not stat.S_ISREG(os.stat(path).st_mode):  # To open a named pipe would wait for a writer.
            raise argparse.ArgumentTypeError(f"cannot read {path}: not a regular file")
        if not has_true_size(path):
            raise argparse.ArgumentTypeError(f"{path} reports a wrong size: send a copy")
    except OSError as error:
        raise argparse.ArgumentTypeError(f"cannot read {path}: {error.strerror}") from error
    return path


def has_true_size(path: str) -> bool:
    """Tell whether a file ends where its size says. Those in /proc and /sys do not."""
    size = os.path.getsize(path)
    with open(path, "rb") as file:
        file.seek(max(0, size - 1))
        ends_there = len(file.read(2)) == min(size, 1)
    return ends_there or os.path.getsize(path) > size  # It may just have grown, as a log does.


def parse_name(text: str) -> str:
    """Return a file name that servers accept; raise ArgumentTypeError if `text` is none."""
    if not (text.isascii() and is_plain_name(text)):
        raise argparse.ArgumentTypeError(
            f"not a plain ASCII file name: {text!r}; give a name without a folder, of 1 to 255"
            " printable ASCII characters"
        )
    return text


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser(
        "Send a file over UDP, reliably.", "localhost:12300 notes.txt copy-of-notes.txt"
    )
    parser.add_argument("server", type=cli.parse_address, help="host:port of the server")
    parser.add_argument("file", type=parse_file, help="the file to send")
    parser.add_argument("name", type=parse_name, help="its name on the server")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    started = time.perf_counter()
    try:
        with open(args.file, "rb") as file:
            size = os.fstat(file.fileno()).st_size
            sender = Sender(args.name, size)
            try:
                upload(Server(*args.server), sender, file)
            finally:
                draw("")
    except TransferFailed as failure:
        return cli.complain(str(failure))
    except OSError as error:
        return cli.complain(f"cannot read the file: {error.strerror}")
    seconds = time.perf_counter() - started
    cli.on_stop(lambda: cli.end_soon(0))  # The file is saved, even if the summary has to wait.
    cli.show(
        f"Sent {args.name}: {size} bytes in {seconds:.3f} s, {size / seconds / 1e6:.2f} MB/s, "
        f"{sender.retransmissions} retransmissions"
    )
    return 0


if __name__ == "__main__":
    cli.run(main, interrupted="interrupted before the server said that the file is saved")
