"""Copies are listed for review, and cost nothing."""

import re

import pytest

from labtools.catalog import ROOT
from labtools.course.starter import starter
from labtools.grading.term import similarity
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
    teacher.decide("bob,1,,,Both have explained their code")
    teacher.grade("late")
    assert likenesses(teacher) == {"cy": "bob"}
