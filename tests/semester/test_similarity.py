"""Copies are listed for review, and cost nothing."""

import ast
import builtins
import re
import shutil

import pytest

from labtools.catalog import OPTIONAL, REQUIRED, ROOT, full_folder, label, plain_folder
from labtools.course.starter import starter
from labtools.datatypes import files
from labtools.datatypes.results import LabResult
from labtools.grading.loader import gaps
from labtools.grading.submissions import Student
from labtools.grading.submissions.submission import Receipt
from labtools.semester.similarity import comparison
from labtools.semester.storage.record import Semester, Work
from tests.grading.samples import lab_files, put
from tests.semester.released import releases_since, unpack_handout
from tests.support.edits import copy_to_edit
from tests.support.similarity import needs_copydetect

pytestmark = needs_copydetect


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.setattr(comparison, "is_available", lambda: True)
    return teacher


def disguised(files):
    """Return sources without their comments, and with other names."""
    copies = {}
    for name, text in files.items():
        without_comments = re.sub(r"  +# .*", "", text)
        copies[name] = re.sub(r"\b(sock|data|args|reply)\b", r"my_\1", without_comments)
    return copies


def own_work(student, lab):
    """Return a lab 1 that has the whole starter and the sources of an unrelated program."""
    files = {f"{student}/{name}": text for name, text in starter(1).items()}
    files = {
        name: text.replace("raise NotImplementedError", "print") for name, text in files.items()
    }
    return files | {f"{student}/own.py": (ROOT / lab / "client.py").read_text("utf-8")}


def likenesses(teacher):
    entries = re.findall(
        r'report.html">(\w+)</a>.*?% like ([\w ]+)', teacher.section("review"), re.S
    )
    return dict(entries)


def test_a_disguised_copy_of_our_solution_is_shown_beside_it_and_keeps_its_points(teacher):
    put(teacher.folder / "subs", disguised(lab_files(1, "ann/")))
    teacher.grade("subs")
    assert likenesses(teacher) == {"ann": "the plain solution"}
    assert teacher.marks() == {"ann": ["100"]}
    marked = re.findall("<mark>(.*)</mark>", (teacher.out / "similarity/lab1.html").read_text())
    assert any("my_" in line for line in marked) and "import socket" not in marked
    assert "like" not in (teacher.out / "ann/report.md").read_text()


def test_a_late_copy_is_found_and_the_starter_alone_makes_no_likeness(teacher):
    put(teacher.folder / "subs", own_work("ann", "lab03_zmq") | own_work("bob", "lab06_raft"))
    teacher.decide("bob,1,,,Well done")
    teacher.grade("subs")
    assert likenesses(teacher) == {}
    put(teacher.folder / "late", disguised(own_work("cy", "lab06_raft")))
    teacher.grade("late")
    assert likenesses(teacher) == {"bob": "cy", "cy": "bob"}
    teacher.decide("bob,1,,-10,A day late")
    teacher.grade("late")
    assert likenesses(teacher) == {"bob": "cy", "cy": "bob"}
    teacher.decide("bob,1,,,Both have explained their code")
    teacher.grade("late")
    assert likenesses(teacher) == {"cy": "bob"}


def renamed(source):
    """Return a source as an editor writes it anew, with other names for all its variables."""
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.arg) and node.arg != "self":
            node.arg += "_2"
        elif isinstance(node, ast.Name) and node.id not in ("self", *dir(builtins)):
            node.id += "_2"
    return ast.unparse(tree)


@pytest.mark.slow
@pytest.mark.parametrize("lab", [*REQUIRED, *OPTIONAL])
def test_a_renamed_copy_of_each_solution_is_found_but_no_renamed_starter(teacher, lab):
    plain = plain_folder(lab)
    full = full_folder(lab)
    works = {"ann": (plain, 9), "bob": (full, 9), "cy": (plain, 0)}
    sources = {}
    for name, (folder, upto) in works.items():
        paths = [path for path in files.sources(folder) if path.parent == folder]
        texts = {path.name: path.read_text("utf-8") for path in paths}
        sources[name] = {file: renamed(gaps.solved(texts[file], upto)) for file in texts}
    found = compared(teacher, lab, **sources)
    assert found.keys() == {("ann", "the plain solution"), ("bob", "the full solution")}


@pytest.mark.slow
@pytest.mark.parametrize("lab, file", [(5, "core/member.py"), (6, "core/raft.py")])
def test_a_copy_from_a_subfolder_of_the_full_solution_is_found(teacher, lab, file):
    text = renamed((full_folder(lab) / file).read_text("utf-8"))
    assert compared(teacher, lab, ann={"mine.py": text}).keys() == {("ann", "the full solution")}


def plain(lab):
    paths = files.sources(plain_folder(lab))
    return {path.name: gaps.solved(path.read_text("utf-8")) for path in paths}


def compared(teacher, lab, **works):
    """Return the percent of each match among these sources, by its two names."""
    term = Semester(teacher.out)
    for name, sources in works.items():
        work = Work(Receipt(), LabResult(lab, ""), upload=name, sources=sources)
        term.open_account(name, Student(name), "").works.append(work)
    matches = comparison.compare(term, lab, True)
    return {(match.name, match.other): match.percent for match in matches}


