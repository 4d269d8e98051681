"""Lab 1: an upload does not change the lab's own programs, and replaces every other file."""

import itertools
import os
import shutil

import pytest

from labtools.catalog import ROOT
from tests.lab01.peers import CLIENT, RawClient, unfinished

REASON = "the file could replace or hide a module"


@pytest.fixture
def lab(tmp_path):
    """A copy of the lab's folder."""
    ignore = shutil.ignore_patterns("__pycache__")
    return shutil.copytree(ROOT / "lab01_udp", tmp_path / "lab", ignore=ignore)


@pytest.fixture
def server(spawn, lab):
    """A server that is started in its own folder, as in the README."""
    return spawn(lab / "server.py", 0, cwd=lab)


def contents(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.is_file()}


def assert_refused(server, port, folder, names):
    """Send an empty file under each name; it is saved at once unless the server refuses it."""
    before = contents(folder)
    with RawClient(port) as client:
        for name in names:
            assert client.is_refused(f"s | 0 | {name} | 0".encode(), server, f"{name}: {REASON}")
    assert contents(folder) == before


def assert_stored(port, folder, names):
    """Send two files under each name; the second must replace the first."""
    for name, content in itertools.product(names, [b"first", b"second"]):
        with RawClient(port) as client:
            client.start(name.encode(), len(content))
            assert client.ask(b"d | 1 | " + content) == b"a | 2"
        assert (folder / name).read_bytes() == content


def test_no_source_of_the_lab_is_replaced(spawn, lab):
    for folder in {path.parent for path in lab.rglob("*.py")}:
        server = spawn(lab / "server.py", 0, cwd=folder)
        assert_refused(server, server.port(), folder, [path.name for path in folder.glob("*.py")])


def test_a_source_is_refused_in_any_case_of_letters(server, lab):
    assert_refused(server, server.port(), lab, ["Server.py", "FILES.PY"])


def test_a_new_file_that_would_hide_a_module_is_refused(server, lab):
    assert_refused(server, server.port(), lab, ["socket.py", "copy.py", "msvcrt.py", "socket.pyc"])


def test_the_sources_are_safe_behind_a_link_to_their_folder(spawn, lab, tmp_path):
    (tmp_path / "link").symlink_to(lab)
    server = spawn(lab / "server.py", 0, "--dir", "link", cwd=tmp_path)
    assert_refused(server, server.port(), lab, ["server.py"])


def test_other_files_beside_the_sources_are_stored_and_replaced(server, lab):
    names = ["homework.py", "test.py", "server.txt", "server.py.old", "server", "README.md"]
    assert_stored(server.port(), lab, names)


@pytest.mark.parametrize("path", ["elsewhere", "lab/uploads"])
def test_the_name_of_a_source_is_ordinary_in_another_folder(spawn, lab, tmp_path, path):
    folder = tmp_path / path
    folder.mkdir()
    server = spawn(lab / "server.py", 0, "--dir", folder, cwd=lab)
    names = ["server.py", "socket.py"]
    assert_stored(server.port(), folder, names)


@pytest.mark.parametrize("link", [os.symlink, os.link])
def test_an_upload_replaces_a_link_to_a_source_and_not_the_source(spawn, lab, folder, link):
    before = contents(lab)
    link(lab / "server.py", folder / "server.py")
    server = spawn(lab / "server.py", 0, cwd=folder)
    assert_stored(server.port(), folder, ["server.py"])
    assert contents(lab) == before


def test_a_copy_of_the_lab_without_the_plain_solution_takes_uploads(spawn, lab):
    shutil.rmtree(lab / "plain")
    server = spawn(lab / "server.py", 0, cwd=lab)
    assert_stored(server.port(), lab, ["homework.py"])


def test_a_refused_client_fails_and_points_to_the_reason(server, spawn, lab, source):
    client = spawn(CLIENT, f"127.0.0.1:{server.port()}", source, "server.py")
    assert client.wait() == 1
    assert "refused the file" in client.err and REASON in server.err
    assert not unfinished(lab)
