"""A teacher's folder with a clock of its own, in which `labs grade` runs on scripted checks."""

import contextlib
import csv
import io
import os
import shlex
import tempfile
import zipfile
from pathlib import Path
from unittest import mock

from labtools.grading.commands import cli
from labtools.semester.commands import grade_class
from labtools.semester.similarity import comparison
from tests.grading.samples import put, zipped
from tests.semester.conftest import DAY, ReadingMachine

STEP = 120  # seconds between two things that happen; Moodle ignores up to 60


class Course(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.now = 20_000 * DAY
        self.machine = ReadingMachine()
        self.said = ""
        self.status = 0
        self.log = []  # all that has happened, for the report of a failure
        self.enter_context(contextlib.chdir(self.enter_context(tempfile.TemporaryDirectory())))
        this_machine = contextlib.nullcontext(self.machine)
        self.enter_context(mock.patch.object(cli, "this_machine", lambda args: this_machine))
        self.enter_context(mock.patch.object(comparison, "is_available", lambda: False))
        self.enter_context(mock.patch("os.fsync", lambda file: None))
        self.enter_context(mock.patch("time.time", lambda: self.now))

    def later(self):
        self.now += STEP
        return self.now

    def write(self, name, lines):
        self.log.append("\n    ".join([f"{name}:", *lines]))
        self._save(name, "".join(f"{line}\n" for line in lines))

    def download(self, name, files):
        self._save(name, zipped(files))

    def _save(self, name, content):
        put(Path(), {name: content})
        os.utime(name, (self.later(), self.now))

    def grade(self, arguments):
        self.machine.jobs.clear()
        self.later()
        output = io.StringIO()
        with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            self.status = grade_class.main(shlex.split(arguments))
        self.said = output.getvalue()
        self.log.append(f"$ labs grade {arguments}\n{self.said}[{self.status}]")

    @property
    def has_stopped(self):
        return "labs grade: " in self.said

    @property
    def has_started_programs(self):
        return any(self.machine.jobs.values())


def lines_of(file):
    return Path(file).read_text("utf-8-sig").splitlines()


def delimiter_of(file):
    return ";" if ";" in lines_of(file)[0] else ","


def table(file):
    return list(csv.DictReader(lines_of(file), delimiter=delimiter_of(file), restval=""))


def summary(out):
    """Return each student's mark as summary.csv has it."""
    rows = table(f"{out}/summary.csv")
    return {row["submission"].partition("_")[0]: row["lab1"] for row in rows}


def files_in_feedback():
    if not Path("out/feedback.zip").exists():
        return []
    with zipfile.ZipFile("out/feedback.zip") as archive:
        return archive.namelist()
