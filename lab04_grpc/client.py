"""Call the text and prime functions of a gRPC server: python3 client.py 127.0.0.1:5555

Commands: reverse <text>, split <text>, isprime <numbers>, help, exit.
"""

import argparse
import math
import re
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing

import cli
from cli import shell
from google.protobuf import text_format
from network import proto_stubs, rpc
from network.rpc import grpc

with proto_stubs.up_to_date("service.proto"):
    import service_pb2 as messages
    import service_pb2_grpc as services

CALL_TIMEOUT = 5.0  # s; in a stream for each answer
_SLOW_SERVER_TIMEOUT = 10.0  # s for a server that has accepted the first connection
SLOWEST_LINK = 100_000  # bytes/s: a long text has more time, as much as it needs at this rate
WATCH_INTERVAL = 0.1  # s between two looks whether a stream is silent
# A call is made again if the connection was dead, or could not be opened: a packet may have been
# lost. That is safe, because no call changes anything on the server.
ATTEMPTS = 3
RETRY_INTERVAL = 0.1  # s
TRANSIENT = grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED
INT64 = range(-(2**63), 2**63)
INTEGER = re.compile(r"[+-]?[0-9]{1,30}")


class Client(shell.Shell):
    """The prompt: each command is one call of the server."""

    commands = {
        "reverse <text>": "reverse Hello there!",
        "split <text>": "split Hello there!",
        "isprime <numbers>": "isprime 2 10 5555 14567",
    }

    def __init__(self, address: str, terminal: bool):
        super().__init__(terminal)
        self.address = address
        self._is_first_contact = True
        self.connect()

    def connect(self, *options: tuple) -> None:
        """Open a channel; the connection is made at the first call."""
        self.channel = rpc.open_channel(self.address, *options)
        self.stub = services.TextToolsStub(self.channel)

    def close(self) -> None:
        self.channel.close()

    def obey(self, line: str) -> bool:
        try:
            return super().obey(line)
        except grpc.RpcError as error:
            if self._wait_if_slow(error):
                return self.obey(line)
            self.fail(describe(error, self.address))
            # The old channel may hold on to a tunnel without an end, or to a name that was unknown.
            self.close()
            self.connect()
        return False

    def _wait_if_slow(self, error: grpc.RpcError) -> bool:
        """Wait once for a server that has never answered; tell whether it has answered now."""
        if not (self._is_first_contact and rpc.is_slow(error)):
            return False
        self._is_first_contact = False
        rpc.announce_wait(self.address, _SLOW_SERVER_TIMEOUT)
        self.close()
        self.connect(rpc.connect_timeout(_SLOW_SERVER_TIMEOUT))
        try:
            self.stub.reverse(messages.ReverseRequest(), timeout=_SLOW_SERVER_TIMEOUT)
        except grpc.RpcError as failure:
            return failure.code() not in TRANSIENT  # A refusal is an answer too.
        return True

    def do_reverse(self, text: str) -> None:
        self.call(self.stub.reverse, messages.ReverseRequest(text=text))

    def do_split(self, text: str) -> None:
        words = " ".join(text.split())  # any white space divides, and only once
        self.call(self.stub.split, messages.SplitRequest(text=words, delim=" "))

    def call(self, method: Callable, request) -> None:
        """Call a method and print the reply."""
        # Twice: the reply is about as long as the request.
        timeout = CALL_TIMEOUT + 2 * request.ByteSize() / SLOWEST_LINK
        self.show(format_reply(retry(lambda: method(request, timeout=timeout))))
        self._is_first_contact = False

    def do_isprime(self, text: str) -> None:
        words = text.split()
        if not words:
            return self.fail(self.help("isprime"))
        for word in words:
            if not INTEGER.fullmatch(word) or int(word) not in INT64:
                return self.fail(f"Not a 64-bit integer: {cli.printable(word)}")
        unanswered = deque(map(int, words))
        while True:
            before = len(unanswered)
            try:
                retry(lambda: self.stream(unanswered))
                break
            except grpc.RpcError as error:
                # The time of a stream may run out because its answers cannot be printed.
                if error.code() not in TRANSIENT or len(unanswered) == before:
                    raise
        if unanswered:
            self.fail(f"The server {self.address} has not answered all numbers")

    def stream(self, unanswered: deque[int]) -> None:
        """Send the numbers in one stream; remove each as soon as its answer is printed."""
        if not unanswered:
            return
        numbers = list(unanswered)  # a copy: gRPC's thread still sends when the first are removed
        requests = (messages.IsPrimeRequest(num=num) for num in numbers)
        longest = CALL_TIMEOUT * (len(numbers) + 1)  # if each answer takes all its time
        for reply in unless_silent(self.stub.isprime(requests, timeout=longest)):
            self._is_first_contact = False
            self.show(cli.printable(reply.text))
            if unanswered:
                unanswered.popleft()


def retry(call: Callable):
    """Return the result of `call`; make up to ATTEMPTS while the server is UNAVAILABLE."""
    for _ in range(ATTEMPTS - 1):
        try:
            return call()
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE:
                raise
        time.sleep(RETRY_INTERVAL)
    return call()


def unless_silent(stream) -> Iterator:
    """Yield the replies of a stream; cancel it when it is silent for longer than CALL_TIMEOUT.

    The time that the caller needs for a reply, such as to print it, does not count, and neither
    does time in which this process is suspended.
    """
    looks = 0
    last_look = math.inf  # the stream is cancelled after it; inf while we do not wait
    ended = threading.Event()

    def watch() -> None:
        nonlocal looks
        while not ended.wait(WATCH_INTERVAL):
            looks += 1
            if looks > last_look:
                stream.cancel()

    threading.Thread(target=watch, daemon=True).start()
    try:
        while True:
            last_look = looks + CALL_TIMEOUT / WATCH_INTERVAL
            reply = next(stream, None)
            last_look = math.inf
            if reply is None:
                return
            yield reply
    finally:
        ended.set()


def format_reply(reply) -> str:
    """Return a message in protobuf's text format, with non-ASCII text left readable.

    The format escapes only those control characters that are ASCII. The others are escaped here.
    """
    text = text_format.MessageToString(reply, as_utf8=True)
    return text.translate({ord(c): octal(c) for c in set(text) - {"\n"} if cli.is_control(c)})


def octal(text: str) -> str:
    """Return a text with each UTF-8 byte escaped as the text format does it: "\\302\\205"."""
    return "".join(f"\\{byte:03o}" for byte in text.encode())


def describe(error: grpc.RpcError, address: str) -> str:
    """Return what went wrong with a call, in one line."""
    details = error.details() or ""
    if error.code() == grpc.StatusCode.UNAVAILABLE:
        return f"The server {address} is unavailable"
    if error.code() in (grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED):
        return f"The server {address} does not answer"
    if error.code() == grpc.StatusCode.UNIMPLEMENTED:
        return rpc.lacks_call(address, "service.proto")
    if "larger than max" in details:
        return "Too long: a text and its answer may have 4 MB each"
    return cli.printable(f"{error.code().name}: {' '.join(details.split())}")


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Call the text and prime functions of a gRPC server.", "127.0.0.1:5555")
    parser.add_argument("server", type=cli.parse_address, help="host:port of the server")
    shell.add_commands(parser)
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    cli.start()
    args = parse_args(argv)
    cli.start_log(verbose=False)  # for an exception in a stream of requests
    address = cli.join_address(*args.server)
    with shell.console("Shutting down") as terminal, closing(Client(address, terminal)) as client:
        return client.run(args.commands)


if __name__ == "__main__":
    sys.exit(main())
