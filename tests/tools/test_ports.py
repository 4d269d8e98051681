"""The free ports that tests get: each once, and for one process only."""

import socket

import pytest

from labtools.common.ports import free_port
from tests.tools.commands import python


@pytest.mark.slow
def test_free_port_gives_each_port_once_and_to_one_process_only():
    ports = [free_port() for _ in range(500)]
    assert len(set(ports)) == 500
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", ports[0]))
    code = "from labtools.common.ports import _ports; "
    code += f"print([p for p in {ports} if _ports()._lock(p)])"
    assert python("-c", code).stdout == "[]\n"
