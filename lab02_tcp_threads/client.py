"""Ask a server which numbers are prime, one after the other: python3 client.py 127.0.0.1:5555

Exit status: 0 all numbers are answered, 1 the server is not there, has gone or is no prime server,
2 wrong arguments, 130 interrupted.
"""

import argparse
import contextlib
import re
import socket
import sys
import time
import weakref

import cli
from replies import Reply

NUMBERS = [
    15492781, 15492787, 15492803, 15492811, 15492810, 15492833,
    15492859, 15502547, 15520301, 15527509, 15522343, 1550784,
]  # fmt: skip
CONNECT_TIMEOUT = 5.0  # s
REPLY_TIMEOUT = 30.0  # s: some servers divide by every smaller number, which takes long
QUIET = 1.0  # s of silence that end a reply without a line end
_VERDICT_TIMEOUT = 5.0  # s of silence that end a reply without a verdict, such as a greeting
MAX_DIGITS = 1000  # of a number
MAX_REPLY = 4096  # bytes


class ServerGone(Exception):
    """The server has gone or is no prime server; the text of the exception says which."""


class _Dialogue:
    """Reads the replies on one connection, and learns where those without a verdict end."""

    def __init__(self) -> None:
        self.longest_delay = 0.0  # s from a request to the last byte of its reply
        self.is_closed = False  # by the server
        self._usual_lines: int | None = None  # of the last reply that only silence has ended

    @property
    def has_unknown_wording(self) -> bool:
        """Whether a reply has had no verdict that replies.py knows."""
        return self._usual_lines is not None

    def exchange(self, sock: socket.socket, number: int) -> Reply:
        """Send one number, and read until the reply is complete or the server falls silent."""
        sock.sendall(b"%d\n" % number)
        sent_at = time.monotonic()
        received = b""
        reply = Reply(number, received)
        while not self._is_complete(reply):
            if len(received.removesuffix(b"\n")) > MAX_REPLY:
                raise ServerGone("the server answers with an endless line")
            sock.settimeout(self._timeout_after(reply))
            try:
                data = sock.recv(MAX_REPLY)
                self.is_closed = not data
            except TimeoutError:
                if not reply.line:
                    raise
                data = b""
            if not data:
                self._accept_as_whole(reply)
                break
            self.longest_delay = max(self.longest_delay, time.monotonic() - sent_at)
            received += data
            reply = Reply(number, received)
        return reply

    def _is_complete(self, reply: Reply) -> bool:
        if reply.is_complete:
            return True
        return self._is_as_usual(reply) and reply.ends_line and reply.line_count > 0

    def _is_as_usual(self, reply: Reply) -> bool:
        return self._usual_lines is not None and reply.line_count >= self._usual_lines

    def _timeout_after(self, reply: Reply) -> float:
        if not reply.line:
            return REPLY_TIMEOUT
        if reply.verdict or self._is_as_usual(reply):
            return QUIET
        return _VERDICT_TIMEOUT

    def _accept_as_whole(self, reply: Reply) -> None:
        """Learn from a reply after which nothing has come; raise ServerGone if it is none."""
        if not reply.line:
            raise ServerGone("the server has closed the connection")
        if reply.verdict:
            return
        if reply.other_protocol:
            raise ServerGone(f"the server speaks {reply.other_protocol}: is this lab 2's port?")
        self._usual_lines = reply.line_count


# What `ask` has learned must last as long as the caller's socket.
_dialogues: weakref.WeakKeyDictionary[socket.socket, _Dialogue] = weakref.WeakKeyDictionary()


def ask(sock: socket.socket, number: int) -> str:
    """Send one number and return the reply line; raise ServerGone or OSError if there is none."""
    dialogue = _Dialogue()
    with contextlib.suppress(TypeError):  # A stand-in for a socket may allow no weak reference.
        dialogue = _dialogues.setdefault(sock, dialogue)
    return cli.printable(dialogue.exchange(sock, number).line)


def run(host: str, port: int, numbers: list[int] = NUMBERS) -> None:
    """Ask for all numbers; raise ServerGone or OSError if the server is not there or goes."""
    with socket.create_connection((host, port), CONNECT_TIMEOUT) as sock:
        if sock.getsockname() == sock.getpeername():  # TCP lets a port connect to itself
            raise ServerGone("Connection refused")
        cli.show(f"Connected to {sock.getpeername()[:2]}")
        dialogue = _Dialogue()
        has_bare_verdicts = False
        for index, number in enumerate(numbers):
            reply = dialogue.exchange(sock, number)
            # Unknown words may have been the greeting of a slow server, whose answers then come
            # one number late. So add no number to them.
            line = reply.line if dialogue.has_unknown_wording else reply.verdict
            cli.show(cli.printable(line))
            if index == 0 and dialogue.is_closed and not reply.verdict:
                # That is how a server turns a client away, as with "Full, try later".
                raise ServerGone("the server has closed the connection")
            has_bare_verdicts |= reply.is_bare
        if dialogue.has_unknown_wording:
            rest = _left_over(sock, numbers[-1], QUIET + dialogue.longest_delay)
            if rest.line:
                cli.show(cli.printable(rest.line))
        elif has_bare_verdicts and _left_over(sock, numbers[-1], QUIET).verdict:
            # Only their order ties bare verdicts to numbers.
            problem = "there are more verdicts than numbers, so the lines above may be wrong"
            raise ServerGone(problem)
        cli.show("Completed")


def _left_over(sock: socket.socket, last_number: int, timeout: float) -> Reply:
    """Return what the server sends after its last reply."""
    sock.settimeout(timeout)
    try:
        rest = sock.recv(MAX_REPLY)
    except OSError:
        rest = b""
    return Reply(last_number, rest)


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Ask a server which numbers are prime.", "127.0.0.1:5555")
    parser.add_argument("server", type=cli.parse_address, help="ip-addr:port-number of the server")
    numbers = parser.add_argument("numbers", type=parse_integer, nargs="*", default=NUMBERS)
    numbers.help = "to ask about (default: the assignment's twelve)"
    return parser.parse_args(argv)


def parse_integer(text: str) -> int:
    """Return an integer of up to MAX_DIGITS digits; raise ArgumentTypeError for other text."""
    if not re.fullmatch(rf"[+-]?[0-9]{{1,{MAX_DIGITS}}}", text):
        raise cli.wrong_argument(f"an integer of up to {MAX_DIGITS} digits", text)
    return int(text)


def main(argv: list[str] | None = None) -> int:
    cli.start()
    args = parse_args(argv)
    host, port = args.server
    try:
        with cli.interruptible("interrupted"):
            run(host, port, args.numbers)
    except (OSError, UnicodeError, ServerGone) as failure:  # UnicodeError: of a host name
        reason = getattr(failure, "strerror", None) or failure
        return cli.complain(f"{cli.join_address(host, port)}: {reason}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
