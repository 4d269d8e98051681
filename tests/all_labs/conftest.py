"""Servers for the tests that are about a client or a worker."""

import re

import pytest


def start_lab_3(spawn):
    server = spawn("lab03_zmq/server.py", 0, 0, 0, 0)
    ready_line = server.expect("^Listening on .*")[0]
    return re.findall(r":(\d+)", ready_line)


def start_lab_4(spawn):
    return spawn("lab04_grpc/server.py", 0).port()


@pytest.fixture
def lab_3_ports(shared):
    """Return the four ports of a shared server of lab 3, which has no workers."""
    return shared(start_lab_3)


@pytest.fixture
def lab_4_port(shared):
    """Return the port of a shared server of lab 4."""
    return shared(start_lab_4)
