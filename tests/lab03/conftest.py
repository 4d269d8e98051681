"""Fixtures of the tests of lab 3."""

import pytest

from tests.lab03.parts import Parts, Peer


@pytest.fixture
def peer():
    with Peer() as peer:
        yield peer


@pytest.fixture
def parts(spawn):
    return Parts(spawn)


@pytest.fixture
def pipeline(parts):
    """The parts, with a server and both workers running and ready."""
    return parts.start_all()


@pytest.fixture
def prime_pipeline(parts):
    """The same without the gcd worker, for the tests that ask only `isprime`."""
    return parts.start_without_gcd()


def start_pipeline(spawn):
    return Parts(spawn).start_all()


@pytest.fixture
def shared_ports(shared):
    return list(shared(start_pipeline).ports)


@pytest.fixture
def shared_pipeline(shared_ports, spawn):
    """A pipeline for the tests that only start clients, and wait for all answers."""
    return Parts(spawn, shared_ports)
