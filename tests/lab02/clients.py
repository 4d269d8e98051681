"""What the tests of lab 2 share: plain sockets as clients, numbers, and the right answers."""

import contextlib
import math
import socket
import threading
import time

SERVER, CLIENT = "lab02_tcp_threads/server.py", "lab02_tcp_threads/client.py"
# The output of the client for its own list of numbers.
ANSWERS = """\
15492781 is prime
15492787 is prime
15492803 is prime
15492811 is prime
15492810 is not prime
15492833 is prime
15492859 is prime
15502547 is prime
15520301 is prime
15527509 is prime
15522343 is not prime
1550784 is not prime
"""
PRIME_1000 = b"1" + b"0" * 998 + b"7"  # the least prime of 1000 digits
PRIME_24, PRIME_150, PRIME_200 = (b"%d\n" % n for n in (10**23 + 117, 10**149 + 183, 10**199 + 153))


class Arrivals:
    """A socket on which these pieces arrive, in virtual time.

    A number among them is a pause in seconds, and b"" is the end of the stream.
    """

    def __init__(self, *pieces):
        self.pieces = list(pieces)
        self.timeout = None
        self.now = 0.0

    def settimeout(self, seconds):
        self.timeout = seconds

    def recv(self, size, flags=0):
        while not self.pieces or not isinstance(self.pieces[0], bytes):
            pause = self.pieces.pop(0) if self.pieces else math.inf
            if self.timeout is not None and pause > self.timeout:
                self.now += self.timeout
                if pause < math.inf:
                    self.pieces.insert(0, pause - self.timeout)
                raise TimeoutError
            assert pause < math.inf, "this wait has no end"
            self.now += pause
        data = self.pieces[0][:size]
        if data and not flags & socket.MSG_PEEK:
            rest = self.pieces[0][size:]
            self.pieces[:1] = [rest] if rest else []
        return data


def connect(port):
    return socket.create_connection(("127.0.0.1", port), timeout=20)


@contextlib.contextmanager
def connected(port, clients):
    """Keep so many connections open; yield their sockets."""
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect(port)) for _ in range(clients)]


def receive(sock, lines=1):
    """Return what is received, up to a number of lines or the end of the connection."""
    text = b""
    while text.count(b"\n") < lines and (data := sock.recv(65536)):
        text += data
    return text


def ask(port, question=b"7\n"):
    """Have a new client ask for a prime; return the seconds until it has the answer."""
    begun = time.monotonic()
    with connect(port) as sock:
        sock.sendall(question)
        assert receive(sock) == question.strip() + b" is prime\n"
    return time.monotonic() - begun


@contextlib.contextmanager
def pipelining(port, clients, question):
    """Keep clients that ask all the time, without waiting for the answers."""
    ended = threading.Event()

    def pipeline():
        while not ended.wait(0.005):
            for sock in sockets:
                with contextlib.suppress(OSError):
                    sock.send(question * (4096 // len(question)))
                with contextlib.suppress(OSError):
                    sock.recv(65536)

    with connected(port, clients) as sockets:
        for sock in sockets:
            sock.setblocking(False)
        thread = threading.Thread(target=pipeline)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
