"""Send lines to the workers behind a lab 3 server: python3 client.py 5555 5556

The ports are the server's client_inputs and client_outputs. A line goes to client_inputs, which
confirms it; the answer comes on client_outputs, as do the answers to all other clients.
"""

import argparse
import contextlib
import os
import re
import sys
import threading
from collections.abc import Callable, Iterable

import cli
import sockets
import zmq
from cli import shell
from prompt import Prompt

CONNECT_TIMEOUT = 3.0  # s, at the start
_SLOW_SERVER_TIMEOUT = 10.0  # s more, if the server has accepted the connection
RECONNECT_TIMEOUT = 0.5  # s, for each line while the server is away
CONFIRM_TIMEOUT = 3.0  # s: in its first 2 s a server lets lines wait for their workers
ANSWER_TIMEOUT = 2.0  # s
SHOWN_AT_ONCE = 100  # answers
MAX_LINE = 60_000  # bytes; the server takes 64 KB
REFUSALS = ("no worker takes", "busy")  # how the server's confirmation of a refused line begins
ANSWERS = {  # how they begin, by keyword; the groups are the arguments
    "isprime": re.compile(r"(\S+) is "),
    "gcd": re.compile(r"gcd for (\S+) (\S+) is "),
}
USUAL_ANSWER = re.compile(r"\S+ is (?:not )?prime|gcd for ")  # of these two workers


class Answers(threading.Thread):
    """Receives and prints all answers, to this client and to others.

    Args:
        address: the server's client_outputs.
        show: prints one answer.
    """

    def __init__(self, context: zmq.Context, address: str, show: Callable[[str], None]):
        super().__init__(daemon=True)
        self.show = show
        self.socket = context.socket(zmq.SUB)
        self.socket.subscribe(b"")
        self.connection = sockets.Connection(self.socket, address, "client_outputs")
        self.connected = threading.Event()
        self.requests_are_stale = False  # the socket for lines has to be opened anew
        self.is_subscribed = False  # an answer has come over this connection
        self.printing = False  # which takes long if our output is held up, as by Ctrl-S
        self.lock = threading.Lock()  # for what follows
        self.line = ""  # the one whose answer is awaited
        self.answered = threading.Event()
        self.refused = False  # the answer says what is wrong with the line
        self.maybe_answered = False  # an answer has come that may be the awaited one
        self._sent_twice = ""  # a line, until its first answer comes
        self._answered_once = ""  # that line, until its second answer comes

    def run(self) -> None:
        monitor = self.connection.monitor
        poller = zmq.Poller()
        poller.register(self.socket, zmq.POLLIN)
        poller.register(monitor, zmq.POLLIN)
        with self.socket, monitor:
            try:
                while True:
                    ready = dict(poller.poll())
                    if monitor in ready:
                        self.note_connection()
                    if self.socket in ready:
                        self.receive(*self.take_waiting())
            except OSError as error:  # of our output
                os._exit(cli.report_unwritten(error))
            except zmq.ZMQError as error:  # disconnect() raises no ContextTerminated
                if error.errno != zmq.ETERM:
                    raise

    def note_connection(self) -> None:
        """Tell the main thread whether the connection is open."""
        self.connection.update()
        if self.connection.is_open:
            self.requests_are_stale = True
            self.is_subscribed = False
            self.connected.set()
        else:
            self.connected.clear()

    def take_waiting(self) -> list[str]:
        """Return what has come, at least one answer.

        To show many answers above a prompt takes no longer than to show one.
        """
        answers = [self.socket.recv()]
        with contextlib.suppress(zmq.Again):
            while len(answers) < SHOWN_AT_ONCE:
                answers.append(self.socket.recv(zmq.NOBLOCK))
        return [answer.decode("utf-8", "replace") for answer in answers]

    def receive(self, *answers: str) -> None:
        """Print answers, and tell the main thread if one of them is the awaited one."""
        self.is_subscribed = self.printing = True
        answers = tuple(answer for answer in answers if not self._is_duplicate(answer))
        if answers:
            self.show("\n".join(map(self._as_shown, answers)))
        self.printing = False
        with self.lock:  # else expect() could come between, and these answers count for its line
            for answer in answers:
                if self.line and is_answer(answer, self.line):
                    self.refused = is_refusal(answer, self.line)
                    self.answered.set()
                elif self.line and is_of_unknown_worker(answer, self.line):
                    self.maybe_answered = True

    def _as_shown(self, answer: str) -> str:
        """Return an answer for the screen. A refusal repeats our line, which may be very long."""
        text = cli.printable(answer)
        return cli.shortened(text) if self.line and is_refusal(answer, self.line) else text

    def _is_duplicate(self, answer: str) -> bool:
        """Tell whether this is the second answer to a line that was sent twice."""
        with self.lock:
            if self._sent_twice and is_answer(answer, self._sent_twice):
                self._answered_once = self._sent_twice
                self._sent_twice = ""
            elif self._answered_once and is_answer(answer, self._answered_once):
                self._answered_once = ""
                return True
            return False

    def expect_duplicate(self) -> None:
        """Note that the awaited line is sent again, so that its answer is printed only once."""
        with self.lock:
            self._sent_twice = self.line

    def expect(self, line: str) -> None:
        """From here on look for the answer to this line."""
        with self.lock:  # a late answer to the line before must not count
            self.line = line
            # The duplicate may never come, so a line that the user repeats gets every answer.
            if same(line.split(), self._answered_once.split()):
                self._answered_once = ""
            self.answered.clear()
            self.maybe_answered = False


