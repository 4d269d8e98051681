"""`labs check` tells the author of a server that expects another start what to change."""

import subprocess
import sys

import pytest

from labtools.rules.start_advice import Start, leftover_state
from tests.simulation.planted import edited

IMPORT = "import grpc\n"


def checked(lab, folder, *options):
    command = [sys.executable, "-m", "labtools", "check", lab, folder, *options]
    done = subprocess.run(command, capture_output=True, text=True)
    return " ".join(done.stdout.split())


@pytest.mark.parametrize("line", ["0 localhost:7000", "1 localhost 7000", "[nodes]"])
def test_an_own_config_that_begins_differently_is_quoted(tmp_path, line):
    (tmp_path / "Config.conf").write_text(f"# The servers\n{line}\n")
    assert f"`{line}`" in " ".join(Start("server.py ID", tmp_path).advice())


@pytest.mark.parametrize("text", ["", "\ufeff0\tlocalhost  7000 # first\r\n"])
def test_an_own_config_like_ours_is_not_mentioned(tmp_path, text):
    (tmp_path / "config.conf").write_bytes(text.encode())
    assert "Your own" not in " ".join(Start("server.py ID", tmp_path).advice())


def test_sources_and_documents_are_no_leftover_state(tmp_path):
    for name in "server.py", "README.txt", "requirements.txt", "config.conf":
        (tmp_path / name).write_text("9")
    assert not leftover_state(tmp_path, 9)


@pytest.mark.slow
@pytest.mark.parametrize("lab", ["6", "6b", "6c"])
def test_a_server_that_does_not_start_is_told_what_it_got(tmp_path, lab):
    folder = edited(tmp_path, lab)
    (folder / "server.py").write_text("import os\nimport raft_pb2\nos.environ['PEERS']\n")
    text = checked(lab, folder, "-x")
    assert "started as `server.py ID" in text and "there is no other input." in text


@pytest.mark.slow
def test_a_file_with_the_term_of_a_new_server_is_named(tmp_path):
    load = "self.current_term = int(Path('saved').read_text())"
    folder = edited(tmp_path, 6, ("server.py", "self.current_term = 0", load))
    (folder / "saved").write_text("31")
    (folder / "notes.txt").write_text("Hand it in.")
    text = checked("6", folder, "--only", "R1")
    assert "first reply has term 31" in text and "see saved." in text


@pytest.mark.slow
def test_a_missing_package_gets_its_option_and_no_advice_on_the_start(tmp_path):
    folder = edited(tmp_path, 6, ("server.py", IMPORT, f"{IMPORT}import yaml\n"))
    text = checked("6", folder, "-x")
    assert "--with pyyaml" in text and "Remark" not in text
