"""Runs a user's program with each client library, beside servers that are up."""

import textwrap

import pytest

from tests.lab05.ring import Ring
from tests.lab06.cluster import LONG, Cluster

PRELUDE = """
import asyncio, multiprocessing, sys, threading, warnings
import grpc
from labtools import clients

warnings.simplefilter("ignore", DeprecationWarning)  # of a fork beside threads
library, address = getattr(clients, sys.argv[1]), sys.argv[2]

def write(client, key, value="x"):
    return (client.save if library is clients.chord_client else client.set)(key, value)

def by_hand(work):
    loop = asyncio.new_event_loop()
    try:
        return loop.run_until_complete(work)
    finally:
        loop.close()

def in_child(work, *arguments):
    child = multiprocessing.get_context("fork").Process(target=work, args=arguments, daemon=True)
    child.start()
    child.join(15)
    assert child.exitcode == 0, child.exitcode
"""


@pytest.fixture(scope="module", params=["chord_client", "raft_client"])
def service(request, shared_spawn, tmp_path_factory):
    if request.param == "chord_client":
        return request.param, Ring(shared_spawn, 1).address
    cluster = Cluster(shared_spawn, tmp_path_factory.mktemp("raft"), 2, timeouts=LONG)
    return request.param, f"127.0.0.1:{cluster.ports[cluster.followers()[0]]}"


@pytest.fixture
def run(service, spawn, tmp_path, monkeypatch):
    for name in ("GRPC_DNS_RESOLVER", "GRPC_ENABLE_FORK_SUPPORT"):  # our own imports set them
        monkeypatch.delenv(name, raising=False)

    def run(text, first_line="", **options):
        (tmp_path / "program.py").write_text(first_line + PRELUDE + textwrap.dedent(text))
        program = spawn(tmp_path / "program.py", *service, **options)
        assert program.wait() == 0 and "Traceback" not in program.err, program.err
        assert "destroyed" not in program.err and "never awaited" not in program.err, program.err
        return program.lines

    return run
