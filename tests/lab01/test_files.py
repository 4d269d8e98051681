"""Lab 1's files: the server saves each one completely or not at all, whatever happens."""

import errno
import fcntl
import os
import signal
import stat
import types

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.lab01.peers import CLIENT, CONTENT, SERVER, RawClient, saved, unfinished
from tests.support.harness import load


@pytest.mark.linux
def test_the_file_is_on_disk_before_it_gets_its_name(tmp_path, monkeypatch):
    module = load(ROOT / "lab01_udp/files.py")
    done, saved = [], []
    for name in ("fsync", "replace"):
        real = getattr(os, name)

        def noted(*args, name=name, real=real, **options):
            done.append(name)
            return real(*args, **options)

        monkeypatch.setattr(os, name, noted)
    upload = module.Folder(tmp_path, lambda *file: saved.append(file)).create("a", 10 << 20)
    for _ in range(10):
        upload.write(bytes(1 << 20))
    assert set(done) == {"fsync"}  # so that little is left to do before the last ack
    assert not saved
    done.clear()
    upload.save()
    assert done == ["fsync", "replace", "fsync"]  # the file, its name, the folder it is in
    assert saved == [("a", 10 << 20)]


@pytest.mark.parametrize("after", [0.0, 0.002, 0.01, 0.03, 0.1])
def test_kill_at_any_moment_leaves_no_file_or_the_whole_file(spawn, tmp_path, folder, after):
    (tmp_path / "source").write_bytes(CONTENT * 10)
    server = spawn(SERVER, 0, "--dir", folder)
    client = spawn(CLIENT, f"127.0.0.1:{server.port()}", "source", "copy", cwd=tmp_path)
    wait_until(lambda: unfinished(folder) or (folder / "copy").exists())
    pass_time(after)
    server.kill()
    status = client.wait()
    assert saved(folder / "copy") in (None, CONTENT * 10)
    assert status == 1 or (folder / "copy").exists(), "acknowledged but not saved"
    spawn(SERVER, 0, "--dir", folder).port()
    assert not unfinished(folder)


