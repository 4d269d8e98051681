"""Route lines from clients to workers and answers back: python3 server.py 5555 5556 5557 5558

    client REQ --> ROUTER client_inputs            worker_inputs  XPUB ---> SUB  worker
    client SUB <--- PUB  client_outputs            worker_outputs  SUB <--- XPUB worker

The server knows no command. A worker subscribes to its keyword, and ZeroMQ passes it the lines that
begin so. XPUB reports the subscriptions; so the confirmation, which a client gets before the
answer, can say that no worker takes its line.

ROUTER works as REP does, but the server itself keeps the envelope of each line, which is the way
back to its client. So a line can wait for its worker while later lines are confirmed.
"""

import argparse
import errno
import logging
import time
from collections import deque
from socket import gethostbyname
from typing import NamedTuple, NoReturn

import cli
import sockets
import zmq

log = logging.getLogger(__name__)

NAMES = ("client_inputs", "client_outputs", "worker_inputs", "worker_outputs")
MAX_LINE = 1 << 16  # bytes
MAX_FRAME = 2 * MAX_LINE  # an answer may repeat its line; a larger frame ends the connection
MAX_QUEUED = 1000  # lines that a worker has not read; further ones are refused
START_TIMEOUT = 2.0  # s after the start, in which lines wait for workers that still connect
WORKER_TIMEOUT = 0.2  # s for later lines: the subscription of a new worker may be on its way


class Request(NamedTuple):
    envelope: list[bytes]
    line: bytes
    deadline: float  # until which it may wait for a worker


class Broker:
    """The four sockets, and what goes between them."""

    def __init__(self, context: zmq.Context) -> None:
        self.client_inputs = context.socket(zmq.ROUTER)
        self.client_outputs = context.socket(zmq.PUB)
        self.worker_inputs = context.socket(zmq.XPUB)
        self.worker_inputs.sndhwm = MAX_QUEUED
        self.worker_inputs.setsockopt(zmq.XPUB_NODROP, True)  # At a full queue, send() fails.
        self.worker_outputs = context.socket(zmq.SUB)
        self.worker_outputs.subscribe(b"")
        self.topics: set[str] = set()  # to which workers are subscribed: their keywords
        self.waiting: deque[Request] = deque()  # for a worker, in the order of their deadlines
        self.start_deadline = time.monotonic() + START_TIMEOUT

    def run(self) -> NoReturn:
        """Pass lines and answers on, for ever."""
        poller = zmq.Poller()
        for socket in (self.worker_inputs, self.worker_outputs, self.client_inputs):
            poller.register(socket, zmq.POLLIN)
        while True:
            for socket, _ in poller.poll(sockets.TICK):
                if socket is self.worker_inputs:
                    self.note_subscription(socket.recv())
                elif socket is self.worker_outputs:
                    self.publish(socket.recv())
                else:
                    self.receive(receive_frames(socket))
            while self.waiting and self.waiting[0].deadline <= time.monotonic():
                self.route(self.waiting.popleft())

    def note_subscription(self, notice: bytes) -> None:
        """Add a topic when its first worker subscribes; remove it when its last worker has left."""
        topic = sockets.decode(notice[1:])
        if notice.startswith(sockets.SUBSCRIBED):
            log.info("a worker has subscribed, and takes %s requests from now on", topic)
            self.topics.add(topic)
            for _ in range(len(self.waiting)):
                self.route(self.waiting.popleft())
        elif notice.startswith(sockets.UNSUBSCRIBED):
            log.info("no worker takes %s any more", topic)
            self.topics.discard(topic)

    def publish(self, answer: bytes) -> None:
        """Pass an answer on to all clients, also to those that have just subscribed."""
        log.info("answer: %s", sockets.decode(answer))
        # Reading EVENTS makes ZeroMQ take in new subscriptions; send() alone may put that off.
        self.client_outputs.get(zmq.EVENTS)
        self.client_outputs.send(answer)

    def receive(self, frames: list[bytes]) -> None:
        """Take in a client's message: an envelope that ends with an empty frame, and the line."""
        if b"" not in frames:
            log.info(
                "ignoring a message without an empty frame on client_inputs (a client must send"
                " that frame first, as a REQ socket does): %s",
                sockets.decode(frames[-1]),
            )
            return
        body = frames.index(b"") + 1
        deadline = max(self.start_deadline, time.monotonic() + WORKER_TIMEOUT)
        self.route(Request(frames[:body], b" ".join(frames[body:]), deadline))

    def route(self, request: Request) -> None:
        """Pass a line to the workers and confirm it to its client, or let it wait for a worker."""
        text = sockets.decode(request.line)
        has_worker = any(begins_with(text, topic) for topic in self.topics)
        if not has_worker and time.monotonic() < request.deadline:
            self.waiting.append(request)
            return
        confirmation = self.forward(request.line, has_worker)
        log.info("line: %s: %s", text, confirmation)
        for frame in request.envelope:  # send_multipart() is slower
            self.client_inputs.send(frame, zmq.SNDMORE)
        self.client_inputs.send(confirmation.encode())

    def forward(self, line: bytes, has_worker: bool) -> str:
        """Publish a line, as the task asks even if no worker takes it; return its confirmation."""
        if len(line) > MAX_LINE:
            return f"no worker takes a line of more than {MAX_LINE} bytes"
        try:
            self.worker_inputs.send(line, zmq.NOBLOCK)
        except zmq.Again:
            return "busy: the workers do not keep up, ask again later"
        if has_worker:
            return "accepted"
        keywords = ", ".join(sorted(self.topics)) or "none"
        return f"no worker takes such a line; now taken: {cli.shortened(keywords)}"


def receive_frames(socket: zmq.Socket) -> list[bytes]:
    """Return the frames of a message, as recv_multipart() does more slowly."""
    frames = [socket.recv(copy=False)]
    while frames[-1].more:
        frames.append(socket.recv(copy=False))
    return [frame.bytes for frame in frames]


def begins_with(line: str, topic: str) -> bool:
    """Tell whether a line begins with a topic in whole words: "gcds 4" does not with "gcd"."""
    words = topic.split()
    return line.startswith(topic) and line.split()[: len(words)] == words


def bind(socket: zmq.Socket, host: str, port: int) -> str:
    """Bind a socket, and return its "host:port"."""
    address = host if ":" in host else gethostbyname(host)  # ZeroMQ binds to no host name.
    socket.maxmsgsize = MAX_FRAME
    try:
        socket.bind(f"tcp://{cli.join_address(address, port)}")
    except zmq.ZMQError as error:
        if error.errno == zmq.EADDRINUSE:
            error.errno = errno.EADDRINUSE  # On Windows the two differ.
        raise
    return socket.getsockopt_string(zmq.LAST_ENDPOINT).removeprefix("tcp://")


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
    args = parse_args(argv)
    cli.start_log(args.verbose)
    cli.allow_open_files()
    broker = Broker(sockets.open_context(args.host))
    listening = []
    for name in NAMES:
        port = getattr(args, name)
        try:
            address = bind(getattr(broker, name), args.host, port)
        except (zmq.ZMQError, OSError, UnicodeError) as error:
            return cli.complain(cli.cannot_listen(args.host, port, error))
        listening.append(f"{name} {address}")
    cli.show(f"Listening on {', '.join(listening)}")
    broker.run()


if __name__ == "__main__":
    cli.run(main)
