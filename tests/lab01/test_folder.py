"""Lab 1: the server's folder is removed, renamed or replaced while the server runs."""

import os
import re
import shutil

import pytest

from labtools.catalog import ROOT
from tests.lab01.peers import SERVER
from tests.support.harness import load


@pytest.fixture(params=["absolute", "relative", "current"])
def server(request, spawn, folder):
    if request.param == "current":
        return spawn(SERVER, 0, cwd=folder)
    path = folder if request.param == "absolute" else folder.name
    return spawn(SERVER, 0, "--dir", path, cwd=folder.parent)


def test_a_folder_that_is_made_again_gets_the_next_upload(client, folder):
    folder.rmdir()
    folder.mkdir()
    client.start(b"a", 0)
    assert os.listdir(folder) == ["a"]


def test_a_refusal_names_the_removed_folder_until_it_is_back(server, client, folder):
    folder.rmdir()
    reason = re.escape(f"a: the folder '{folder}' was removed: make it again")
    assert client.is_refused(b"s | 0 | a | 0", server, reason)
    folder.mkdir()
    client.start(b"a", 0)
    assert os.listdir(folder) == ["a"]


def test_an_upload_that_is_removed_with_its_folder_is_not_acknowledged(server, client, folder):
    client.start(b"a", 2)
    shutil.rmtree(folder)
    folder.mkdir()
    assert client.is_refused(b"d | 1 | ab", server, "its folder was removed during the upload")
    client.start(b"a", 2)
    assert client.ask(b"d | 1 | ab") == b"a | 2" and (folder / "a").read_bytes() == b"ab"


def test_a_renamed_folder_gets_the_uploads_until_another_has_its_path(client, folder):
    moved = folder.rename(folder.with_name("moved"))
    client.start(b"a", 0)
    folder.mkdir()
    client.start(b"b", 0)
    assert (os.listdir(moved), os.listdir(folder)) == (["a"], ["b"])


def opened(path):
    return load(ROOT / "lab01_udp/files.py").Folder(path, print)


def test_an_upload_ends_in_the_folder_in_which_it_began(folder):
    create = opened(folder).create
    saved = create("a", 0)
    discarded = create("b", 0)
    moved = folder.rename(folder.with_name("moved"))
    folder.mkdir()
    create("c", 0).save()
    saved.save()
    discarded.discard()
    assert (os.listdir(moved), os.listdir(folder)) == (["a"], ["c"])


def test_a_link_to_the_folder_may_get_another_target(tmp_path, folder):
    link = tmp_path / "link"
    link.symlink_to(tmp_path)
    create = opened(link).create
    link.unlink()
    link.symlink_to(folder)
    create("a", 0).save()
    assert os.listdir(folder) == ["a"]


def test_a_refusal_names_a_folder_that_has_become_read_only(folder, monkeypatch):
    create = opened(folder).create
    monkeypatch.setattr(os, "access", lambda *args, **options: False)  # Root ignores the mode.
    with pytest.raises(OSError, match="cannot use the folder '.*there': Permission denied"):
        create("a", 0)
