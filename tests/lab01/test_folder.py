"""Lab 1: the server's folder is removed or replaced while the server runs."""

import os
import re
import shutil

import pytest

from tests.lab01.peers import SERVER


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
