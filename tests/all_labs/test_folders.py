"""The folders of the labs: each runs alone, and copied files are identical."""

import subprocess

import pytest

from labtools.catalog import ROOT
from tests import copies
from tests.all_labs.scripts import SERVERS
from tests.support.edits import copy_to_edit
from tests.support.machine import needs_programs


@pytest.mark.parametrize("script, arguments", SERVERS)
def test_a_copy_of_the_folder_elsewhere_runs_from_anywhere(spawn, script, arguments, tmp_path):
    folder, name = script.split("/")
    copy = copy_to_edit(ROOT / folder, tmp_path / "ailleurs é" / folder)
    process = spawn(copy / name, *arguments, cwd=tmp_path)
    process.port()


@pytest.mark.slow
@needs_programs("git")
def test_no_generated_file_is_committed():
    listed = subprocess.run(["git", "ls-files", "*_pb2*"], cwd=ROOT, capture_output=True)
    if listed.returncode:
        pytest.skip("needs a git clone of this user")
    assert not listed.stdout


def test_copied_files_are_identical():
    assert copies.stale() == [], "edit the first file of each pair, then run `make copies`"


def test_each_shared_file_names_its_source():
    for source in {source for source, _ in copies.pairs()}:
        assert source.read_text("utf-8") == copies.with_header(source), "run `make copies`"


def test_the_copies_are_marked_as_generated_and_no_other_file():
    text = (ROOT / ".gitattributes").read_text()
    patterns = [line.split()[0] for line in text.splitlines() if "linguist-generated" in line]
    marked = {file for pattern in patterns for file in ROOT.glob(pattern.lstrip("/"))}
    assert marked == {copy for _, copy in copies.pairs()}, "run `make copies`"


def test_make_copies_renews_and_adds_copies_and_deletes_nothing(tmp_path, monkeypatch):
    monkeypatch.setattr(copies, "SHARED", {"lab05_chord/cli/output.py": (1, 2)})
    for lab in "lab01_udp", "lab05_chord":
        (tmp_path / lab / "cli").mkdir(parents=True)
    (tmp_path / "lab05_chord/cli/output.py").write_text("new")
    (tmp_path / "lab01_udp/cli/output.py").write_text("old")
    (tmp_path / "lab01_udp/cli/mine.py").write_text("mine")
    copies.refresh(tmp_path)
    copies.refresh(tmp_path)  # adds no second header
    header = f"# {copies.SHARED_NOTE} edit lab05_chord/cli/output.py, then run `make copies`."
    assert [file.read_text() for file in tmp_path.glob("*/cli/output.py")] == [f"{header}\nnew"] * 3
    assert (tmp_path / "lab01_udp/cli/mine.py").read_text() == "mine"


def test_each_config_has_a_line_for_each_server_and_no_other():
    for config in ROOT.glob("lab06_raft/**/config.conf"):
        assert [line.split()[0] for line in config.read_text().splitlines()] == ["0", "1", "2"]
