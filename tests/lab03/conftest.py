"""Fixtures of the tests of lab 3."""

import pytest

from tests.lab03.parts import Parts


@pytest.fixture
def parts(spawn):
    return Parts(spawn)


@pytest.fixture
def pipeline(parts):
    """The parts, with a server and both workers running and ready."""
    return parts.start_all()


@pytest.fixture(scope="module")
def shared_ports(shared_spawn):
    return Parts(shared_spawn).start_all().ports


@pytest.fixture
def shared_pipeline(shared_ports, spawn):
    """A pipeline for the tests of a file that only start clients, and wait for all answers."""
    return Parts(spawn, shared_ports)
