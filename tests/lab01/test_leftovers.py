"""Lab 1's server and unfinished files in its folder: those of other servers, and of dead ones."""

import errno
import fcntl
import os

from labtools.catalog import ROOT
from tests.lab01.peers import SERVER, unfinished
from tests.support.harness import load


def test_a_second_server_in_the_folder_keeps_the_unfinished_files_of_the_first(
    client, spawn, tmp_path
):
    client.start(b"a", 4)
    client.ask(b"d | 1 | ab")
    spawn(SERVER, 0, "--dir", tmp_path).port()
    assert client.ask(b"d | 2 | cd") == b"a | 3"
    assert (tmp_path / "a").read_bytes() == b"abcd"


def test_a_pipe_with_the_name_of_an_unfinished_file_does_not_block_the_start(spawn, tmp_path):
    name = ".upload-" + 64 * "0"
    os.mkfifo(tmp_path / name)
    spawn(SERVER, 0, "--dir", tmp_path).port()
    assert unfinished(tmp_path) == [name]


def test_the_start_removes_no_file_that_no_server_has_made(tmp_path):
    names = [".upload-settings.json", ".upload-" + 64 * "0" + ".txt", "x.upload-" + 64 * "0"]
    for name in names:
        (tmp_path / name).touch()
    load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print)
    assert all((tmp_path / name).exists() for name in names)


def test_the_start_removes_unfinished_files_from_nfs(tmp_path, monkeypatch):
    """There an exclusive lock needs a descriptor that is open for writing: see flock(2)."""
    left = tmp_path / (".upload-" + 64 * "0")
    left.touch()
    flock = fcntl.flock

    def nfs_flock(file, operation):
        access_mode = fcntl.fcntl(file, fcntl.F_GETFL) & os.O_ACCMODE
        if operation & fcntl.LOCK_EX and access_mode == os.O_RDONLY:
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        flock(file, operation)

    monkeypatch.setattr(fcntl, "flock", nfs_flock)
    load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print)
    assert not left.exists()
