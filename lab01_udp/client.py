"""Send a file over UDP, reliably: python3 client.py localhost:12300 path/to/file name-on-server

Exit status: 0 the server has saved the file, 1 it has not, 2 wrong arguments, 130 interrupted.
The protocol is in stop_and_wait.py; this script has the socket, the clock and the file.
"""

import argparse
import contextlib
import errno
import io
import os
import select
import socket
import stat
import sys
import time
from typing import BinaryIO

import cli
import system
from messages import MAX_DATAGRAM, is_plain_name
from stop_and_wait import Sender, TransferFailed

RECEIVE_TIMEOUT = 0.05  # s: longer than most acks take
PROGRESS_EVERY = 0.2  # s
IP_MTU_DISCOVER, IP_PMTUDISC_DONT = 10, 0  # of <linux/in.h>
MAX_ACK = 4096  # bytes: more than any ack has
READ_AHEAD = 64 << 10  # bytes read from the file at a time
TRUSTED_SIZE = 4096  # bytes: a smaller st_size may be wrong; files in /proc have 0, in /sys 4096
MAX_UNSIZED = 64 << 20  # bytes read from a file whose st_size may be wrong


class Progress:
    """Shows on stderr how far the upload is, if stderr is a terminal.

    An empty file needs none: its upload ends with the first ack.
    """

    def __init__(self, total_size: int):
        self._total = total_size
        self._started = self._shown = time.monotonic()
        self._wanted = sys.stderr.isatty()

    def show(self, sent: int, now: float) -> None:
        if not self._wanted or now - self._shown < PROGRESS_EVERY:
            return
        self._shown = now
        rate = max(1.0, sent / (now - self._started))
        left = (self._total - sent) / rate
        percent = 100 * sent // self._total
        self._draw(
            f"{percent} %  {sent}/{self._total} bytes  {rate / 1e6:.2f} MB/s  {left:.0f} s left"
        )

    def clear(self) -> None:
        if self._wanted:
            self._draw("")

    @staticmethod
    def _draw(line: str) -> None:
        """Replace the line on the terminal, without escape sequences; cut it to the width."""
        with contextlib.suppress(OSError):  # the terminal has gone
            width = (os.get_terminal_size(sys.stderr.fileno()).columns or 80) - 1
            print(f"\r{line[:width]:{width}}\r{line[:width]}", end="", file=sys.stderr, flush=True)


class Wire:
    """A UDP socket that is connected to the server. Raise TransferFailed if the host is unknown.

    Each error that the network reports counts as a lost datagram: no route, no server, a datagram
    too long for the path. `trouble` is the last such error, until a datagram arrives.
    """

    def __init__(self, host: str, port: int):
        self.name = cli.join_address(host, port)
        try:
            found = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)
        except (OSError, UnicodeError) as error:  # UnicodeError: a label too long
            raise TransferFailed(f"{self.name}: {getattr(error, 'strerror', error)}") from error
        found.sort(key=lambda info: info[0] != socket.AF_INET)  # as the server does
        family, kind, _, _, self._address = next(filter(has_route, found), found[0])
        self._sock = socket.socket(family, kind)
        if sys.platform == "linux" and family == socket.AF_INET:
            # Let routers fragment what is too long for the path: some drop it without an error.
            with contextlib.suppress(OSError):
                self._sock.setsockopt(socket.IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_DONT)
        self._sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * MAX_DATAGRAM)
        system.set_receive_timeout(self._sock, RECEIVE_TIMEOUT)
        self.trouble = ""
        self._connected = False  # until then the socket takes datagrams from any address
        self._connect()

    def _connect(self) -> None:
        try:
            self._sock.connect(self._address)
            self._connected = True
        except OSError as error:
            self.trouble = error.strerror

    def send(self, message: bytes) -> None:
        """Send a datagram; the network may lose it."""
        try:
            self._sock.send(message)
        except OSError as error:  # perhaps about an earlier datagram; this one is not sent yet
            self.trouble = error.strerror
            self._connect()  # perhaps there was no route when the socket was connected
            with contextlib.suppress(OSError):
                self._sock.send(message)

    def receive(self) -> bytes:
        """Return a datagram, or b"" after RECEIVE_TIMEOUT or an error of the network."""
        try:
            datagram = self._sock.recv(MAX_ACK)
        except (BlockingIOError, TimeoutError):
            return b""
        except OSError as error:
            self.trouble = error.strerror
            return b""
        if not self._connected:
            return b""
        self.trouble = ""
        return datagram

    def wait(self, seconds: float) -> bool:
        """Wait until there is something to receive, for this time at most; return whether it is."""
        return bool(select.select([self._sock], [], [], seconds)[0])

    def close(self) -> None:
        self._sock.close()