def is_answer(answer: str, line: str) -> bool:
    """Tell whether an answer is to this line, and not to a line of another client."""
    keyword, *arguments = line.split()
    if is_refusal(answer, line):
        return True
    if form := ANSWERS.get(keyword):
        found = form.match(answer)
        return found is not None and same(found.groups(), arguments)
    words = iter(answer.split())  # they contain the arguments, in their order
    return is_of_unknown_worker(answer, line) and all(argument in words for argument in arguments)


def is_of_unknown_worker(answer: str, line: str) -> bool:
    """Tell whether neither an answer nor a line is of a worker that this client knows."""
    known = {line.split()[0], *answer.split()[:1]} & ANSWERS.keys()
    return not known and not USUAL_ANSWER.match(answer)


def same(words: Iterable[str], others: Iterable[str]) -> bool:
    """Tell whether words are the same, or the same integers: a worker may answer 7 to 007."""
    return [*map(integer_of, words)] == [*map(integer_of, others)]


def integer_of(word: str) -> int | str:
    """Return the integer that a word stands for, or the word."""
    with contextlib.suppress(ValueError):
        return int(word)
    return word


def is_refusal(answer: str, line: str) -> bool:
    """Tell whether an answer repeats the line and says after a colon what is wrong with it."""
    return answer.startswith(line) and answer[len(line) :].lstrip().startswith(":")


