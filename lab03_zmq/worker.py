"""What the workers prime.py and gcd.py share: the command line, the sockets, the loop.

ZeroMQ drops a message without a subscriber. So a worker sends no answer before the server has
subscribed to its answers, which an XPUB socket tells. While the server is away, ZeroMQ keeps the
answers.

A worker moves lines from ZeroMQ's queue to a backlog of its own before it answers them. Otherwise
they would fill that queue, and data that waits for 4 s ends a connection (see sockets.py).
"""

import argparse
import logging
import re
import time
from collections import deque
from collections.abc import Callable
from typing import NamedTuple, NoReturn

import cli
import sockets
import zmq

log = logging.getLogger(__name__)

INTEGER = re.compile(r"[+-]?[0-9]{1,1000}")  # longer ones would keep all other clients waiting
# s that a worker lets its server subscribe before it takes lines. Some servers subscribe only when
# they wait for the first answer, and a line that finds no worker is lost.
SUBSCRIPTION_TIMEOUT = 0.1
PATIENCE = 1.0  # s without a connection, after which the worker says what is wrong
RETRY_INTERVAL = 0.01  # s between two attempts to send an answer
IDLE_TIMEOUT = 0.05  # s without a line, after which a worker also follows its connections
MAX_BACKLOG = 1000  # lines; the answer to a further one is that the worker is busy
READABLE = int(zmq.POLLIN)  # arithmetic on the enum itself is slow


class Task(NamedTuple):
    """What a worker does.

    Args:
        keyword: the first word of the lines that it takes.
        answer: returns the answer to the words after it, or None if these are not as expected.
        usage: what is expected, for the answer to all other lines.
    """

    keyword: str
    answer: Callable[[list[str]], str | None]
    usage: str

    def takes(self, line: str) -> bool:
        """Tell whether the first word is the keyword: a subscription is only a prefix.

        A worker whose first port is client_outputs gets answers; it must not answer its own.
        """
        return line.split()[:1] == [self.keyword] and not line.endswith(self.usage)

    def reply_to(self, line: str) -> str:
        """Return what to answer to a line that this worker takes."""
        return self.answer(line.split()[1:]) or f"{line} : expected {self.usage}"


class Worker:
    """The two sockets of a worker, and the loop.

    Args:
        host, inputs, outputs: where the server is, and its ports for workers.
    """

    def __init__(self, task: Task, context: zmq.Context, host: str, inputs: int, outputs: int):
        self.task = task
        self.inputs = context.socket(zmq.SUB)
        self.inputs.rcvtimeo = int(IDLE_TIMEOUT * 1000)
        self.inputs_address = cli.join_address(host, inputs)
        self.outputs = context.socket(zmq.XPUB)
        self.outputs.setsockopt(zmq.XPUB_NODROP, True)  # says when the queue is full
        self.outputs_address = cli.join_address(host, outputs)
        self.connections: dict[zmq.Socket, sockets.Connection] = {}  # by monitor
        self.subscribed = False  # whether the server is subscribed to our answers
        self.backlog: deque[str] = deque()  # lines to be answered

    def connect(self) -> None:
        """Return when answers reach the server and lines reach this worker."""
        self.open(self.outputs, self.outputs_address, "worker_outputs")
        self.outputs.poll(SUBSCRIPTION_TIMEOUT * 1000)
        self.inputs.subscribe(self.task.keyword)
        self.open(self.inputs, self.inputs_address, "worker_inputs")

    def open(self, socket: zmq.Socket, address: str, name: str) -> None:
        """Connect a socket; return when that is done, and say after PATIENCE what is wrong."""
        connection = sockets.Connection(socket, address, name)
        self.connections[connection.monitor] = connection
        begun, told = time.monotonic(), ""
        while not connection.is_open:
            self.follow_connections(socket, PATIENCE * 1000)
            problem = connection.problem(f"waiting for a server at {address}")
            if problem != told and time.monotonic() - begun >= PATIENCE:
                cli.complain(problem)
                told = problem

    def follow_connections(self, socket: zmq.Socket, timeout: float | None = None) -> None:
        """Wait until a socket has a message, or a connection has changed, or for `timeout` ms."""
        poller = zmq.Poller()
        for each in (socket, *self.connections):
            poller.register(each, zmq.POLLIN)
        for ready, _ in poller.poll(timeout):
            if ready in self.connections:
                self.connections[ready].update()

    def next_message(self, socket: zmq.Socket) -> bytes:
        """Return the next message; it may take long, and the server be started again meanwhile."""
        while not has_message(socket):
            self.follow_connections(socket)
        return socket.recv()

    def next_line(self) -> bytes:
        """Return the next line. While lines keep coming, recv() alone is cheaper than a poller."""
        try:
            return self.inputs.recv()
        except zmq.Again:
            return self.next_message(self.inputs)

    def wait_for_server(self) -> None:
        """Return when the latest notice says that the server is subscribed to our answers."""
        while not self.subscribed or has_message(self.outputs):
            self.subscribed = self.next_message(self.outputs)[:1] == sockets.SUBSCRIBED

    def run(self) -> NoReturn:
        """Answer lines, one after the other.

        In a flood of lines half of the time is for answers: each is followed by as much time to
        take lines in.
        """
        answered = began = time.monotonic()
        while True:
            until = answered + (answered - began)
            while not self.backlog or (time.monotonic() <= until and has_message(self.inputs)):
                self.receive(self.next_line())
            began = time.monotonic()
            self.send(self.task.reply_to(self.backlog.popleft()))
            answered = time.monotonic()

    def receive(self, data: bytes) -> None:
        """Add a line to the backlog, or answer that the backlog is full."""
        # A line of any bytes comes back unchanged: decoded with "replace" it would grow.
        line = data.decode("utf-8", "surrogateescape").rstrip("\r\n")  # some clients send it along
        if not self.task.takes(line):
            return
        if len(self.backlog) < MAX_BACKLOG:
            self.backlog.append(line)
        else:
            self.send(f"{line} : {self.task.keyword} is busy, ask again later")

    def send(self, answer: str) -> None:
        data = answer.encode("utf-8", "surrogateescape")
        log.info("answer: %s", data)
        while True:
            self.wait_for_server()
            try:
                return self.outputs.send(data, zmq.NOBLOCK)
            except zmq.Again:  # the queue is full; the server may be away
                self.follow_connections(self.outputs, RETRY_INTERVAL * 1000)


def has_message(socket: zmq.Socket) -> bool:
    """Tell whether a socket has a message that is not received yet."""
    return bool(socket.get(zmq.EVENTS) & READABLE)


def parse_args(argv: list[str] | None, usage: str) -> argparse.Namespace:
    parser = cli.parser(f"Answer lines of the form: {usage}", "5557 5558")
    for name in ("worker_inputs", "worker_outputs"):
        parser.add_argument(name, type=cli.parse_port, help="port of the server")
    parser.add_argument("--host", type=cli.parse_host, default="127.0.0.1", help=sockets.HOST_HELP)
    cli.add_verbose(parser, "each line, and each time that the server comes or goes")
    return parser.parse_args(argv)


def main(task: Task, argv: list[str] | None) -> NoReturn:
    cli.start()
    args = parse_args(argv, task.usage)
    cli.start_log(args.verbose)
    cli.end_on_signal()
    context = sockets.open_context(args.host)
    worker = Worker(task, context, args.host, args.worker_inputs, args.worker_outputs)
    worker.connect()
    cli.report_ready(f"Ready for {task.usage}")
    worker.run()
