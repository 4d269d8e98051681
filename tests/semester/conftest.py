"""A teacher with one OUT, whose grader reads each work's verdicts from a comment in it."""

import contextlib
import csv
import io
import itertools
import os
import re
import shlex
import time
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from labtools.datatypes.jobs import Outcome
from labtools.grading.commands import cli
from labtools.semester.commands import grade_class as grading
from labtools.semester.similarity import comparison
from labtools.semester.storage import basis
from tests.grading.fixtures import *  # noqa: F403
from tests.grading.samples import contents, put, zipped
from tests.grading.scripted import ScriptedMachine
from tests.semester.released import unpack_course
from tests.semester.works import CHECKS, RUBRIC, canvas

DAY = 86400  # seconds
READING = """
from tests.semester.conftest import *
cli.this_machine = lambda args: contextlib.nullcontext(ReadingMachine())
comparison.is_available = lambda: False
raise SystemExit(grading.main())
"""


class ReadingMachine(ScriptedMachine):
    """Fails the checks that a work's server names, with the rest of that line as what was seen."""

    def run(self, job, rank, alone, owner, **hooks):
        outcome = super().run(job, rank, alone, owner)
        _, named, rest = Path(job.folder, "server.py").read_text().partition(f"# {job.test}:")
        return Outcome("failed", seen=rest.split("\n")[0], certain=True) if named else outcome


class Killed(BaseException):
    pass


def shows_hidden_check(lab):
    report = Path("out/ann/report.html").read_text("utf-8")
    return bool(re.search(rf"\b{CHECKS[lab][1]}\b", report))


def offered(said):
    """Return the arguments of the commands that a run has printed."""
    start = "    labs grade "
    return [line.removeprefix(start) for line in said.splitlines() if line.startswith(start)]


class Teacher:
    def __init__(self, folder, machine, capsys):
        self.folder = folder
        self.out = folder / "out"
        self.machine = machine
        self._capsys = capsys
        self._days = itertools.count(20_000)
        self.write("rubric.csv", RUBRIC)

    def write(self, name, content):
        """Save a file, a day after the one before."""
        path = put(self.folder, {name: content}) / name
        date = next(self._days) * DAY
        os.utime(path, (date, date))
        return path

    def export(self, name, content, age=0):
        """Save a roster that was downloaded from the LMS just now, or some seconds ago."""
        path = put(self.folder, {name: content}) / name
        date = time.time() - age
        os.utime(path, (date, date))
        return path

    def download(self, name, *works):
        files = {}
        for work in works:
            files |= work
        return self.write(name, zipped(files))

    def decide(self, *rows, columns="points,adjust,comment,work"):
        self.write("out/overrides.csv", "\n".join([f"submission,lab,{columns}", *rows]))

    def grade(self, subs, *more, status=0):
        """Run `labs grade`; return what it says."""
        self.machine.jobs.clear()
        words = self.folder / subs, self.out, "--rubric", self.folder / "rubric.csv", *more
        ended = grading.main(list(map(str, words)))
        said = self._capsys.readouterr().err
        assert ended == status, said
        return said

    def run(self, arguments, status=0):
        """Run `labs grade` with just these arguments; return all that it prints."""
        self.machine.jobs.clear()
        self._capsys.readouterr()
        ended = grading.main(shlex.split(arguments))
        said = "".join(self._capsys.readouterr())
        assert ended == status, said
        return said

    def answer(self, arguments, reply, status=0):
        """Do as `run`, at a terminal at which the teacher types this if asked."""
        with (
            mock.patch("labtools.semester.commands.removing.is_at_terminal", return_value=True),
            mock.patch("sys.stdin", io.StringIO(reply)),
        ):
            return self.run(arguments, status)

    def stopped(self, arguments):
        """Run a command that must change nothing; return all that it prints."""
        before = contents(self.out)
        said = self.run(arguments, status=2)
        assert contents(self.out) == before
        return said

    def resume(self, course, grader):
        """Take over the files and the OUT of a course in released/courses/."""
        unpack_course(course, grader, self.folder)
        self._days = itertools.count(20_050)  # after those on which that course has saved files

    def killed_at_each_write(self, subs, *more):
        """Yield after each run that has gone on from one that had ended at its next write."""
        files = contents(self.out)
        for writes in itertools.count():
            self.out = put(self.folder / f"out{writes}", files)
            effects = [mock.DEFAULT] * writes + [Killed] * 100
            with (
                mock.patch("os.replace", wraps=os.replace, side_effect=effects),
                contextlib.suppress(Killed),
            ):
                self.grade(subs, *more)
                assert writes > 5
                return
            self.grade(subs, *more)
            yield

    @property
    def graded(self):
        """The number of labs that the last run has graded."""
        return len(self.machine.jobs["gate"])

    def table(self, name="gradebook.csv"):
        return list(csv.reader(io.StringIO((self.out / name).read_text("utf-8-sig"))))

    def marks(self):
        """Return the cells of the labs in summary.csv, by student."""
        header, *rows = self.table("summary.csv")
        return {row[0]: row[1 : header.index("points")] for row in rows}

    def points(self):
        """Return the marks of the first lab as numbers, by student."""
        return {name: int(cells[0]) for name, cells in self.marks().items()}

    def section(self, name):
        page = (self.out / "index.html").read_text("utf-8")
        return page.partition(f'<section id="{name}">')[2].partition("</section>")[0]


@pytest.fixture
def teacher(tmp_path, monkeypatch, capsys):
    machine = ReadingMachine()
    monkeypatch.setattr(cli, "this_machine", lambda args: contextlib.nullcontext(machine))
    monkeypatch.setattr(comparison, "is_available", lambda: False)
    return Teacher(tmp_path, machine, capsys)


@pytest.fixture
def pip(monkeypatch):
    """Let `--with` install nothing; return the result that its pip gets, which a test may edit."""
    result = SimpleNamespace(returncode=0)
    monkeypatch.setattr(cli, "_installer", lambda: ["pip"])
    monkeypatch.setattr(cli, "subprocess", SimpleNamespace(run=lambda *_, **__: result))
    return result


@pytest.fixture
def week1(teacher):
    """A teacher who has graded week1.zip, which a module's own `teacher` provides."""
    teacher.run("week1.zip out --labs 1 --rubric rubric.csv")
    return teacher


@pytest.fixture
def upgraded(teacher, monkeypatch):
    """A teacher whose earlier grader gave 40 points to work that is worth 100."""
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.machine.outcomes["start_is_acked"] = [Outcome("failed", certain=True)]
    teacher.grade("week1.zip")
    monkeypatch.setattr(basis, "edition", lambda: "next")
    return teacher
