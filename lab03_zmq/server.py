"""Route lines from clients to workers and answers back: python3 server.py 5555 5556 5557 5558

    client REQ --> ROUTER client_inputs            worker_inputs  XPUB ---> SUB  worker
    client SUB <--- PUB  client_outputs            worker_outputs  SUB <--- XPUB worker

The server knows no command. A worker subscribes to its keyword, and ZeroMQ passes it the lines that
begin so. XPUB reports the subscriptions; so the confirmation, which a client gets before the
answer, can say that no worker takes its line.

ROUTER works as REP does, but the server itself keeps the envelope of each line, which is the way
back to its client. So it can confirm a line after later ones. REP would also lose the next
confirmation after a malformed message from a client that has left.
"""

import argparse
import errno
import logging
import sys
import time
from collections import deque
from typing import NoReturn

import cli
import descriptors
import sockets
import zmq

log = logging.getLogger(__name__)

# libzmq closes a connection that brings a larger frame, and the worker or client connects again.
# Workers and clients set no such limits: the side that rejects a message does not connect again.
# The number of frames in a message has no limit; they stay in memory until the last has come.
MAX_LINE = 1 << 16  # bytes, of a line and of a subscription
MAX_ANSWER = 1 << 17  # bytes; a worker may repeat the line in its answer
START_TIMEOUT = 2.0  # s after the start, in which lines wait for workers that still connect
WORKER_TIMEOUT = 0.2  # s for later lines: the subscription of a new worker may be on its way
MAX_WAITING = 1000  # lines
UNREAD = 100_000  # messages of one peer
SLOW_CLIENT_TIMEOUT = 1.0  # s, for which answers wait for a client whose queue is full
BUSY = b"busy: the workers do not keep up, ask again later"
TOO_LONG = b"no worker takes a line of more than %d bytes" % MAX_LINE
MAX_TOPICS_NAMED = 20  # in a refusal
MAX_TOPIC_SHOWN = 50  # bytes of each
NAMES = ("client_inputs", "client_outputs", "worker_inputs", "worker_outputs")


class Broker:
    """The four sockets and what goes between them.

    Args:
        host, ports: where to bind, the ports in the order of NAMES; raises OSError if that fails.
    """

    def __init__(self, context: zmq.Context, host: str, ports: list[int]):
        self.client_inputs = context.socket(zmq.ROUTER)
        self.client_outputs = context.socket(zmq.PUB)
        self.client_outputs.setsockopt(zmq.XPUB_NODROP, True)  # a send waits while a queue is full
        self.client_outputs.sndtimeo = int(SLOW_CLIENT_TIMEOUT * 1000)
        self.worker_inputs = context.socket(zmq.XPUB)
        self.worker_inputs.setsockopt(zmq.XPUB_NODROP, True)  # says when a worker's queue is full
        self.worker_outputs = context.socket(zmq.SUB)
        self.worker_outputs.subscribe(b"")
        for socket in (self.client_inputs, self.client_outputs, self.worker_inputs):
            socket.maxmsgsize = MAX_LINE
        self.worker_outputs.maxmsgsize = MAX_ANSWER
        bound = [getattr(self, name) for name in NAMES]
        for socket in bound:
            # If a queue is full when its connection breaks, libzmq ends this process at a heartbeat
            # of the peer: the issue in sockets.py. So a queue may be long; a line has few bytes.
            socket.rcvhwm = UNREAD
        # A client may read late. But ROUTER drops a confirmation when a queue is full, and
        # ACK_TIMEOUT also ends the connection to a client that does not read.
        self.client_inputs.sndhwm = UNREAD
        self.client_inputs.setsockopt(zmq.TCP_MAXRT, 0)
        self.addresses = [bind(*each, host) for each in zip(bound, ports, strict=True)]
        descriptors.keep_spare(bound)
        self.topics: set[bytes] = set()  # to which workers are subscribed: their keywords
        # Lines without a worker yet, in the order of their deadlines: (deadline, envelope, line)
        self.waiting: deque[tuple[float, list[bytes], bytes]] = deque()
        self.start_deadline = time.monotonic() + START_TIMEOUT

    def run(self) -> NoReturn:
        """Pass lines and answers on, for ever."""
        poller = zmq.Poller()
        for socket in (self.worker_inputs, self.worker_outputs, self.client_inputs):
            poller.register(socket, zmq.POLLIN)
        while True:
            for socket, _ in poller.poll(self.timeout()):
                if socket is self.worker_inputs:
                    self.note_subscription(socket.recv())
                elif socket is self.worker_outputs:
                    self.publish(socket.recv())
                else:
                    self.receive(receive_frames(socket))
            while self.waiting and self.timeout() == 0:
                self.route(*self.waiting.popleft())

    def timeout(self) -> float | None:
        """Return the milliseconds until a waiting line is refused; None if no line waits."""
        if not self.waiting:
            return None
        return max(0.0, self.waiting[0][0] - time.monotonic()) * 1000

    # --- answers ---

    def publish(self, answer: bytes) -> None:
        """Pass an answer on to all clients, also to those that have just connected.

        Wait up to SLOW_CLIENT_TIMEOUT for a client whose queue is full. After that this client
        misses answers until there is room in its queue again.
        """
        log.info("answer: %s", answer)
        # Reading EVENTS makes libzmq take in new subscriptions; send() alone may put that off.
        self.client_outputs.get(zmq.EVENTS)
        try:
            self.client_outputs.send(answer)
        except zmq.Again:
            self.client_outputs.setsockopt(zmq.XPUB_NODROP, False)
            self.client_outputs.send(answer)
            self.client_outputs.setsockopt(zmq.XPUB_NODROP, True)

    # --- lines ---

    def note_subscription(self, notice: bytes) -> None:
        """Add a topic when its first worker subscribes; remove it when its last worker has left.

        A notice names no sender. So a peer that cancels a subscription that it never had removes
        the topic as well; libzmq itself never does that.
        """
        if notice[:1] == sockets.SUBSCRIBED:
            self.topics.add(notice[1:])
            log.info("a worker has subscribed, and takes %s requests from now on", notice[1:])
            waiting, self.waiting = self.waiting, deque()
            for line in waiting:
                self.route(*line)
        elif notice[:1] == sockets.UNSUBSCRIBED:
            self.topics.discard(notice[1:])
            log.info("no worker takes %s any more", notice[1:])
        else:
            log.info(
                "ignoring a message on worker_inputs that is not a subscription (a worker must"
                " connect there with a SUB socket): %s",
                notice,
            )

    def receive(self, frames: list[bytes]) -> None:
        """Take the line from a client's message: an envelope, an empty frame, the line."""
        if b"" not in frames:
            log.info(
                "ignoring a message without an empty frame on client_inputs (a client must send"
                " that frame first, as a REQ socket does): %s",
                b" ".join(frames),
            )
            return
        body = frames.index(b"") + 1
        envelope, line = frames[:body], b" ".join(frames[body:])
        if len(line) <= MAX_LINE:
            deadline = max(self.start_deadline, time.monotonic() + WORKER_TIMEOUT)
            self.route(deadline, envelope, line)
        else:  # libzmq has checked each frame alone; the answer could be longer than MAX_ANSWER
            self.confirm(envelope, TOO_LONG)

    def route(self, deadline: float, envelope: list[bytes], line: bytes) -> None:
        """Pass a line to the workers and confirm it to its client, or let it wait for a worker."""
        taken = self.has_worker(line)
        if not taken and time.monotonic() < deadline and len(self.waiting) < MAX_WAITING:
            self.waiting.append((deadline, envelope, line))
            return
        try:  # a refused line too: a worker may be subscribed to a part of its first word
            self.worker_inputs.send(line, zmq.NOBLOCK)
        except zmq.Again:
            confirmation = BUSY
        else:
            confirmation = b"accepted" if taken else self.refusal()
        log.info("line: %s: %s", line, confirmation)
        self.confirm(envelope, confirmation)

    def confirm(self, envelope: list[bytes], confirmation: bytes) -> None:
        for frame in envelope:
            self.client_inputs.send(frame, zmq.SNDMORE)
        self.client_inputs.send(confirmation)

    def has_worker(self, line: bytes) -> bool:
        """Tell whether a worker takes the line."""
        keyword = line.partition(b" ")[0]  # found at once, however many topics there are
        return keyword in self.topics or any(begins_with(line, topic) for topic in self.topics)

    def refusal(self) -> bytes:
        """Return the refusal of a line, which names the topics; if there are many, the shortest."""
        named = sorted(self.topics, key=len)[:MAX_TOPICS_NAMED]
        text = b", ".join(sorted(topic[:MAX_TOPIC_SHOWN] for topic in named)) or b"none"
        others = len(self.topics) - len(named)
        more = f" and {others} more" if others else ""
        taken = text.decode("utf-8", "replace") + more
        return f"no worker takes such a line; now taken: {taken}".encode()


