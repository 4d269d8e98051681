"""Fixtures of the tests of lab 2."""

import pytest

from tests.lab02.clients import SERVER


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
