"""Lab 1: what the assignment asks for, in its order, on the real scripts."""

import contextlib
import re
import socket
import time

import pytest

from labtools.common.ports import free_port
from labtools.common.relay import UdpRelay
from labtools.common.waiting import pass_time, wait_until
from tests.lab01.peers import CLIENT, CONTENT, SERVER, RawClient, saved, unfinished
from tests.support.harness import LOSSY


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    """The server's current directory. Each test has file names of its own."""
    return tmp_path_factory.mktemp("store")


@pytest.fixture(scope="module")
def port(shared_spawn, store):
    port = free_port(socket.SOCK_DGRAM)
    shared_spawn(SERVER, port, cwd=store).port()
    return port


# --- The client ---


def test_the_client_sends_start_and_then_data_one_by_one(raw_server, spawn, tmp_path):
    (tmp_path / "local.bin").write_bytes(b"0123456789" * 3)
    client = spawn(CLIENT, f"localhost:{raw_server.port}", "local.bin", "remote.bin", cwd=tmp_path)
    assert raw_server.receive() == b"s | 0 | remote.bin | 30"
    raw_server.answer(b"a | 1 | 28")
    assert raw_server.receive() == b"d | 1 | 01234567890123456789"
    raw_server.answer(b"a | 2")
    assert raw_server.receive() == b"d | 2 | 0123456789"
    raw_server.answer(b"a | 3")
    assert raw_server.end(client) == 0


def test_a_lost_data_message_is_sent_again(raw_server, upload):
    client = upload(b"abc")
    raw_server.answer(b"a | 1 | 1024")
    assert [raw_server.receive() for _ in range(3)] == [b"d | 1 | abc"] * 3
    raw_server.answer(b"a | 2")
    assert raw_server.end(client) == 0


def test_the_client_gives_up_after_six_datagrams_in_three_seconds(raw_server, spawn, tmp_path):
    (tmp_path / "a").write_bytes(b"abc")
    begun = time.monotonic()
    client = spawn(CLIENT, f"127.0.0.1:{raw_server.port}", "a", "a", cwd=tmp_path)
    first = raw_server.receive()
    received = [first, *raw_server.collect(client)]
    assert client.wait() != 0
    assert time.monotonic() - begun >= 3.0  # test_core.py has the exact times.
    assert received == [b"s | 0 | a | 3"] * (len(received) if LOSSY else 6)


def test_the_client_gives_up_on_a_data_message_too(raw_server, upload):
    client = upload(b"abc")
    raw_server.answer(b"a | 1 | 1024")
    received = raw_server.collect(client)
    assert client.wait() != 0
    assert received == [b"d | 1 | abc"] * (len(received) if LOSSY else 6)


# --- The server ---


def test_a_file_arrives_in_the_servers_current_directory(port, store):
    with RawClient(port) as client:
        client.start(b"hello.txt", 11)
        assert client.ask(b"d | 1 | hello ") == b"a | 2"
        assert client.ask(b"d | 2 | world") == b"a | 3"
    assert wait_until(lambda: saved(store / "hello.txt")) == b"hello world"


def test_clients_at_the_same_time_each_get_their_own_file(port, store):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RawClient(port)) for _ in range(5)]
        for k, client in enumerate(clients):
            client.start(b"file%d" % k, 20)
        for seqno in range(1, 11):
            for k, client in enumerate(clients):
                ack = client.ask(b"d | %d | %d%d" % (seqno, k, seqno % 10))
                assert ack == b"a | %d" % (seqno + 1)
    for k in range(5):
        expected = b"".join(b"%d%d" % (k, seqno % 10) for seqno in range(1, 11))
        assert wait_until(lambda k=k: saved(store / f"file{k}")) == expected


def test_the_ack_of_a_start_message_has_the_next_seqno_and_the_buf_size(port):
    with RawClient(port) as client:
        assert re.fullmatch(rb"a \| 8 \| [1-9]\d*", client.ask(b"s | 7 | begun | 2"))


def test_data_messages_are_numbered_from_seqno0(port, store):
    with RawClient(port) as client:
        client.start(b"numbered", 2, seqno0=41)
        assert client.ask(b"d | 42 | x") == b"a | 43"
        assert client.ask(b"d | 43 | y") == b"a | 44"
    assert wait_until(lambda: saved(store / "numbered")) == b"xy"


def test_duplicates_are_acked_and_not_appended(port, store):
    with RawClient(port) as client:
        buf_size = client.start(b"twice", 4)
        assert client.ask(b"s | 0 | twice | 4") == b"a | 1 | %d" % buf_size
        assert client.ask(b"d | 1 | ab") == b"a | 2"
        assert client.ask(b"d | 1 | ab") == b"a | 2"
        assert client.ask(b"s | 0 | twice | 4").startswith(b"a | ")  # late; the session goes on
        assert client.ask(b"d | 2 | cd") == b"a | 3"
        assert client.ask(b"d | 2 | cd") == b"a | 3"  # within 1 s of the end
    assert wait_until(lambda: saved(store / "twice")) == b"abcd"


def test_a_silent_session_is_abandoned_after_three_seconds(port, store):
    others = set(unfinished(store))
    with RawClient(port) as client:
        client.start(b"silent", 4)
        begun = time.monotonic()
        client.ask(b"d | 1 | ab")
        (own,) = set(unfinished(store)) - others
        wait_until(lambda: own not in unfinished(store))
        assert time.monotonic() - begun > 3.0
        client.ask(b"d | 2 | cd", timeout=0.5)
    assert not (store / "silent").exists()


def test_a_session_that_pauses_for_less_than_three_seconds_goes_on(port):
    with RawClient(port) as client:
        client.start(b"paused", 4)
        client.ask(b"d | 1 | ab")
        pass_time(2.2)
        assert client.ask(b"d | 2 | cd") == b"a | 3"


def test_a_finished_session_is_kept_for_a_second_and_then_removed(port):
    with RawClient(port) as client:
        client.start(b"finished", 2)
        assert client.ask(b"d | 1 | ab") == b"a | 2"
        pass_time(0.3)
        assert client.ask(b"d | 1 | ab") == b"a | 2"

        def is_removed():
            pass_time(1.5)  # A duplicate that gets an ack starts the second again.
            return client.ask(b"d | 1 | ab", timeout=0.3) is None

        wait_until(is_removed, "a duplicate without an ack")


# --- Both ---


def test_a_file_survives_a_network_that_loses_doubles_and_reorders(port, store, spawn, tmp_path):
    (tmp_path / "source").write_bytes(CONTENT)
    with UdpRelay(port, loss=0.02, duplicate=0.1, reorder=0.2, seed=7) as relay:
        client = spawn(CLIENT, f"127.0.0.1:{relay.port}", "source", "copy", cwd=tmp_path)
        assert client.wait(60) == 0, client.transcript()
    assert wait_until(lambda: saved(store / "copy")) == CONTENT