def receive_frames(socket: zmq.Socket) -> list[bytes]:
    """Return the frames of a message; recv_multipart() would ask the socket after each one."""
    frames = [socket.recv(copy=False)]
    while frames[-1].more:
        frames.append(socket.recv(copy=False))
    return [frame.bytes for frame in frames]


def begins_with(line: bytes, topic: bytes) -> bool:
    """Tell whether a line begins with a topic that does not end within a word of the line."""
    next_character = line[len(topic) : len(topic) + 4].decode("utf-8", "replace")[:1]
    within_word = topic[-1:].isalnum() and next_character.strip()
    return line.startswith(topic) and not within_word


def bind(socket: zmq.Socket, port: int, host: str) -> str:
    """Bind a socket and return its "host:port"; raise OSError with the cause if that fails."""
    try:
        socket.bind(f"tcp://{cli.join_address(host, port)}")
    except zmq.ZMQError as error:
        if error.errno == zmq.EADDRINUSE:
            error.errno = errno.EADDRINUSE  # on Windows the two differ
        raise OSError(cli.cannot_listen(host, port, error)) from error
    return socket.last_endpoint.decode().removeprefix("tcp://")


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser(
        "Route lines from clients to workers and answers back.", "5555 5556 5557 5558"
    )
    for name in NAMES:
        parser.add_argument(name, type=cli.parse_port, help="port to listen on; 0 picks a free one")
    parser.add_argument("--host", type=cli.parse_host, default="127.0.0.1", help=cli.HOST_HELP)
    cli.add_verbose(parser, "each line, answer, and kind of worker that comes or goes")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    cli.start()
    args = parse_args(argv)
    cli.start_log(args.verbose)
    cli.end_on_signal()
    cli.allow_open_files(descriptors.MAX_OPEN)
    ports = [getattr(args, name) for name in NAMES]
    try:
        address = sockets.find_address(args.host)
    except (OSError, UnicodeError) as error:
        return cli.complain(cli.cannot_listen(args.host, ports[0], error))
    context = sockets.open_context(address)
    try:
        broker = Broker(context, address, ports)
    except OSError as error:
        context.destroy()
        return cli.complain(str(error))
    named = map("{} {}".format, NAMES, broker.addresses)
    cli.report_ready("Listening on " + ", ".join(named))
    broker.run()


if __name__ == "__main__":
    sys.exit(main())