def has_route(found: tuple) -> bool:
    """Tell whether this machine can send to an address that getaddrinfo() has found."""
    family, kind, _, _, address = found
    with contextlib.suppress(OSError), socket.socket(family, kind) as probe:
        return probe.connect_ex(address) == 0
    return False


def upload(wire: Wire, sender: Sender, file: BinaryIO, progress: Progress) -> None:
    """Send the whole file; raise TransferFailed if that cannot be done."""
    message = sender.start(time.monotonic())
    while True:
        wire.send(message)
        await_ack(wire, sender)
        if sender.finished:
            return
        data = file.read(sender.room)
        if not data:
            raise TransferFailed("the file has shrunk while it was sent")
        now = time.monotonic()  # after read(), which may take long
        progress.show(sender.sent, now)
        message = sender.data(data, now)


def await_ack(wire: Wire, sender: Sender) -> None:
    """Return after the expected ack. Until then, send the message again each time it is due."""
    while not sender.receive(wire.receive()):
        if wire.wait(sender.timeout(time.monotonic())) and sender.receive(wire.receive()):
            return  # perhaps it came while this process was suspended: look before time is up
        try:
            again = sender.tick(time.monotonic())
        except TransferFailed as failure:
            reason = f" ({wire.trouble})" if wire.trouble else ""
            advice = "is it running?"
            if sender.buf_size is None and not wire.trouble:  # a refusal of the start is silent
                advice += " If it has refused the file, its output says why"
            raise TransferFailed(f"{wire.name}: {failure}{reason}; {advice}") from None
        if again is not None:
            wire.send(again)


def open_file(path: str) -> BinaryIO:
    """Open a regular file; raise ArgumentTypeError if there is none or it cannot be read."""
    try:
        status = os.stat(path)  # first: to open a named pipe would wait for its writer
        if not stat.S_ISREG(status.st_mode):
            raise argparse.ArgumentTypeError(f"cannot read {path}: not a regular file")
        fd = os.open(path, system.READ_FLAGS)
        os.read(fd, 1)  # a disk that sleeps wakes up now, and not while the server waits
        os.lseek(fd, 0, os.SEEK_SET)
        file = open(fd, "rb", buffering=READ_AHEAD)  # noqa: SIM115
        return file if status.st_size > TRUSTED_SIZE else read_whole(file)
    except OSError as error:
        raise argparse.ArgumentTypeError(f"cannot read {path}: {error.strerror}") from error


def read_whole(file: BinaryIO) -> BinaryIO:
    """Return a copy of the file in memory, because its st_size may be wrong."""
    with file:
        data = file.read(MAX_UNSIZED + 1) or b""
    if len(data) > MAX_UNSIZED:
        raise OSError(errno.EFBIG, "the system does not say how long it is")
    return io.BytesIO(data)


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
    parser.add_argument("file", type=open_file, help="the file to send")
    parser.add_argument("name", type=parse_name, help="its name on the server")
    return parser.parse_args(argv)


def transfer(args: argparse.Namespace) -> str:
    """Send the file and return the summary; raise OSError or TransferFailed."""
    args.file.seek(0, os.SEEK_END)
    size = args.file.tell()
    args.file.seek(0)
    sender = Sender(args.name, size)
    progress = Progress(size)
    started = time.perf_counter()  # on Windows, monotonic() may not advance during a short upload
    try:
        with args.file, contextlib.closing(Wire(*args.server)) as wire:
            upload(wire, sender, args.file, progress)
    finally:
        progress.clear()
    seconds = time.perf_counter() - started
    rate = size / seconds / 1e6
    return (
        f"Sent {args.name}: {size} bytes in {seconds:.3f} s, {rate:.2f} MB/s, "
        f"{sender.retransmissions} retransmissions"
    )


def main(argv: list[str] | None = None) -> int:
    try:
        summary = transfer(parse_args(argv))
    except TransferFailed as failure:
        return cli.complain(f"{failure}")
    except OSError as error:
        return cli.complain(f"cannot read the file or open a socket: {error}")
    cli.on_stop(lambda: cli.end_soon(0))  # The file is saved, even if the summary has to wait.
    cli.show(summary)
    return 0


if __name__ == "__main__":
    cli.run(main, interrupted="interrupted before the server said that the file is saved")
