"""Receive files over UDP, reliably: python3 server.py 12300

A file appears in the current directory (or --dir), under the name that the client has sent, when it
is complete and on disk. The protocol is in stop_and_wait.py; files.py writes the files.
"""

import argparse
import logging
import socket
import sys
import threading
import time

import cli
import sockets
from files import Folder
from messages import MAX_DATAGRAM, Refused
from sockets import Address
from stop_and_wait import MAX_SESSIONS, Receiver

TICK = 0.1  # s between two looks for silent sessions, and for Ctrl-C
# Sizes of datagrams in bytes. The first fits the smallest MTU that IPv6 allows, so it needs no
# fragments on almost any path. macOS sends no more than 9216 unless a program asks for it.
NETWORK_DATAGRAM = 1232
LOOPBACK_DATAGRAM = 9216 if sys.platform == "darwin" else MAX_DATAGRAM
COPIES_WAITING = 4  # of one message: a client repeats it while the server waits for the disk

log = logging.getLogger(__name__)


def serve(sock: socket.socket, receiver: Receiver[Address], stopping: threading.Event) -> None:
    """Answer datagrams until `stopping` is set."""
    expiry_due = 0.0
    while not stopping.is_set():
        try:
            datagram, client = sock.recvfrom(sockets.ANY_DATAGRAM)
        except OSError:  # No datagram has come for one TICK.
            client = None
        now = time.monotonic()
        if client:
            try:
                sock.sendto(receiver.receive(datagram, client, now), client)
            except Refused as reason:
                cli.say(f"{cli.join_address(*client[:2])}: refused: {reason}", "stderr")
            except OSError as error:  # The ack is lost, so the client will ask again.
                cli.say(f"cannot answer: {error}", "stderr")
        if now >= expiry_due:
            expiry_due = now + TICK
            for session in receiver.expire(now):
                cli.say(f"{session.start.filename}: abandoned, the client is silent", "stderr")


def default_buf_size(sock: socket.socket, client: Address, uploads: int) -> int:
    """Return the size in bytes of the datagrams for a client, which is one of `uploads`."""
    if not client[0].removeprefix("::ffff:").startswith("127.") and client[0] != "::1":
        return NETWORK_DATAGRAM
    # All clients share the socket's buffer, and a datagram that finds no room in it is lost.
    buffer = sock.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
    share = buffer // (COPIES_WAITING * uploads)
    return max(NETWORK_DATAGRAM, min(share, LOOPBACK_DATAGRAM))


def report_saved(name: str, size: int) -> None:
    cli.say(f"Saved {name}: {size} bytes")
    log.info("saved %s, %d bytes", name, size)


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Receive files over UDP, reliably.", "12300")
    parser.add_argument("port", type=cli.parse_port, help="to listen on; 0 picks a free one")
    parser.add_argument("--dir", default=".", help="where the files go (default: here)")
    parser.add_argument("--host", type=cli.parse_host, default="127.0.0.1", help=cli.HOST_HELP)
    parser.add_argument(
        "--buf-size",
        type=cli.number(1, MAX_DATAGRAM, "a number of bytes"),
        help=f"bytes of a datagram (default: {NETWORK_DATAGRAM}, and up to {LOOPBACK_DATAGRAM} for"
        " a client on loopback)",
    )
    cli.add_verbose(parser, "each upload that begins or is saved")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    cli.start_log(args.verbose)
    cli.allow_open_files(MAX_SESSIONS + 100)
    try:
        folder = Folder(args.dir, report_saved)
    except OSError as error:
        return cli.complain(f"cannot use the folder {args.dir!r}: {error.strerror}", 2)
    try:
        sock, address = sockets.open_socket(args.host, args.port, TICK)
        sock.bind(address)
    except (OSError, UnicodeError) as error:
        return cli.complain(cli.cannot_listen(args.host, args.port, error))

    def choose_buf_size(client: Address) -> int:
        size = args.buf_size or default_buf_size(sock, client, len(receiver.unfinished()) + 1)
        name = cli.join_address(*client[:2])
        log.info("%s begins an upload, in datagrams of %d bytes", name, size)
        return size

    def stop() -> None:
        """Stop between two datagrams: KeyboardInterrupt could come between two steps on disk."""
        stopping.set()
        cli.end_soon(0)  # If the disk hangs, the next server removes the unfinished files.

    receiver = Receiver(folder.create, choose_buf_size)
    stopping = threading.Event()
    cli.on_stop(stop)
    cli.show(f"Listening on {cli.join_address(args.host, sock.getsockname()[1])}")
    serve(sock, receiver, stopping)
    receiver.abandon_all()
    return 0


if __name__ == "__main__":
    cli.run(main)
