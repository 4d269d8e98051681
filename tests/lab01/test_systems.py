"""Lab 1's code for macOS and Windows, with their documented behaviour simulated."""

import errno
import fcntl
import os
import runpy
import socket
import struct
import types
from unittest import mock

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load


@pytest.fixture
def windows():
    return types.SimpleNamespace(**runpy.run_path(str(ROOT / "lab01_udp/system/windows.py")))


@pytest.mark.parametrize(
    "name",
    [
        *[r"..\x", "C:x", "x:stream", "x::$DATA", "x.", "x ", "...", ".. ", "a | b", "x?", "*"],
        *["NUL", "nul", "Nul.tar.gz", "NUL .txt", "CON", "CONOUT$", "aux.c", "COM1", "lpt9"],
        *["COM¹", "com².txt", "LPT³"],
    ],
)
def test_windows_refuses_a_name_that_is_no_plain_file_there(windows, tmp_path, name):
    with pytest.raises(OSError, match="not a plain file name on Windows"):
        windows.check_name(tmp_path, name)


@pytest.mark.parametrize("name", ["null", "x.nul", "COM10", "config.conf", ".profile", " a b#"])
def test_windows_takes_names_that_only_look_reserved(windows, name):
    assert not windows.NO_FILE_NAME.search(name)


@pytest.mark.parametrize(
    "error", [TimeoutError(), OSError(errno.ECONNRESET, ""), OSError(errno.ENETRESET, "")]
)
def test_on_windows_an_icmp_error_counts_as_no_datagram(windows, error):
    with pytest.raises(BlockingIOError):
        windows.receive_from(mock.Mock(recvfrom=mock.Mock(side_effect=error)), 100)


@pytest.fixture
def macos(monkeypatch):
    """The calls that sync a file, on a system that has F_FULLFSYNC."""
    calls = mock.Mock()
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", calls.fcntl)
    monkeypatch.setattr(os, "fsync", calls.fsync)
    return calls


def test_on_macos_a_file_and_its_name_are_synced_past_the_disks_cache(macos, tmp_path):
    load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print).create("a", 0).save()
    assert macos.mock_calls == [mock.call.fcntl(mock.ANY, 51)] * 2


def test_on_macos_fsync_stands_in_only_where_a_full_sync_is_not_supported(macos):
    system = load(ROOT / "lab01_udp/files.py").system
    macos.fcntl.side_effect = OSError(errno.ENOTSUP, ""), OSError(errno.EIO, "broken")
    system.sync(7)
    with pytest.raises(OSError, match="broken"):
        system.sync(8)
    macos.fsync.assert_called_once_with(7)


@pytest.mark.slow
def test_the_server_starts_where_the_system_refuses_its_buffers(monkeypatch):
    """macOS does, above kern.ipc.maxsockbuf."""

    def setsockopt(self, level, option, value):
        if option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
            raise OSError(errno.ENOBUFS, "No buffer space available")

    monkeypatch.setattr(socket.socket, "setsockopt", setsockopt)
    endpoint = load(ROOT / "lab01_udp/endpoint.py").Endpoint("127.0.0.1", 0, 1.0)
    endpoint.close()
    assert endpoint.port


@pytest.mark.parametrize(
    "spec_dst, addr", [("0.0.0.0", "10.0.0.7"), ("10.0.0.7", "10.0.0.255")], ids=["macOS", "Linux"]
)
def test_an_answer_comes_from_the_address_of_this_host_that_was_asked(monkeypatch, spec_dst, addr):
    def in_pktinfo(interface, *addresses):
        return struct.pack("i4s4s", interface, *map(socket.inet_aton, addresses))

    control = [(0, 0, in_pktinfo(2, spec_dst, addr))]
    monkeypatch.setattr(socket.socket, "bind", lambda *_: None)
    monkeypatch.setattr(socket.socket, "recvmsg", lambda *_: (b"", control, 0, ("10.0.0.9", 9)))
    endpoint = load(ROOT / "lab01_udp/endpoint.py").Endpoint("0.0.0.0", 0, 1.0)
    *_, pktinfo = endpoint.receive(100)
    endpoint.close()
    assert pktinfo == in_pktinfo(0, "10.0.0.7", "0.0.0.0")
