"""Receive files over UDP, reliably: python3 server.py 12300

A file appears in the current directory (or --dir), under the name that the client has sent, when it
is complete and on disk. The protocol is in stop_and_wait.py; files.py writes the files.
"""

import argparse
import contextlib
import logging
import threading
import time
from collections.abc import Callable

import cli
from endpoint import Endpoint, path_buf_size
from files import Folder
from messages import MAX_DATAGRAM, Refused
from stop_and_wait import MAX_SESSIONS, Receiver

TICK = 0.1  # s between two looks for sessions that have expired

log = logging.getLogger(__name__)


class ListeningClock:
    """Counts the seconds during which the server has listened.

    While the server waits for a slow disk, or is suspended, it cannot hear its clients, and that
    time must not count as their silence. So little more than one TICK, the longest wait for a
    datagram, counts between two calls of now().
    """

    def __init__(self):
        self.listened = 0.0  # s, at the last call of now()
        self._called_at = time.monotonic()

    def now(self) -> float:
        now = time.monotonic()
        self.listened += min(now - self._called_at, 1.5 * TICK)
        self._called_at = now
        return self.listened


def serve(endpoint: Endpoint, receiver: Receiver, stopped: Callable[[], bool]) -> None:
    """Answer datagrams until `stopped()` is true."""
    clock = ListeningClock()
    expired_at = clock.listened  # at the last call of expire()
    while not stopped():
        try:
            datagram, client, pktinfo = endpoint.receive(receiver.largest + 1)
            if client[1] == 0:
                raise Refused("the datagram has the source port 0, to which no ack can be sent")
            endpoint.send(receiver.receive(datagram, client, clock.now()), client, pktinfo)
        except BlockingIOError:
            clock.now()  # no datagram came for one TICK, or the answer is lost
        except Refused as reason:
            cli.say(f"{cli.join_address(*client[:2])}: refused: {reason}", "stderr")
        except OSError as error:  # from send()
            cli.say(f"cannot answer: {error}", "stderr")
        if clock.listened - expired_at >= TICK:
            expired_at = clock.listened
            # Minus one TICK, in which the server may have saved a file and heard no client.
            for session in receiver.expire(clock.listened - TICK):
                cli.say(f"{session.start.filename}: abandoned, the client is silent", "stderr")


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
        help="bytes of a datagram (default: what the path to the client carries unfragmented, or"
        " less if there are many clients)",
    )
    cli.add_verbose(parser, "each upload that begins or is saved")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    cli.start_log(args.verbose)
    # An upload keeps its file and its folder open.
    cli.allow_open_files(2 * MAX_SESSIONS + 100)
    try:
        folder = Folder(args.dir, report_saved)
    except (OSError, ValueError) as error:  # ValueError: a NUL character in the path
        reason = getattr(error, "strerror", error)
        return cli.complain(f"cannot use the folder {args.dir!r}: {reason}", 2)
    try:
        endpoint = Endpoint(args.host, args.port, TICK)
    except (OSError, UnicodeError) as error:
        return cli.complain(cli.cannot_listen(args.host, args.port, error))

    def choose_buf_size(client: tuple) -> int:
        """Choose the buf_size for a client, and log it: this is the start of an upload."""
        fair = endpoint.fair_buf_size(len(receiver.unfinished()) + 1)
        size = args.buf_size or min(path_buf_size(client), fair)
        log.info(
            "%s begins an upload, in datagrams of %d bytes", cli.join_address(*client[:2]), size
        )
        return size

    receiver = Receiver(folder.create, choose_buf_size)
    stopping = threading.Event()

    def stop() -> None:
        stopping.set()
        cli.end_soon(0)  # if the disk hangs; the next server removes the unfinished files

    cli.on_stop(stop)
    with contextlib.closing(endpoint):
        cli.show(f"Listening on {cli.join_address(args.host, endpoint.port)}")
        serve(endpoint, receiver, stopping.is_set)
    receiver.abandon_all()
    return 0


if __name__ == "__main__":
    cli.run(main)
