"""Lab 2: requests and connections, beside an echo server with a thread for each connection, and
primality beside other libraries."""

import contextlib
import importlib
import itertools
import math
import random
import socket
import statistics
import time
from collections.abc import Callable, Iterator
from functools import partial

from labtools.catalog import ROOT
from tests.benchmarks.measure import Contestant, Goal, Lazy, Peer, Row, one_core
from tests.benchmarks.processes import BARE, library, serving
from tests.lab02.clients import PRIME_24, PRIME_150, ask, connected, pipelining
from tests.support.harness import load

REQUEST = b"15492781\n"
COUNT = 5000  # requests in a round
CONNECTIONS = 500  # in a round
DIVISIONS = 1_000_000  # in a round
OURS = "lab02_tcp_threads/server.py"
NUMBERS = load(ROOT / "lab02_tcp_threads/client.py").NUMBERS
BARE_NAME = "a thread for each, echoing"
DIVIDED = "division up to n"
P50 = [Goal(BARE_NAME, 1.2)]
RATE = [Goal(BARE_NAME, 0.75)]


def rows(stack: contextlib.ExitStack) -> Iterator[Row]:
    for cores in ("one core", "all cores"):
        with contextlib.ExitStack() as pinned:
            if cores == "one core":
                pinned.enter_context(one_core())
            server = partial(Lazy, pinned, serving)
            ports = {
                "ours": server(OURS, 0),
                BARE_NAME: server(BARE, "tcp-echo"),
                "8 threads behind a queue, echoing": server(BARE, "tcp-queue-echo"),
            }

            def row(what: str, unit: str, measured: Callable, goals, cores=cores, ports=ports):
                better = "lower" if unit == "us" else "higher"
                contestants = {name: lambda p=port: measured(p()) for name, port in ports.items()}
                return Row(2, f"{what}, {cores}", unit, better, contestants, goals)

            yield row("1 connection, p50 of a request", "us", lambda p: p50(p, 1), P50)
            yield row("8 connections, p50 of a request", "us", lambda p: p50(p, 8), P50)
            yield row("1 connection, requests", "1/s", lambda p: rate(p, 1), RATE)
            yield row("8 connections, requests", "1/s", lambda p: rate(p, 8), RATE)
            yield row("a connection for each request, requests", "1/s", connect_rate, RATE)
    yield new_client("200 idle clients", partial(connected, clients=200))
    for clients, number in ((50, PRIME_150), (200, PRIME_24)):
        what = f"{clients} clients that pipeline numbers of {len(number.strip())} digits"
        yield new_client(what, partial(pipelining, clients=clients, question=number))
    yield from primality(stack)


# --- Requests ---


def p50(port: int, connections: int) -> float:
    """Return the median time of a request, in microseconds."""
    return statistics.median(round_trips(port, connections)[0]) * 1e6


def rate(port: int, connections: int) -> float:
    """Return the requests per second."""
    times, elapsed = round_trips(port, connections)
    return len(times) / elapsed


def round_trips(port: int, connections: int) -> tuple[list[float], float]:
    """Keep one request in flight on each connection; return the seconds of each, and of all."""
    times = []
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(connect(port)) for _ in range(connections)]
        begun = time.perf_counter()
        sent = dict.fromkeys(sockets, begun)
        for sock in sockets:
            sock.send(REQUEST)
        for sock in itertools.islice(itertools.cycle(sockets), COUNT):
            receive(sock)
            now = time.perf_counter()
            times.append(now - sent[sock])
            sent[sock] = now
            sock.send(REQUEST)
        return times, time.perf_counter() - begun


def receive(sock: socket.socket) -> None:
    """Wait for an answer. The end of the connection must not count as a fast one."""
    if not sock.recv(4096):
        raise ConnectionError("the server has closed the connection without an answer")


def connect(port: int) -> socket.socket:
    sock = socket.create_connection(("127.0.0.1", port))
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


def connect_rate(port: int) -> float:
    """Return the connections per second, with one request in each."""
    begun = time.perf_counter()
    for _ in range(CONNECTIONS):
        with connect(port) as sock:
            sock.send(REQUEST)
            receive(sock)
    return CONNECTIONS / (time.perf_counter() - begun)


def new_client(what: str, crowd: Callable[[int], contextlib.AbstractContextManager]) -> Row:
    """A new client asks once, while a crowd of others is connected."""

    def ours() -> float:
        with contextlib.ExitStack() as stack:
            port = serving(stack, OURS, 0)
            stack.enter_context(crowd(port))
            return statistics.median(ask(port) for _ in range(10)) * 1e3

    contestants = {"ours": ours, "100 ms": lambda: 100.0}
    what = f"p50 of a new client's request, beside {what}"
    return Row(2, what, "ms", "lower", contestants, [Goal("100 ms", 1.0)])


# --- Primality ---


def primality(stack: contextlib.ExitStack) -> Iterator[Row]:
    chance = random.Random(0)
    is_prime = load(ROOT / "lab02_tcp_threads/primes.py").is_prime
    large = []
    while len(large) < 20:
        if is_prime(n := chance.randrange(2**63, 2**64)):
            large.append(n)
    contestants = {"ours": test(is_prime, NUMBERS), **libraries(stack, NUMBERS), DIVIDED: divided}
    goals = [Goal(DIVIDED, 1e-4), Goal("sympy", 1.0)]
    yield Row(2, "primality of the 12 numbers, mean", "us", "lower", contestants, goals)
    contestants = {"ours": test(is_prime, large), **libraries(stack, large)}
    yield Row(2, "primality of 20 primes of 64 bits, mean", "us", "lower", contestants)


def libraries(stack: contextlib.ExitStack, numbers: list[int]) -> dict[str, Contestant]:
    """Return a contestant for the primality test of each other library."""

    def start(name: str, function: str, servers: contextlib.ExitStack) -> Contestant:
        library(name)
        return test(getattr(importlib.import_module(name), function), numbers)

    functions = {"sympy": "isprime", "gmpy2": "is_prime"}
    return {name: Peer(stack, partial(start, name, functions[name])) for name in functions}


def test(is_prime: Callable[[int], bool], numbers: list[int]) -> Contestant:
    """Return a contestant: the microseconds for the test of one number."""

    def measured(repetitions: int = 1000) -> float:
        begun = time.perf_counter()
        for _ in range(repetitions):
            for n in numbers:
                is_prime(n)
        return (time.perf_counter() - begun) / repetitions / len(numbers) * 1e6

    return measured


def divided() -> float:
    """Return the microseconds for one of NUMBERS if it is divided by all numbers up to itself.

    That is the course's way. Only DIVISIONS are done; the time of all is computed from them.
    """
    needed = sum(smallest_divisor(n) - 1 for n in NUMBERS)
    begun = time.perf_counter()
    divides_up_to(DIVISIONS, NUMBERS[0])
    return (time.perf_counter() - begun) * needed / DIVISIONS / len(NUMBERS) * 1e6


def divides_up_to(end: int, n: int) -> bool:
    for divisor in range(2, end):  # noqa: SIM110
        if n % divisor == 0:
            return True
    return False


def smallest_divisor(n: int) -> int:
    return next((d for d in range(2, math.isqrt(n) + 1) if n % d == 0), n)
