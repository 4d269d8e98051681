"""Large tables, deep expressions and deep folders among a student's files disturb nothing else."""

import ast
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from labtools.catalog import plain_folder
from labtools.checks.lab02.used_names import names_used_by, uses_thread
from labtools.common.parsing import MAX_PARSED
from labtools.datatypes.files import MAX_FOLDERS, sources
from labtools.grading.loader import known
from labtools.grading.runner import machine, stray_imports
from labtools.grading.runner.given_lines import given_lines
from labtools.grading.runner.source import Sources, breakpoints
from labtools.grading.submissions import Unusable, digest, find, find_lab, pack, unpack
from labtools.semester.inputs.splitting import collect
from labtools.semester.similarity.comparable import bare_code
from tests.grading.samples import lab_files, put, zipped
from tests.grading.scripted import python
from tests.support.edits import copy_to_edit

TABLE = "import test  # no breakpoint\nTABLE = [\n" + "1000003,\n" * (MAX_PARSED // 9) + "]\n"
THREAD = "import threading\nthreading.Thread().start()\n"
# Python runs these, but a recursive walk of their trees fails.
DEEP = {
    "sum": "x = " + "1 + " * 1500 + "1\n",
    "condition": "if " + "1 + " * 1500 + "1: pass\n",
    "attributes": "x = a" + ".b" * 1500 + "\n",
    "subscripts": "x = a" + "[0]" * 1500 + "\n",
    "branches": "if x: pass\n" + "elif x: pass\n" * 1100,
}
TOO_DEEP = {"longer sum": "x = " + "1+" * 20_000 + "1\n", "signs": "x = " + "-" * 20_000 + "1\n"}
TOO_MANY = f"more than {MAX_FOLDERS} folders inside one another"


def test_a_large_table_that_nothing_imports_is_never_parsed(tmp_path, monkeypatch):
    put(tmp_path, {"server.py": THREAD, "table.py": TABLE})
    parse = Mock(wraps=ast.parse)
    monkeypatch.setattr(ast, "parse", parse)
    stray_imports.remove(sources(tmp_path))
    breakpoints(tmp_path / "table.py")
    names_used_by(tmp_path, tmp_path / "server.py")
    given_lines(known.get(2), Sources(tmp_path))
    assert max(len(call.args[0]) for call in parse.call_args_list) < len(TABLE)


def test_an_import_of_a_large_table_is_no_stray_one(tmp_path):
    put(tmp_path, {"server.py": "from table import TABLE\n", "table.py": TABLE})
    assert stray_imports.remove(sources(tmp_path)) == []


@pytest.mark.parametrize("more", [TABLE, *DEEP.values()], ids=["table", *DEEP])
def test_the_threads_of_a_server_count_whatever_else_it_has(tmp_path, more):
    put(tmp_path, {"server.py": f"import helper\n{THREAD}{more}", "helper.py": more})
    assert uses_thread(names_used_by(tmp_path, tmp_path / "server.py"))


@pytest.mark.parametrize("name", DEEP | TOO_DEEP)
def test_a_deep_draft_changes_nothing_that_is_read_from_the_other_files(tmp_path, name):
    folder = tmp_path / "lab2"
    copy_to_edit(plain_folder(2), folder)
    given = given_lines(known.get(2), Sources(folder))
    draft = "import os\n" + (DEEP | TOO_DEEP)[name]
    put(folder, {"draft.py": draft})
    assert given and given_lines(known.get(2), Sources(folder)) == given
    assert uses_thread(names_used_by(folder, folder / "server.py"))
    assert stray_imports.remove(sources(folder)) == []
    assert bare_code(draft) == draft.rstrip()


@pytest.fixture
def nest():
    """Make 1100 folders inside one another, which neither shutil nor pytest can remove."""
    tops = []

    def make(top):
        tops.append(top)
        subprocess.run(["mkdir", "-p", top / ("d/" * 1100)], check=True)

    yield make
    subprocess.run(["rm", "-rf", *tops], check=True)


@pytest.mark.parametrize("name", ["ann", "ann.zip"])
def test_a_lab_is_found_up_to_the_limit_of_folders_and_no_deeper(tmp_path, name):
    def labs_at(depth):
        files = lab_files(1, "d/" * depth)
        subs = tmp_path / str(depth)
        if name == "ann":
            put(subs / name, files)
        else:
            put(subs, {name: zipped(files)})
        return find(unpack(subs / name, subs / "unpacked").folder)

    assert 1 in labs_at(MAX_FOLDERS)
    with pytest.raises(Unusable, match=TOO_MANY):
        labs_at(MAX_FOLDERS + 1)


@pytest.mark.slow
@pytest.mark.linux
def test_very_deep_folders_can_be_listed_hashed_and_sent_to_a_worker(tmp_path, nest):
    nest(tmp_path / "subs" / "ann")
    ann = collect(tmp_path / "subs", tmp_path / "scratch").submissions["ann"].path
    assert digest(ann)
    name, content = pack(ann)
    with pytest.raises(Unusable, match=TOO_MANY):
        unpack(put(tmp_path, {name: content}) / name, tmp_path / "unpacked")


@pytest.mark.slow
@pytest.mark.linux
def test_labs_check_refuses_deep_folders_unless_they_are_no_work(tmp_path, nest):
    put(tmp_path, lab_files(1))
    nest(tmp_path / ".venv")
    assert Sources(find_lab(tmp_path, 1).folder).files.keys() == {"client.py", "server.py"}
    nest(tmp_path / "data")
    with pytest.raises(Unusable, match=f"{TOO_MANY}, in data/d"):
        find_lab(tmp_path, 1)


@pytest.mark.slow
@pytest.mark.linux
def test_deep_folders_that_a_program_has_made_do_not_end_the_run(tmp_path, nest):
    with machine._temporary("", tmp_path) as home:
        nest(Path(home))
    with machine._temporary("", tmp_path) as next_home:
        put(Path(next_home), {"a/b.txt": ""})
    assert not Path(next_home).exists()


@pytest.mark.linux
@pytest.mark.slow
def test_deep_folders_leave_only_their_submission_unjudged(tmp_path, nest):
    subs = put(tmp_path / "subs", {"ann/notes.zip": zipped({"a.txt": ""}), "bob/notes.txt": ""})
    nest(subs / "ann" / "data")
    result = python("labtools", "grade", subs, tmp_path / "out", "--labs", "1")
    assert "ann: Lab 1 is held" in result.stderr and "bob: Lab 1 is held" not in result.stderr
    assert TOO_MANY in (tmp_path / "out" / "ann" / "report.md").read_text()
    assert (tmp_path / "out" / "bob" / "report.md").exists()
