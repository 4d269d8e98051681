"""Tell TCP clients which numbers are prime: python3 server.py 5555

The main thread accepts connections and puts them into a queue. Worker threads take them from the
queue. A worker waits for all of its connections and for the queue at the same time. So a few
threads serve any number of clients, and an idle client costs no processor time.

    main thread ---queue---> worker, worker, ... ---slow lane---+
                     ^                                          |
                     +------------------------------------------+

A worker serves a client for one turn of about a millisecond. If the client has asked for more, or
for a number that takes long, the connection goes to the slow lane, which is one more thread. Then
it comes back through the queue. So clients that keep the processor busy delay only each other.

The queue is a multiprocessing.Queue for which select() can wait. It pickles what it carries, so a
worker would get a copy of a connection, with a second file descriptor. Therefore the queue carries
only the number of the connection's file descriptor, and all threads share the dictionary
`connections`.
"""

import argparse
import contextlib
import logging
import selectors
import socket
import sys
import time
from queue import Empty
from threading import Thread

import cli
import system
from connection import Connection
from selectable_queue import SelectableQueue
from slow_lane import SlowLane

WORKERS = 8
MAX_WORKERS = 256  # each needs a file descriptor
BACKLOG = 1024  # connections that the system holds until the main thread accepts them
QUIET = 0.05  # s of silence that end a number if the client sends no white space
LONG_QUIET = 1.0  # s for one that does: more than TCP needs to send a lost segment again
SWITCH_INTERVAL = 0.001  # s for which one thread computes before another may; as long as a turn
ACCEPT_PAUSE = 0.05  # s until the next attempt if no file descriptor is free
# If a client's machine vanishes, the system ends the connection after 30 s: an idle one after three
# probes without an answer, one with unacknowledged data by TCP_USER_TIMEOUT. This also ends the
# connection of a client that takes so few of its answers that none can be sent for 30 s.
KEEPALIVE = {
    "TCP_KEEPIDLE": 15,  # s
    "TCP_KEEPALIVE": 15,  # s: its name on macOS
    "TCP_KEEPINTVL": 5,  # s
    "TCP_KEEPCNT": 3,
    "TCP_USER_TIMEOUT": 30_000,  # ms; Linux only
}
READ, WRITE = selectors.EVENT_READ, selectors.EVENT_WRITE

log = logging.getLogger(__name__)


class Worker(Thread):
    """Serves the connections that it takes from the queue."""

    def __init__(self, queue, connections: dict[int, Connection], slow_lane: SlowLane):
        super().__init__(daemon=True)  # so the process ends if the main thread fails
        self.queue = queue
        self.connections = connections
        self.slow_lane = slow_lane
        self.stopping = False
        self.quiet_at: dict[Connection, float] = {}  # when silence ends its partial number
        self.selector = system.Selector()
        self.selector.register(queue, READ)

    def run(self) -> None:
        with self.selector:
            while not self.stopping:
                self.serve_ready()

    def serve_ready(self) -> None:
        """Wait for the queue and for all clients, and serve those that are ready."""
        if len(self.selector.get_map()) == 1:  # only the queue, no client
            # A new connection wakes one worker in get(); in select() it would wake them all.
            return self.begin(self.queue.get())
        timeout, now = self.timeout(), time.monotonic()
        ready = self.selector.select(timeout)
        for key, events in ready:
            if self.stopping:
                return
            if key.data is None:
                self.take(len(ready))
            else:
                self.serve(key.data, events)
        if self.quiet_at:
            self.end_quiet_numbers(now)

    def timeout(self) -> float | None:
        """Return the seconds until silence ends the next partial number; None if there is none."""
        return min(self.quiet_at.values()) - time.monotonic() if self.quiet_at else None

    def take(self, most: int) -> None:
        """Take connections from the queue, unless other workers are faster.

        At most as many as there are ready sockets: so neither their clients nor new ones wait long.
        """
        with contextlib.suppress(Empty):
            for _ in range(most):
                if not self.stopping:  # else it could take what wakes another worker
                    self.begin(self.queue.get(block=False))

    def begin(self, fd: int | None) -> None:
        """Serve a connection from the queue; None only wakes the worker."""
        if fd is not None:
            connection = self.connections[fd]
            self.selector.register(connection.sock, READ, connection)
            self.serve(connection)

    def serve(self, connection: Connection, events: int = 0) -> None:
        """Read what the client has sent, answer for one turn, and choose what comes next."""
        try:
            if events & READ:
                self.quiet_at.pop(connection, None)
                connection.read()
            connection.answer()
            connection.send()
        except Exception as error:
            connection.give_up(error)
        if connection.output:  # the client must take its answers before it may ask more
            self.selector.modify(connection.sock, WRITE, connection)
        elif connection.tokens:
            self.selector.unregister(connection.sock)
            self.slow_lane.put(connection)
        elif connection.ended:
            self.selector.unregister(connection.sock)
            del self.connections[connection.fd]  # first: after close() another may get the number
            connection.close()
        else:
            self.selector.modify(connection.sock, READ, connection)
            if connection.partial:
                quiet = LONG_QUIET if connection.delimited else QUIET
                self.quiet_at.setdefault(connection, time.monotonic() + quiet)

    def end_quiet_numbers(self, now: float) -> None:
        """Answer the partial numbers of clients that were silent for long enough until `now`.

        All that they had sent by then must have been read.
        """
        for connection in [c for c, at in self.quiet_at.items() if at <= now]:
            if self.stopping:
                return
            del self.quiet_at[connection]
            connection.end_token()
            self.serve(connection)


