"""One client's connection: bytes in, tokens out of them, and a line of text back for each token.

A token is what stands between white space; it should be a number. White space ends a token, and so
does the NUL that some C programs send with a text. For clients that send only digits and wait, the
server ends the token after some silence.
"""

import codecs
import contextlib
import logging
import re
import socket
import time
from collections import deque

import cli
import system
from primes import Pause, is_prime

READ_SIZE = 1024  # bytes taken from one client before the next has its turn
TURN = 0.001  # s for which one client is served before the next has its turn
MAX_DIGITS = 1000
MAX_TOKEN = 65536  # bytes: a client that sends a longer token is disconnected
COSTLY_DIGITS = 200  # a number with more digits takes 5 ms and more
SLOW_DIGITS = 50  # a number with more digits may take longer than a turn
BYTE_ORDER_MARK = codecs.BOM_UTF8  # some editors put it at the beginning of a file
INTEGER = re.compile(rb"[+-]?[0-9]{1,%d}" % MAX_DIGITS)

log = logging.getLogger(__name__)


class Connection:
    """A client's socket, what it has asked, and the answers that it has not taken yet."""

    def __init__(self, sock: socket.socket, address: tuple):
        self.sock = sock
        self.sock.setblocking(False)
        self.address = address
        self.fd = sock.fileno()
        self.tokens: deque[bytes] = deque()  # not answered yet
        self.partial = b""  # the beginning of a token that has not ended yet
        self.output = b""  # answers that are not sent yet
        self.delimited = False  # the client sends white space, so only long silence ends a token
        self.ended = False  # nothing more is read from the client

    def read(self) -> None:
        """Take what the client has sent; raise OSError if the connection is broken."""
        data = self.sock.recv(READ_SIZE)
        text = (self.partial + data).replace(BYTE_ORDER_MARK, b"").replace(b"\0", b" ")
        tokens, self.partial = split(text)
        first = (tokens or [self.partial])[0]  # only this one can be longer than READ_SIZE
        if len(first) > MAX_TOKEN:
            tokens, self.partial, data = [first], b"", b""  # as if the client had sent no more
        self.tokens += tokens
        self.delimited = self.delimited or self.partial != text
        if not data:
            self.ended = True
            self.end_token()

    def end_token(self) -> None:
        """Take the partial token, if there is one, as complete."""
        if self.partial:
            self.tokens.append(self.partial)
            self.partial = b""

    def answer(self) -> None:
        """Answer tokens in their order, until the TURN is over or the next one takes long."""
        ends = time.monotonic() + TURN
        while self.tokens and not takes_long(self.tokens[0]) and time.monotonic() < ends:
            self.answer_next()

    def answer_next(self, pause: Pause = lambda: None) -> None:
        """Answer one token, even if it takes long; `pause` is that of is_prime()."""
        log.info("%s asks for %s", self.address, self.tokens[0])
        is_costly = takes_long(self.tokens[0]) and len(self.tokens[0]) > COSTLY_DIGITS
        sent = self._begin_reply() if is_costly else 0
        self.output += reply_to(self.tokens[0], pause)[sent:]
        self.tokens.popleft()

    def _begin_reply(self) -> int:
        """Send the number back at once if the client sends nothing more; return the bytes sent.

        It may still read. But if it has gone, its system answers with a reset, and the test of the
        number can end.
        """
        with contextlib.suppress(BlockingIOError):
            if not self.output and system.sends_no_more(self.sock):
                return self.sock.send(b"%d" % int(self.tokens[0]))
        return 0

    def send(self) -> None:
        """Send what the client takes without waiting; raise OSError if the connection is broken."""
        try:
            if self.output:
                self.output = self.output[self.sock.send(self.output) :]
        except BlockingIOError:
            pass

    def give_up(self, error: Exception) -> None:
        """Drop all questions and answers after an error; report a fault of the server itself."""
        if not isinstance(error, OSError):
            log.error(
                "cannot serve %s because of a bug; the server drops this client and goes on",
                self.address,
                exc_info=error,
            )
        self.tokens.clear()
        self.partial = self.output = b""
        self.ended = True

    def close(self) -> None:
        self.sock.close()
        cli.say(f"{self.address} disconnected")
        log.info("%s disconnected", self.address)


def split(text: bytes) -> tuple[list[bytes], bytes]:
    """Return the complete tokens in a text, and the rest: the beginning of a token, or nothing."""
    tokens = text.split()
    in_token = bool(tokens) and not text[-1:].isspace()
    return tokens, tokens.pop() if in_token else b""


def takes_long(token: bytes) -> bool:
    """Return whether the test of a number may take longer than a turn."""
    return len(token) > SLOW_DIGITS and bool(INTEGER.fullmatch(token))


def reply_to(token: bytes, pause: Pause = lambda: None) -> bytes:
    """Return the reply line for a token."""
    if not INTEGER.fullmatch(token):
        shown = token[:40].decode("ascii", "backslashreplace")
        return f"error: not an integer of at most {MAX_DIGITS} digits: {shown!a}\n".encode()
    number = int(token)
    return b"%d is prime\n" % number if is_prime(number, pause) else b"%d is not prime\n" % number
