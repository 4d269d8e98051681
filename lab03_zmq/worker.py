"""What the workers prime.py and gcd.py share: the command line, the sockets, the loop.

ZeroMQ drops a message that has no subscriber. So a worker sends no answer before the server has
subscribed to its answers, which an XPUB socket reports. If the server goes away after that, ZeroMQ
keeps the answers until it is back.
"""

import argparse
import logging
import re
from collections.abc import Callable
from typing import NamedTuple, NoReturn

import cli
import sockets
import zmq

log = logging.getLogger(__name__)

INTEGER = re.compile(r"[+-]?[0-9]{1,1000}")  # longer ones would keep all other clients waiting
CONNECT_TIMEOUT = 1.0  # s without a connection, after which the worker says what is wrong


class Task(NamedTuple):
    """What a worker does."""

    keyword: str  # the first word of the lines that it takes
    answer: Callable[[list[str]], str | None]  # to the other words; None if they are malformed
    usage: str  # what it expects, for the answer to a malformed line

    def reply_to(self, line: str) -> str | None:
        """Return the answer to a line; None if the line is not for this worker."""
        words = line.split()
        if words[:1] != [self.keyword]:  # A subscription to "gcd" also brings "gcds".
            return None
        if line.endswith(self.usage):  # Our own answer, if our first port is client_outputs.
            return None
        return self.answer(words[1:]) or f"{line} : expected {self.usage}"


class Worker:
    """The two sockets of a worker, and the loop."""

    def __init__(self, task: Task, context: zmq.Context) -> None:
        self.task = task
        self.inputs = context.socket(zmq.SUB)
        self.inputs.subscribe(task.keyword)
        self.inputs.rcvtimeo = sockets.TICK
        self.outputs = context.socket(zmq.XPUB)
        self.outputs.rcvtimeo = sockets.TICK
        # The server has confirmed these lines, so no high-water mark may cost one, or its answer.
        self.inputs.rcvhwm = 0
        self.outputs.sndhwm = 0
        self.connections: list[sockets.Connection] = []
        self.has_subscriber = False

    def connect(self, socket: zmq.Socket, address: str, name: str) -> None:
        """Connect a socket to the server's socket `name`; return when that has succeeded."""
        connection = sockets.Connection(socket, address, name, log_change)
        self.connections.append(connection)
        reported = ""
        while not connection.wait(CONNECT_TIMEOUT):
            problem = connection.problem(f"waiting for a server at {address}")
            if problem != reported:
                cli.complain(problem)
                reported = problem

    def run(self) -> NoReturn:
        """Answer lines, one after the other."""
        while True:
            # With surrogateescape, bytes that are no UTF-8 come back as they are, and do not grow.
            line = self.receive(self.inputs).decode("utf-8", "surrogateescape")
            if answer := self.task.reply_to(line.rstrip("\r\n")):
                log.info("answer: %s", answer)
                self.send(answer.encode("utf-8", "surrogateescape"))

    def send(self, answer: bytes) -> None:
        """Send an answer, as soon as the latest notice says that the server has subscribed."""
        while not self.has_subscriber or has_message(self.outputs):
            self.has_subscriber = self.receive(self.outputs).startswith(sockets.SUBSCRIBED)
        self.outputs.send(answer)

    def receive(self, socket: zmq.Socket) -> bytes:
        """Return the next message of a socket. While none comes, follow the connections."""
        while True:
            try:
                return socket.recv()
            except zmq.Again:
                for connection in self.connections:
                    connection.wait()


def has_message(socket: zmq.Socket) -> bool:
    """Tell whether a socket has a message, as poll(0) does more slowly."""
    return bool(int(socket.get(zmq.EVENTS)) & int(zmq.POLLIN))


def log_change(connection: sockets.Connection) -> None:
    log.info("%s: the server %s", connection.name, "is there" if connection.is_open else "has gone")


def parse_args(argv: list[str] | None, usage: str) -> argparse.Namespace:
    parser = cli.parser(f"Answer lines of the form: {usage}", "5557 5558")
    for name in ("worker_inputs", "worker_outputs"):
        parser.add_argument(name, type=cli.parse_port, help="port of the server")
    parser.add_argument("--host", type=cli.parse_host, default="127.0.0.1", help=sockets.HOST_HELP)
    cli.add_verbose(parser, "each line, and each time that the server comes or goes")
    return parser.parse_args(argv)


def serve(task: Task, argv: list[str] | None) -> NoReturn:
    args = parse_args(argv, task.usage)
    cli.start_log(args.verbose)
    worker = Worker(task, sockets.open_context(args.host))
    inputs_address = cli.join_address(args.host, args.worker_inputs)
    outputs_address = cli.join_address(args.host, args.worker_outputs)
    worker.connect(worker.outputs, outputs_address, "worker_outputs")  # the way back comes first
    worker.connect(worker.inputs, inputs_address, "worker_inputs")
    cli.show(f"Ready for {task.usage}")
    worker.run()


def main(task: Task, argv: list[str] | None = None) -> NoReturn:
    """Run the script as a worker for this task, until it is stopped."""
    cli.run(lambda: serve(task, argv))
