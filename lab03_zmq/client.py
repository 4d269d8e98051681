"""Send lines to the workers behind a lab 3 server: python3 client.py 5555 5556

The ports are the server's client_inputs and client_outputs. A line goes to client_inputs, which
confirms it; the answer comes on client_outputs, as do the answers to all other clients.

The main thread prints the answers that come during a command, and a second thread prints those that
come between commands. They take turns by a lock, since a ZeroMQ socket is not thread-safe.
"""

import argparse
import threading
import time
from typing import NoReturn

import cli
import sockets
import zmq
from cli import shell

CONNECT_TIMEOUT = 3.0  # s, at the start
SLOW_SERVER_TIMEOUT = 10.0  # s more, if the server has accepted the connection
RECONNECT_TIMEOUT = 0.5  # s, for each line while the server is away
CONFIRM_TIMEOUT = 3.0  # s: in its first 2 s a server lets lines wait for their workers
ANSWER_TIMEOUT = 2.0  # s
LISTEN_INTERVAL = 0.05  # s between two looks for answers to other clients
MAX_LINE = 60_000  # bytes; the server takes 64 KB
REFUSALS = ("no worker takes", "busy")  # how the server's confirmation of a refused line begins
BEGINNINGS = {"isprime": "{} is ", "gcd": "gcd for {} is "}  # of the answers, by keyword
VERDICTS = (" is prime", " is not prime")
CLEAR_ROW = "\r\x1b[K"  # an ANSI escape sequence


class Client(shell.Shell):
    """The prompt: each line goes to the server, except `help` and `exit`."""

    commands = {
        "isprime N": "isprime 15492781",
        "gcd A B": "gcd 1071 462",
        "anything else that a worker takes": "lcm 4 6",
    }

    def __init__(self, context: zmq.Context, inputs: str, outputs: str) -> None:
        super().__init__()
        self.context = context
        self.inputs_address = inputs
        self.lock = threading.Lock()
        self.requests: zmq.Socket | None = None
        self.answers = context.socket(zmq.SUB)
        self.answers.subscribe(b"")
        self.connection = sockets.Connection(
            self.answers, outputs, "client_outputs", lambda connection: self.close_requests()
        )

    def connect(self) -> None:
        """Wait for the server, and say so if it does not come."""
        self.connection.wait(CONNECT_TIMEOUT)
        if self.connection.last_event == zmq.EVENT_CONNECTED:  # but the handshake is not done
            waiting = f"waiting up to {SLOW_SERVER_TIMEOUT:g} s"
            cli.complain(f"{self.connection.address} is slow to answer; {waiting}")
            self.connection.wait(SLOW_SERVER_TIMEOUT)
        if not self.connection.is_open:
            self.show(self.unreachable())

    def unreachable(self) -> str:
        return self.connection.problem(f"The server {self.connection.address} is not reachable")

    # --- A command ---

    def default(self, line: str) -> None:
        with self.lock:
            if len(line.encode()) > MAX_LINE:
                self.fail(f"The line is longer than {MAX_LINE} bytes")
            elif not self.connection.wait(RECONNECT_TIMEOUT):
                self.fail(self.unreachable())
            else:
                self.show_answers()  # These are older than the line, so none is its answer.
                self.ask(line)

    def ask(self, line: str) -> None:
        """Send a line; return when its answer is printed, or why there is none."""
        confirmation = self.send(line)
        if confirmation is None:
            self.fail(f"The server {self.inputs_address} does not confirm: {cli.printable(line)}")
        elif confirmation.startswith(REFUSALS):
            self.fail(cli.printable(f"{line}: {confirmation}"))
        else:
            self.await_answer(line)

    def send(self, line: str) -> str | None:
        """Send a line and return its confirmation; None if that does not come."""
        if self.requests is None:
            # This connection is younger than the one for answers. So our subscription reaches the
            # server before any line does, and no answer comes too early.
            self.requests = self.context.socket(zmq.REQ)
            self.requests.connect(f"tcp://{self.inputs_address}")
        self.requests.send_string(line)
        if sockets.wait_for_message(self.requests, time.monotonic() + CONFIRM_TIMEOUT):
            return sockets.decode(self.requests.recv_multipart()[0])
        self.close_requests()  # A REQ socket that waits for a reply can send nothing else.
        return None

    def close_requests(self) -> None:
        if self.requests is not None:
            self.requests.close()
            self.requests = None

    def await_answer(self, line: str) -> None:
        """Print answers until the one to this line has come."""
        deadline = time.monotonic() + ANSWER_TIMEOUT
        hint = ""
        while sockets.wait_for_message(self.answers, deadline):
            answer = self.show_next_answer()
            if is_refusal(answer, line):
                self.failed = True
                return
            if is_answer(answer, line):
                return
            hint = " (an answer must repeat the arguments)"
        self.fail(f"No answer within {ANSWER_TIMEOUT:g} s to: {cli.printable(line)}{hint}")

    # --- Answers ---

    def listen(self) -> NoReturn:
        """Print the answers that come between commands."""
        while True:
            time.sleep(LISTEN_INTERVAL)
            with self.lock:
                self.connection.wait()
                self.show_answers()

    def show_answers(self) -> None:
        """Print all answers that have come."""
        while self.answers.poll(0):
            self.show_next_answer()

    def show_next_answer(self) -> str:
        answer = sockets.decode(self.answers.recv())
        if self.at_prompt:
            self.show_above_prompt(cli.printable(answer))
        else:
            self.show(cli.printable(answer))
        return answer

    def show_above_prompt(self, text: str) -> None:
        """Print a line in place of the prompt, then the prompt and the typed text again."""
        try:
            from cli import editing
        except ImportError:  # Without readline we do not know the typed text, so its row stays.
            print(f"\n{text}\n{self.prompt}", end="", flush=True)
        else:
            print(f"{CLEAR_ROW}{text}\n{self.prompt}{editing.typed()}", end="", flush=True)

    def completenames(self, text: str, *ignored: object) -> list[str]:
        return [name for name in super().completenames(text) if name != "anything "]


def is_answer(answer: str, line: str) -> bool:
    """Tell whether an answer is to this line, and not to a line of another client.

    Answers carry no request id, but they repeat the arguments of their line. The task says in which
    form its two workers do that. Any other worker may choose.
    """
    keyword, *arguments = line.split()
    if keyword in BEGINNINGS:
        return answer.startswith(BEGINNINGS[keyword].format(" ".join(arguments)))
    is_of_those_two = answer.partition(" ")[0] in BEGINNINGS or answer.endswith(VERDICTS)
    return not is_of_those_two and all(argument in answer for argument in arguments)


def is_refusal(answer: str, line: str) -> bool:
    """Tell whether an answer repeats the line, and says after a colon what is wrong with it."""
    return answer.startswith((f"{line} :", f"{line}:"))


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
    args = parse_args(argv)
    inputs = cli.join_address(args.host, args.client_inputs)
    outputs = cli.join_address(args.host, args.client_outputs)
    client = Client(sockets.open_context(args.host), inputs, outputs)
    client.connect()
    threading.Thread(target=client.listen, daemon=True).start()
    return client.run(args.commands)


if __name__ == "__main__":
    cli.run(main)
