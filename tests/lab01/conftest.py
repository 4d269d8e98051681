"""Fixtures of the tests of lab 1."""

import pytest

from labtools.catalog import ROOT
from tests.lab01.memory import Uploads
from tests.lab01.peers import CLIENT, CONTENT, SERVER, RawClient, RawServer
from tests.support.harness import load

core = load(ROOT / "lab01_udp/stop_and_wait.py")


@pytest.fixture
def uploads():
    """The files of `receiver`, in memory."""
    return Uploads()


@pytest.fixture
def receiver(uploads):
    """The server's side of the protocol, with a buf_size of 100."""
    return core.Receiver(uploads.create, lambda address: 100)


@pytest.fixture
def server(spawn, tmp_path):
    """A server that stores into tmp_path and offers a buf_size of 1000."""
    return spawn(SERVER, 0, "--dir", tmp_path, "--buf-size", 1000)


@pytest.fixture
def client(server):
    """A RawClient of that server."""
    with RawClient(server.port()) as client:
        yield client


@pytest.fixture
def source(tmp_path):
    """A file to upload, with CONTENT in it."""
    path = tmp_path / "source"
    path.write_bytes(CONTENT)
    return path


@pytest.fixture
def folder(tmp_path):
    """An empty folder for the server's files."""
    path = tmp_path / "there"
    path.mkdir()
    return path


@pytest.fixture
def raw_server():
    with RawServer() as server:
        yield server


@pytest.fixture
def upload(spawn, raw_server, tmp_path):
    """Start a client that sends a file "a"; raw_server has received its start message."""

    def start(content, **options):
        (tmp_path / "a").write_bytes(content)
        client = spawn(CLIENT, f"127.0.0.1:{raw_server.port}", "a", "a", cwd=tmp_path, **options)
        assert raw_server.receive() == b"s | 0 | a | %d" % len(content)
        return client

    return start