@pytest.mark.parametrize("signum", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_stop_removes_unfinished_files(server, tmp_path, client, signum):
    client.start(b"a", 4)
    client.ask(b"d | 1 | ab")
    server.signal(signum)
    assert server.wait(5) == 0
    assert list(tmp_path.iterdir()) == []


def test_a_folder_that_is_removed_during_an_upload_does_not_stop_the_server(spawn, folder):
    server = spawn(SERVER, 0, "--dir", folder)
    with RawClient(server.port()) as client:
        client.start(b"a", 4)
        (folder / unfinished(folder)[0]).unlink()
        folder.rmdir()
        server.expect_err("a: abandoned, the client is silent")
        assert client.is_refused(b"s | 0 | b | 4", server, "b: the folder .* was removed")


@pytest.mark.parametrize("signum", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_while_a_file_is_created_leaves_no_file(spawn, folder, patched, signum):
    """One signal comes within the call that creates the temporary file, another after it."""
    environment = patched(
        f"""
import os
open_ = os.open
def interrupted(name, flags, *args, **options):
    fd = open_(name, flags, *args, **options)
    if ".upload-" in str(name):
        os.kill(os.getpid(), {signum:d})
    return fd
os.open = interrupted
"""
    )
    server = spawn(SERVER, 0, "--dir", folder, env=environment)
    with RawClient(server.port()) as client:
        client.ask(b"s | 0 | a | 4")
        server.signal(signum)
        assert server.wait(5) == 0
    assert server.err == "" and list(folder.iterdir()) == []


def test_a_file_replaces_a_link_or_a_pipe_of_its_name(server, tmp_path):
    outside = tmp_path / "outside"
    outside.write_text("mine")
    (tmp_path / "link").symlink_to(outside)
    os.mkfifo(tmp_path / "pipe")
    with RawClient(server.port()) as client:
        for name in (b"link", b"pipe"):
            client.start(name, 2)
            assert client.ask(b"d | 1 | ab") == b"a | 2"
    assert outside.read_text() == "mine"
    assert [(tmp_path / name).read_bytes() for name in ("link", "pipe")] == [b"ab", b"ab"]
    assert not (tmp_path / "link").is_symlink()


def test_a_name_may_have_any_printable_ascii_characters(server, spawn, tmp_path):
    (tmp_path / "source").write_bytes(b"abc")
    target = f"127.0.0.1:{server.port()}"
    names = ["a | b", " | ", "|", " ", "-rf", "%s $HOME `ls` 'quoted\"", "...", "n" * 255]
    clients = [spawn(CLIENT, target, "--", "source", name, cwd=tmp_path) for name in names]
    assert [client.wait() for client in clients] == [0] * len(names)
    assert [(tmp_path / name).read_bytes() for name in names] == [b"abc"] * len(names)


# As an ordinary user, even if the tests run as root.
WITHOUT_PRIVILEGES = """
import ctypes
for capability in (1, 2):  # CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH
    ctypes.CDLL(None).prctl(24, capability, 0, 0, 0)  # PR_CAPBSET_DROP
"""


@pytest.mark.parametrize("mode", [0o500, 0o300, 0o600])
@pytest.mark.linux
def test_a_folder_that_cannot_be_used_is_one_line_at_the_start(spawn_after, folder, mode):
    folder.chmod(mode)
    server = spawn_after(WITHOUT_PRIVILEGES, SERVER, 0, "--dir", folder)
    assert server.wait() == 2
    assert server.err == f"server.py: cannot use the folder '{folder}': Permission denied\n"
    folder.chmod(0o700)


def test_a_file_is_refused_if_it_is_larger_than_the_free_space(tmp_path, monkeypatch):
    module = load(ROOT / "lab01_udp/files.py")
    disk = types.SimpleNamespace(total=1000, free=100)
    monkeypatch.setattr(module.shutil, "disk_usage", lambda fd: disk)
    folder = module.Folder(tmp_path, print)
    folder.create("a", 100).discard()
    with pytest.raises(OSError, match="No space"):
        folder.create("a", 101)
    disk.total = disk.free = 0  # as some file systems without a limit tell it
    folder.create("a", 101).discard()
    assert list(tmp_path.iterdir()) == []


def test_a_file_system_without_locks_refuses_no_upload(tmp_path, monkeypatch):
    def flock(file, operation):
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(fcntl, "flock", flock)
    upload = load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print).create("a", 3)
    upload.write(b"abc")
    upload.save()
    assert saved(tmp_path / "a") == b"abc"


@pytest.mark.linux
def test_a_file_system_that_cannot_sync_a_folder_refuses_no_upload(tmp_path, monkeypatch):
    """Such are the folders that VirtualBox shares, and some network drives."""

    def sync(fd):
        if stat.S_ISDIR(os.fstat(fd).st_mode):
            raise OSError(errno.EINVAL, "Invalid argument")

    monkeypatch.setattr(os, "fsync", sync)
    upload = load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print).create("a", 3)
    upload.write(b"abc")
    upload.save()
    assert saved(tmp_path / "a") == b"abc"


@pytest.mark.linux
def test_a_folder_that_fails_to_sync_refuses_the_upload(tmp_path, monkeypatch):
    def sync(fd):
        if stat.S_ISDIR(os.fstat(fd).st_mode):
            raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(os, "fsync", sync)
    upload = load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print).create("a", 3)
    with pytest.raises(OSError, match="Input/output error"):
        upload.save()
    upload.discard()


def test_a_current_directory_that_is_removed_is_one_line_at_the_start(spawn_after):
    leave = "os.mkdir('gone'); os.chdir('gone'); os.rmdir('../gone')"
    server = spawn_after(leave, SERVER, 0)
    assert server.wait() == 2
    assert server.err == "server.py: cannot use the folder '.': No such file or directory\n"