@pytest.mark.slow
def test_two_copies_of_our_solution_are_also_paired_until_the_teacher_comments(teacher):
    put(teacher.folder / "subs", lab_files(1, "ann/") | lab_files(1, "bob/"))
    teacher.grade("subs")
    found = re.findall(r"100 % like ([\w ]+)", teacher.section("review"))
    assert sorted(found) == ["ann", "bob", "the plain solution", "the plain solution"]
    teacher.decide("bob,1,,,Explained")
    teacher.grade("subs")
    assert list(likenesses(teacher)) == ["ann"]


@pytest.mark.slow
def test_equal_submissions_are_paired_though_a_third_has_a_part_of_them(teacher):
    part = (ROOT / "lab06_raft/core/log.py").read_text("utf-8")
    rest = (ROOT / "lab06_raft/core/raft.py").read_text("utf-8")
    whole = {"a.py": part, "b.py": rest}
    found = compared(teacher, 1, ann={"a.py": part}, bob=whole, cy=whole)
    assert {("bob", "cy"), ("cy", "bob")} <= found.keys()


@pytest.mark.slow
@pytest.mark.parametrize(
    "path, is_compared",
    [("core/tcp.py", True), ("a/b/c.py", True), ("env/bin/tool.py", False), ("lab4/x.py", False)],
)
def test_subfolders_are_compared_but_for_environments_and_other_labs(teacher, path, is_compared):
    files = own_work("ann", "lab03_zmq") | lab_files(4, "ann/lab4/") | {"ann/env/pyvenv.cfg": ""}
    files |= {"ann/own.py": "", f"ann/{path}": "".join(plain(1).values())}
    put(teacher.folder / "subs", files | own_work("bob", "lab06_raft"))
    teacher.grade("subs", "--labs", "1")
    assert likenesses(teacher) == ({"ann": "the plain solution"} if is_compared else {})


class WithoutNotes(ast.NodeTransformer):
    """Removes annotations and docstrings."""

    def visit(self, node):
        node = self.generic_visit(node)
        if isinstance(node, ast.AnnAssign) and node.value:
            return ast.Assign([node.target], node.value, lineno=0)
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef):
            body = node.body[1:] if ast.get_docstring(node) else node.body
            node.body = body or [ast.Pass()]
        node.returns = None
        if isinstance(node, ast.arg):
            node.annotation = None
        return node


@pytest.mark.slow
@pytest.mark.parametrize("lab", [*REQUIRED, *OPTIONAL])
def test_annotations_and_docstrings_make_no_difference(teacher, lab):
    bare = {}
    rewritten = {}
    for name, text in plain(lab).items():
        bare[name] = ast.unparse(WithoutNotes().visit(ast.parse(text)))
        rewritten[name] = ast.unparse(ast.parse(text))
    found = compared(teacher, lab, ann=bare, bob=rewritten)
    assert found["ann", "bob"] == 100
    assert found["ann", "the plain solution"] == found["bob", "the plain solution"]


@pytest.mark.slow
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("head", ["", "\n\n", "# é\f\u2028 #\n", "def broken(:\n"])
def test_exactly_the_copied_lines_are_marked(teacher, end, head):
    copied = ["class Copied:", *(f"    a = b[{n}] + c({n}, {n} * d)" for n in range(20))]

    def source(own):
        lines = [f"{own}({own})  # line {n}" for n in range(60)]
        return {"a.py": "\n".join([head, *lines, *copied, *lines]).replace("\n", end), "b.py": ""}

    compared(teacher, 1, ann=source("1"), bob=source("not 2"))
    page = (teacher.out / "similarity/lab1.html").read_text("utf-8")
    marked = re.findall("<mark>(.*)</mark>", page)
    assert [line for line in marked if "line 59" not in line] == copied * 2


@pytest.mark.slow
def test_a_solution_that_the_teacher_adds_is_compared_too(teacher):
    put(teacher.folder / "subs", own_work("ann", "lab03_zmq"))
    teacher.grade("subs")
    shutil.copytree(teacher.folder / "subs/ann", teacher.out / "similarity/lab1/old")
    teacher.grade("subs")
    assert likenesses(teacher) == {"ann": "the solution old"}


@pytest.mark.slow
def test_a_copy_of_the_solution_of_a_teacher_s_own_lab_links_to_its_page(teacher):
    lab = copy_to_edit(ROOT / "labtools/course/examples/nim", teacher.folder / "nim")
    source = (lab / "solution/server.py").read_text("utf-8")
    put(teacher.folder / "subs", {"ann/server.py": renamed(source)})
    teacher.write("rubric.csv", "lab,test,points\nnim,games_start,10\n")
    teacher.grade("subs", "--labs", lab)
    assert likenesses(teacher) == {"ann": "your solution"}
    [link] = re.findall(r'href="(similarity[^#]*)#', teacher.section("review"))
    assert (teacher.out / link).is_file()


@pytest.mark.parametrize("release", releases_since("1.13.0"))
@pytest.mark.parametrize("lab", [*REQUIRED, *OPTIONAL], ids=label)
def test_nothing_of_an_earlier_starter_counts_as_a_students_own(teacher, tmp_path, lab, release):
    from labtools.semester.similarity.pairing import Comparison

    _, given = comparison._solutions(lab, tmp_path)
    folder = unpack_handout(release, f"starters/lab{label(lab)}", tmp_path / "earlier")
    earlier = {path.name: path.read_text("utf-8") for path in folder.glob("*.py")}
    assert len(Comparison(given, {}).read("ann", "Ann", "ann", earlier).runs) == 0