def accept_clients(
    listener: socket.socket, wake: socket.socket, queue, connections: dict[int, Connection]
) -> None:
    """Accept connections and put them into the queue, until `wake` has something to read."""
    listener.setblocking(False)
    with selectors.SelectSelector() as selector:  # it needs no descriptor of its own
        selector.register(listener, READ)
        selector.register(wake, READ)
        while all(key.fileobj is listener for key, _ in selector.select()):
            try:
                sock, address = listener.accept()
            except (BlockingIOError, ConnectionError):  # the client has gone already
                continue
            except OSError:  # no file descriptor is free until a client goes
                time.sleep(ACCEPT_PAUSE)
                continue
            if not address:  # on macOS: the client has gone already
                sock.close()
                continue
            with contextlib.suppress(OSError):  # the same; a worker will notice it
                enable_keepalive(sock)  # on macOS it would not inherit the listener's timers
            connection = Connection(sock, address[:2])
            cli.say(f"{connection.address} connected")
            log.info("%s connected", connection.address)
            connections[connection.fd] = connection
            queue.put(connection.fd)


def listen(host: str, port: int) -> socket.socket:
    """Return a listening socket; raise OSError if it cannot be bound to the address.

    Accepted connections inherit its options.
    """
    found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    found.sort(key=lambda info: info[0] != socket.AF_INET)  # for "localhost"
    family, _, _, _, address = found[0]
    listener = socket.socket(family, socket.SOCK_STREAM)
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, system.REUSE_ADDRESS)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
        listener.bind(address)
        listener.listen(BACKLOG)
    except OSError:
        listener.close()
        raise
    return listener


def enable_keepalive(sock: socket.socket) -> None:
    """Have the system end connections whose clients do not answer any more; see KEEPALIVE."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, True)
    for option, value in KEEPALIVE.items():
        if hasattr(socket, option):
            with contextlib.suppress(OSError):  # this system does not know it
                sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, option), value)


def start_threads(connections: dict[int, Connection], count: int) -> tuple:
    """Start `count` workers; return the queue to them, their slow lane, and the workers.

    Raise OSError if there are too few file descriptors.
    """
    queue = SelectableQueue()
    queue.cancel_join_thread()  # the process may end with connections in the queue
    slow_lane = SlowLane(queue)
    workers = [Worker(queue, connections, slow_lane) for _ in range(count)]
    for thread in (slow_lane, *workers):
        thread.start()
    return queue, slow_lane, workers


def end_threads(queue, slow_lane: SlowLane, workers: list[Worker]) -> None:
    """End the threads, whatever they are doing."""
    for worker in workers:
        worker.stopping = True
    for _ in workers:
        queue.put(None)  # wakes one worker
    slow_lane.stop()
    for thread in (slow_lane, *workers):
        thread.join()


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Tell TCP clients which numbers are prime.", "5555")
    parser.add_argument("port", type=cli.parse_port, help="to listen on; 0 picks a free one")
    parser.add_argument("--host", type=cli.parse_host, default="127.0.0.1", help=cli.HOST_HELP)
    parser.add_argument(
        "--workers",
        type=cli.number(1, MAX_WORKERS),
        default=WORKERS,
        help="worker threads (default: %(default)s)",
    )
    cli.add_verbose(parser, "each client that comes or goes, and each number")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    cli.start()
    args = parse_args(argv)
    cli.start_log(args.verbose)
    cli.end_on_signal()  # to find the address of a host may take long
    sys.setswitchinterval(SWITCH_INTERVAL)
    cli.allow_open_files()
    try:
        listener = listen(args.host, args.port)
    except (OSError, UnicodeError) as error:
        return cli.complain(cli.cannot_listen(args.host, args.port, error))
    connections: dict[int, Connection] = {}
    with listener:
        try:
            wake, waker = socket.socketpair()
            queue, slow_lane, workers = start_threads(connections, args.workers)
        except OSError as error:
            return cli.complain(
                f"cannot start: {error.strerror}; each worker needs a file descriptor, so give"
                " fewer --workers, or raise the limit on open files (ulimit -n)"
            )
        cli.on_signal(waker.close)  # then `wake` is readable, which ends accept_clients()
        cli.report_ready(f"Listening on {cli.join_address(args.host, listener.getsockname()[1])}")
        with wake:
            accept_clients(listener, wake, queue, connections)
    cli.say("Shutting down")
    end_threads(queue, slow_lane, workers)
    for connection in connections.values():
        connection.close()
    cli.say("Done")
    return 0


if __name__ == "__main__":
    sys.exit(main())
