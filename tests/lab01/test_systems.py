"""Lab 1's code for macOS and Windows, with their documented behaviour simulated."""

import errno
import fcntl
import os
import socket
import types
from unittest import mock

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load


@pytest.fixture
def windows(tmp_path, monkeypatch):
    """The server's folder, with the names that Windows allows."""
    module = load(ROOT / "lab01_udp/files.py")
    monkeypatch.setattr(module, "sys", types.SimpleNamespace(platform="win32"))
    return module.Folder(tmp_path, print)


@pytest.mark.parametrize(
    "name",
    [
        *["C:x", "x:stream", "x::$DATA", "x.", "x ", "...", ".. ", "a | b", "x?", "*"],
        *["NUL", "nul", "Nul.tar.gz", "NUL .txt", "CON", "CONOUT$", "aux.c", "COM1", "lpt9"],
        *["COM¹", "com².txt", "LPT³"],
    ],
)
def test_windows_refuses_a_name_that_is_no_plain_file_there(windows, name):
    with pytest.raises(OSError, match="not a plain file name on Windows"):
        windows.create(name, 0)


@pytest.mark.parametrize("name", ["null", "x.nul", "COM10", "config.conf", ".profile", " a b#"])
def test_windows_takes_names_that_only_look_reserved(windows, tmp_path, name):
    windows.create(name, 0).save()
    assert os.listdir(tmp_path) == [name]


@pytest.fixture
def macos(monkeypatch):
    """The module files.py, and the calls that sync a file, on a system that has F_FULLFSYNC."""
    files = load(ROOT / "lab01_udp/files.py")
    calls = mock.Mock()
    monkeypatch.setattr(files.disk, "sys", types.SimpleNamespace(platform="darwin"))
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", calls.fcntl)
    monkeypatch.setattr(os, "fsync", calls.fsync)
    return files, calls


def test_on_macos_a_file_and_its_name_are_synced_past_the_disks_cache(macos, tmp_path):
    files, calls = macos
    files.Folder(tmp_path, print).create("a", 0).save()
    assert calls.mock_calls == [mock.call.fsync(mock.ANY), mock.call.fcntl(mock.ANY, 51)] * 2


def test_on_macos_fsync_is_enough_only_where_a_full_sync_is_not_supported(macos):
    files, calls = macos
    calls.fcntl.side_effect = OSError(errno.ENOTSUP, ""), OSError(errno.EIO, "broken")
    files.disk.sync(7)
    with pytest.raises(OSError, match="broken"):
        files.disk.sync(8)


@pytest.mark.slow
def test_the_server_starts_where_the_system_refuses_its_buffers(monkeypatch):
    """macOS does, above kern.ipc.maxsockbuf."""

    def setsockopt(self, level, option, value):
        if option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
            raise OSError(errno.ENOBUFS, "No buffer space available")

    monkeypatch.setattr(socket.socket, "setsockopt", setsockopt)
    sock, address = load(ROOT / "lab01_udp/sockets.py").open_socket("127.0.0.1", 0, 0.1)
    sock.close()
    assert address == ("127.0.0.1", 0)