class Client(Prompt):
    """The prompt: each line goes to the server, except `help` and `exit`."""

    commands = {
        "isprime N": "isprime 15492781",
        "gcd A B": "gcd 1071 462",
        "anything else that a worker takes": "lcm 4 6",
    }

    def __init__(self, context: zmq.Context, host: str, inputs: int, outputs: int, terminal: bool):
        super().__init__(terminal)
        self.context = context
        self.server = cli.join_address(host, inputs)
        self.answers = Answers(context, cli.join_address(host, outputs), self.show)
        self.requests = context.socket(zmq.REQ)

    def names(self) -> list[str]:
        return ["isprime", "gcd", "help", "exit"]

    def run(self, lines: list[str] | None = None) -> int:
        self.answers.start()
        if not (self.answers.connected.wait(CONNECT_TIMEOUT) or self._wait_if_slow()):
            self.show(self.unreachable())
        return super().run(lines)

    def _wait_if_slow(self) -> bool:
        """Wait for a server that has accepted the connection; tell whether it has answered."""
        connection = self.answers.connection
        if not connection.is_accepted or connection.wrong_type:
            return False
        waiting = f"waiting up to {_SLOW_SERVER_TIMEOUT:g} s"
        cli.complain(f"{connection.address} is slow to answer; {waiting}")
        return self.answers.connected.wait(_SLOW_SERVER_TIMEOUT)

    def unreachable(self) -> str:
        """Return why no answer can come."""
        connection = self.answers.connection
        return connection.problem(f"The server {connection.address} is not reachable")

    def reopen_requests(self) -> None:
        """Replace the socket for lines.

        Its connection has to be younger than the one for answers: then the subscription reaches the
        server before any line does, and no answer comes too early.
        """
        self.answers.requests_are_stale = False
        self.requests.close()
        self.requests = self.context.socket(zmq.REQ)
        self.requests.connect(sockets.endpoint(self.requests, self.server))

    def close(self) -> None:
        self.requests.close()
        if self.answers.connected.is_set():  # else libzmq may be asking for the server's name
            self.context.term()  # when the last answer is printed

    def default(self, line: str) -> None:
        if reason := self.ask(line):
            self.fail(reason)
        elif self.answers.refused:
            self.failed = True  # the answer has said why

    def ask(self, line: str) -> str | None:
        """Send a line; return when its answer is printed, or else why there is none."""
        if len(line.encode()) > MAX_LINE:
            return f"The line is longer than {MAX_LINE} bytes"
        if not self.answers.connected.wait(RECONNECT_TIMEOUT):
            return self.unreachable()
        if self.answers.requests_are_stale:
            self.reopen_requests()
        answers = self.answers
        answers.expect(line)
        if reason := self.send(line):
            return reason
        answers.answered.wait(ANSWER_TIMEOUT / 2)
        may_have_missed = not answers.is_subscribed
        if self._await_answer():
            return None
        if may_have_missed:
            # A lost packet can delay the subscription beyond the answer. That looks the same as a
            # slow worker, which would then work twice: so this comes last.
            answers.expect_duplicate()
            if reason := self.send(line):
                return reason
            if self._await_answer():
                return None
        return f"No answer within {ANSWER_TIMEOUT:g} s to: {cli.printable(line)}"

    def _await_answer(self) -> bool:
        """Wait for half of ANSWER_TIMEOUT, and while answers are printed; tell if ours has come."""
        answers = self.answers
        while not (answers.answered.wait(ANSWER_TIMEOUT / 2) or answers.maybe_answered):
            if not answers.printing:
                return False
        return True

    def send(self, line: str) -> str | None:
        """Send a line; return when the server has accepted it, or else why it has not."""
        self.requests.send_string(line)
        if not self.requests.poll(CONFIRM_TIMEOUT * 1000):
            self.requests.close()  # and drop the line, so that it does not arrive later
            self.answers.requests_are_stale = True
            return f"The server {self.server} does not confirm: {cli.printable(line)}"
        confirmation = b" ".join(self.requests.recv_multipart()).decode("utf-8", "replace")
        if confirmation.startswith(REFUSALS):
            return cli.printable(f"{line}: {confirmation}")
        return None


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser(
        "Send lines to the workers behind a server and print their answers.", "5555 5556"
    )
    for name in ("client_inputs", "client_outputs"):
        parser.add_argument(name, type=cli.parse_port, help="port of the server")
    parser.add_argument("--host", type=cli.parse_host, default="127.0.0.1", help=sockets.HOST_HELP)
    shell.add_commands(parser)
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    cli.start()
    args = parse_args(argv)
    with shell.console() as terminal:
        context = sockets.open_context(args.host)
        client = Client(context, args.host, args.client_inputs, args.client_outputs, terminal)
        with contextlib.closing(client):
            return client.run(args.commands)


if __name__ == "__main__":
    sys.exit(main())
