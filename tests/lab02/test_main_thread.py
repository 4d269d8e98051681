"""Lab 2's main thread by itself: its arguments, how it accepts clients, and how it ends."""

import contextlib
import errno
import queue
import socket
import types

import pytest

from labtools.catalog import ROOT
from tests.lab02.clients import connect
from tests.support.harness import load


@pytest.fixture
def module():
    """The program, loaded within a test: a fault at its start fails this test alone."""
    return load(ROOT / "lab02_tcp_threads/server.py")


@pytest.mark.parametrize("workers, fits", [(0, False), (1, True), (256, True), (257, False)])
def test_there_are_up_to_256_workers(module, workers, fits):
    with contextlib.nullcontext() if fits else pytest.raises(SystemExit):
        assert module.parse_args(["0", "--workers", str(workers)]).workers == workers


@pytest.mark.slow
def test_no_error_of_a_client_or_of_the_system_ends_the_accepting(module, monkeypatch):
    errors = [BlockingIOError(), ConnectionAbortedError(), OSError(errno.EMFILE, "no descriptor")]
    pauses, connections = [], {}
    gone, client = socket.socketpair()
    gone = [gone]
    monkeypatch.setattr(module.time, "sleep", pauses.append)
    wake, waker = socket.socketpair()

    class Listener(socket.socket):
        def accept(self):
            assert not self.getblocking()  # the client may have gone
            if errors:
                raise errors.pop(0)
            if gone:  # on macOS such a client has no address
                return gone.pop(), None
            waker.close()
            return super().accept()

    listener = Listener(fileno=module.listen("127.0.0.1", 0).detach())
    with wake, listener, client, connect(listener.getsockname()[1]):
        accepted = queue.SimpleQueue()
        module.accept_clients(listener, wake, accepted, connections)
        (connection,) = connections.values()
        assert accepted.get(timeout=20) == connection.fd
        connection.close()
        assert client.recv(1) == b""
    assert len(pauses) == 1 and 0.0 < pauses[0] < 0.1  # no busy loop, and no long wait


def test_the_end_tells_every_thread_to_stop_and_waits_for_it(module):
    ended = []

    def thread(name):
        return types.SimpleNamespace(stopping=False, join=lambda: ended.append(name))

    workers, slow_lane = [thread(1), thread(2)], thread("lane")
    slow_lane.stop = lambda: ended.append("stop")
    wakes = queue.SimpleQueue()
    module.end_threads(wakes, slow_lane, workers)
    assert ended == ["stop", "lane", 1, 2]
    assert all(worker.stopping for worker in workers)
    assert [wakes.get_nowait() for _ in workers] == [None, None]
