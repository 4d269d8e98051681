"""Copies are listed for review, and cost nothing."""

import ast
import builtins
import re
import shutil

import pytest

from labtools.catalog import PLAIN, REPLICATION, REQUIRED, ROOT, label
from labtools.course import gaps
from labtools.course.starter import starter
from labtools.grading import known
from labtools.grading.results import LabResult
from labtools.grading.submissions import Student
from labtools.grading.submissions.exports import Receipt
from labtools.grading.term import similarity
from labtools.grading.term.record import Term, Work
from tests.grading.samples import lab_files, put

pytestmark = pytest.mark.slow


@pytest.fixture
def teacher(teacher, monkeypatch):
    pytest.importorskip("copydetect", reason="needs the extra `similarity`")
    monkeypatch.setattr(similarity, "is_available", lambda: True)
    return teacher


def disguised(files):
    """Return sources without their comments, and with other names."""
    return {
        name: re.sub(r"\b(sock|data|args|reply)\b", r"my_\1", re.sub(r"  +# .*", "", text))
        for name, text in files.items()
    }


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
    assert (likenesses(teacher), teacher.marks()) == (
        {"ann": "the plain solution"},
        {"ann": ["100"]},
    )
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


@pytest.mark.parametrize("lab", [*REQUIRED, REPLICATION])
def test_a_renamed_copy_of_each_solution_is_found_but_no_renamed_starter(teacher, lab):
    plain, [full] = PLAIN / f"lab{label(lab)}", ROOT.glob(f"lab0{label(lab)[0]}_*")
    works = {"ann": (plain, 9), "bob": (full, 9), "cy": (plain, 0)}
    term = Term(teacher.out)
    for name, (folder, upto) in works.items():
        texts = {path.name: path.read_text("utf-8") for path in folder.glob("*.py")}
        sources = {file: renamed(gaps.solved(texts[file], upto)) for file in texts}
        work = Work(Receipt(), LabResult(lab, ""), upload=name, sources=sources)
        term.open_account(name, Student(name), "").works.append(work)
    found = {match.name: match.other for match in similarity.compare(term, lab, True)}
    assert found == {"ann": "the plain solution", "bob": "the full solution"}


def test_a_solution_that_the_teacher_adds_is_compared_too(teacher):
    put(teacher.folder / "subs", own_work("ann", "lab03_zmq"))
    teacher.grade("subs")
    shutil.copytree(teacher.folder / "subs/ann", teacher.out / "similarity/lab1/old")
    teacher.grade("subs")
    assert likenesses(teacher) == {"ann": "the solution old"}


def test_a_copy_of_the_solution_of_a_teacher_s_own_lab_links_to_its_page(teacher, monkeypatch):
    known.every()
    monkeypatch.setattr(known, "_loaded", dict(known._loaded))  # Other tests must not know it.
    lab = shutil.copytree(PLAIN.with_name("example"), teacher.folder / "nim")
    source = (lab / "solution/server.py").read_text("utf-8")
    put(teacher.folder / "subs", {"ann/server.py": renamed(source)})
    teacher.write("rubric.csv", "lab,test,points\nnim,games_start,10\n")
    teacher.grade("subs", "--labs", lab)
    assert likenesses(teacher) == {"ann": "your solution"}
    [link] = re.findall(r'href="(similarity[^#]*)#', teacher.section("review"))
    assert (teacher.out / link).is_file()
