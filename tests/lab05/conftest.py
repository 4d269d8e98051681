"""Fixtures of the tests of lab 5."""

import contextlib
import copy

import pytest

from tests.lab05.loop import Loop
from tests.lab05.parts import FakeHost, membership, serving_node
from tests.lab05.ring import Ring, Rpc


@pytest.fixture
def rpc():
    with contextlib.closing(Rpc()) as rpc:
        yield rpc


@pytest.fixture
def registry():
    """The rules of a registry whose ring has ids of 5 bits and no node yet."""
    host = FakeHost()
    host.registry = membership.Membership(host, 5)
    return host.registry


@pytest.fixture
def node():
    return serving_node()


@pytest.fixture
def loop():
    with Loop() as loop:
        yield loop


@pytest.fixture
def lone_ring(shared, spawn):
    """A ring of one node, for the tests that leave it so and have keys of their own."""
    ring = copy.copy(shared(Ring, 1))
    ring.spawn = spawn  # its clients end with the test
    return ring
