"""Fixtures of the tests of lab 4: servers of several kinds, and a way to call ours."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import grpc
import pytest

from labtools.catalog import ROOT
from tests.lab04.scripts import SERVER
from tests.support.stubs import compile_proto


def start_server(spawn):
    script = spawn(SERVER, 0)
    script.address = f"127.0.0.1:{script.port()}"
    return script


@pytest.fixture
def server(spawn):
    return start_server(spawn)


@pytest.fixture
def shared_server(shared):
    """A server for the tests that only call it."""
    return shared(start_server)


@pytest.fixture(scope="session")
def proto():
    """(messages, services) of our service.proto."""
    return compile_proto(ROOT / "lab04_grpc/service.proto")


@pytest.fixture
def stub(server, proto):
    with grpc.insecure_channel(server.address) as channel:
        yield proto[1].TextToolsStub(channel)


@pytest.fixture
def shared_stub(shared_server, proto):
    with grpc.insecure_channel(shared_server.address) as channel:
        yield proto[1].TextToolsStub(channel)


@pytest.fixture
def fake(proto):
    """Start a server of other functions: fake(reverse=function, ...) returns its address."""
    messages, services = proto
    servers, pool = [], ThreadPoolExecutor(8)

    def start(**functions):
        servicer = services.TextToolsServicer()
        for name, function in functions.items():
            setattr(servicer, name, partial(function, messages))
        servers.append(grpc.server(pool))
        services.add_TextToolsServicer_to_server(servicer, servers[-1])
        port = servers[-1].add_insecure_port("127.0.0.1:0")
        servers[-1].start()
        return f"127.0.0.1:{port}"

    yield start
    for server in servers:
        server.stop(None).wait()
    pool.shutdown()
