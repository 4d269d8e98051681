"""Ask a server which numbers are prime, one after the other: python3 client.py 127.0.0.1:5555

Exit status: 0 all numbers are answered, 1 the server is not there, has gone or gives no verdict,
2 wrong arguments, 130 interrupted.
"""

import argparse
import re
import socket
import sys

import cli
from _replies import Reply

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


def ask(sock: socket.socket, number: int) -> str:
    """Send one number and return the reply line; raise ServerGone or OSError if there is none."""
    return cli.printable(_exchange(sock, number).line)


def _exchange(sock: socket.socket, number: int) -> Reply:
    """Send one number, and read until the verdict has come or the server falls silent."""
    sock.sendall(b"%d\n" % number)
    received = b""
    reply = Reply(number, received)
    while not reply.is_complete:
        if len(received.removesuffix(b"\n")) > MAX_REPLY:
            raise ServerGone("the server answers with an endless line")
        if not reply.line:
            sock.settimeout(REPLY_TIMEOUT)
        else:
            sock.settimeout(QUIET if reply.verdict else _VERDICT_TIMEOUT)
        try:
            data = sock.recv(MAX_REPLY)
        except TimeoutError:
            if not reply.line:
                raise
            break
        if not data and reply.verdict:
            break
        if not data:
            raise ServerGone("the server has closed the connection")
        received += data
        reply = Reply(number, received)
    return reply


def run(host: str, port: int, numbers: list[int] = NUMBERS) -> None:
    """Ask for all numbers; raise ServerGone or OSError if the server is not there or goes."""
    with socket.create_connection((host, port), CONNECT_TIMEOUT) as sock:
        if sock.getsockname() == sock.getpeername():  # TCP lets a port connect to itself
            raise ServerGone("Connection refused")
        cli.show(f"Connected to {sock.getpeername()[:2]}")
        has_bare_verdicts = False
        for number in numbers:
            reply = _exchange(sock, number)
            if not reply.verdict:
                problem = f"the reply does not say whether {number} is prime: {reply.line}"
                raise ServerGone(cli.printable(problem))
            cli.show(cli.printable(reply.verdict))
            has_bare_verdicts |= reply.is_bare
        if has_bare_verdicts:
            _refuse_further_verdict(sock, numbers[-1])
        cli.show("Completed")


def _refuse_further_verdict(sock: socket.socket, last_number: int) -> None:
    """Raise ServerGone if a verdict is left over: only their order ties bare ones to numbers."""
    sock.settimeout(QUIET)
    try:
        rest = sock.recv(MAX_REPLY)
    except OSError:
        return
    if Reply(last_number, rest).verdict:
        raise ServerGone("there are more verdicts than numbers, so the lines above may be wrong")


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


# Not used here: programs written against earlier versions import these names from this module.
parse_address, parse_port, say = cli.parse_address, cli.parse_port, cli.show
READ_SIZE = MAX_REPLY
REPLY = re.compile(rb"\s*([+-]?\d+\s*[^\s\d][^\n]*?|[^\s\d+-][^\n]*?)(?:\n|(?<=prime)$)")
STOP_SIGNALS = tuple(sorted(cli.STOP_SIGNALS))

if __name__ == "__main__":
    sys.exit(main())
