"""Fixtures of the tests of lab 2."""

import socket

import pytest

from tests.lab02.clients import CLIENT, SERVER


def serving(spawn):
    script = spawn(SERVER, 0)
    script.port_number = script.port()
    yield script
    script.stop()
    assert script.err == ""  # no thread has ended with an error


@pytest.fixture
def server(spawn):
    """A server that runs; `port_number` is its port."""
    yield from serving(spawn)


@pytest.fixture(scope="module")
def shared_server(shared_spawn):
    """The same, for the tests of a file that only ask it."""
    yield from serving(shared_spawn)


@pytest.fixture
def accepted(spawn):
    """A client whose server is the test: (the client, the server's end of its connection)."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(20)
        client = spawn(CLIENT, f"127.0.0.1:{listener.getsockname()[1]}")
        with listener.accept()[0] as sock:
            sock.settimeout(20)
            yield client, sock
