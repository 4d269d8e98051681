"""The invariants of lab 2's pool, on generated runs with real threads and pairs of sockets."""

import contextlib
import errno
import random
import socket
import threading

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab02.clients import SERVER, receive
from tests.support.harness import load

LIMIT = 5
GARBAGE = [b"\xff\x00\x1b[2J\n", b"154", b"7\n" * 500, b"9" * 1001 + b"\n", b"x" * 70_000]


@pytest.fixture
def module(monkeypatch):
    """The program, loaded within a test: a fault at its start fails this test alone."""
    module = load(ROOT / SERVER)
    monkeypatch.setattr(module, "MAX_CLIENTS", LIMIT)
    return module


class Accepted(socket.socket):
    """The server's end of a connection. It counts how often it is closed."""

    closed = 0
    takes_the_last_descriptor = False

    def close(self):
        self.closed += 1
        super().close()

    def dup(self):
        if self.takes_the_last_descriptor:
            raise OSError(errno.EMFILE, "Too many open files")
        return socket.socket(fileno=socket.dup(self.fileno()))


def no_thread(thread):
    raise RuntimeError("can't start new thread")


class Run:
    """Clients come, ask and leave. Each step checks what the pool has promised."""

    def __init__(self, pool, rng):
        self.pool = pool
        self.rng = rng
        self.accepted = []
        self.served = {}  # the server's end, by the client's end

    def connect(self):
        lack = self.rng.choice([None, None, None, "thread", "descriptor"])
        ours, client = socket.socketpair()
        client.settimeout(20)
        sock = Accepted(fileno=ours.detach())
        sock.takes_the_last_descriptor = lack == "descriptor"
        self.accepted.append(sock)
        lacks_thread = lack == "thread" and len(self.served) == len(self.pool.workers)
        with pytest.MonkeyPatch.context() as patch:
            if lack == "thread":
                patch.setattr(threading.Thread, "start", no_thread)
            self.pool.admit(sock, f"client {len(self.accepted)}")
        if len(self.served) == LIMIT or lacks_thread or lack == "descriptor":
            with client:
                assert receive(client, 2).startswith(b"error: the server is full (")
        else:
            self.served[client] = sock

    def ask(self):
        client = self.rng.choice(list(self.served))
        even = 2 * self.rng.randrange(2, 10 ** self.rng.choice([3, 40]))
        client.sendall(b"%d\n" % even)
        assert receive(client) == b"%d is not prime\n" % even

    def leave(self):
        """Close, perhaps after garbage. With an unread answer, that resets the connection."""
        client = self.rng.choice(list(self.served))
        with client, contextlib.suppress(ConnectionError):
            client.sendall(self.rng.choice([b"", *GARBAGE]))
            if self.rng.random() < 0.3:
                client.shutdown(socket.SHUT_WR)
                receive(client, 1000)
        sock = self.served.pop(client)
        wait_until(lambda: sock.closed, "the worker to close the connection")

    def step(self):
        steps = [self.connect, self.connect, self.ask, self.leave]
        self.rng.choice(steps if self.served else [self.connect])()
        assert len(self.served) <= len(self.pool.workers) <= LIMIT
        assert all(worker.is_alive() for worker in self.pool.workers)


@pytest.mark.parametrize("seed", range(20))
def test_each_client_is_served_at_once_or_refused_and_is_closed_once(module, seed, capsys, caplog):
    rng = random.Random(seed)
    run = Run(module.Pool(rng.randint(1, 3)), rng)
    try:
        for _ in range(40):
            run.step()
        for client in run.served:
            client.sendall(b"7\n")
            assert receive(client) == b"7 is prime\n"
    finally:
        run.pool.stop()
        run.pool.queue.close()
        run.pool.queue.join_thread()
    for client in run.served:
        with client:
            assert client.recv(1) == b""
    assert [sock.closed for sock in run.accepted] == [1] * len(run.accepted)
    assert not any(worker.is_alive() for worker in run.pool.workers)
    out = capsys.readouterr().out
    refused = caplog.text.count(" refused: ")
    assert out.count(" connected") == out.count(" disconnected") == len(run.accepted) - refused


def test_no_error_of_a_client_or_of_the_system_ends_the_accepting(module, monkeypatch):
    errors = [TimeoutError(), ConnectionAbortedError(), OSError(errno.ENFILE, "no descriptor")]
    addresses = [None, ("::1", 1, 0, 0)]  # On macOS, a client that has gone has none.
    pauses = []
    admitted = []
    monkeypatch.setattr(module.time, "sleep", pauses.append)

    class Listener:
        def settimeout(self, seconds):
            assert 0 < seconds < 0.5  # Ctrl-C is noticed only between two waits.

        def accept(self):
            if errors:
                raise errors.pop(0)
            return None, addresses.pop(0)

    class Pool:
        stopping = threading.Event()

        def admit(self, sock, client):
            admitted.append(client)
            if not addresses:
                self.stopping.set()

    module.accept_clients(Listener(), Pool())
    assert admitted == ["None", "('::1', 1)"]
    assert pauses == [0.1]  # no busy loop, and no long wait


@pytest.mark.parametrize("workers, fits", [(0, False), (1, True), (256, True), (257, False)])
def test_up_to_256_workers_stand_ready_at_the_start(module, workers, fits):
    with contextlib.nullcontext() if fits else pytest.raises(SystemExit):
        assert module.parse_args(["0", "--workers", str(workers)]).workers == workers
