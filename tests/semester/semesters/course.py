"""A teacher's folder with a clock of its own, in which `labs grade` runs on scripted checks."""

import contextlib
import csv
import html
import io
import os
import re
import shlex
import tempfile
from pathlib import Path
from unittest import mock

from labtools.grading.commands import cli
from labtools.semester.commands import grade_class
from labtools.semester.similarity import comparison
from tests.grading.samples import put, zipped
from tests.semester.conftest import DAY, ReadingMachine

STEP = 600  # seconds between two things that happen; Moodle ignores up to 60


class Course(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.now = 20_000 * DAY
        self.machine = ReadingMachine()
        self.said = ""
        self.status = 0
        self.enter_context(contextlib.chdir(self.enter_context(tempfile.TemporaryDirectory())))
        this_machine = contextlib.nullcontext(self.machine)
        self.enter_context(mock.patch.object(cli, "this_machine", lambda args: this_machine))
        self.enter_context(mock.patch.object(comparison, "is_available", lambda: False))
        self.enter_context(mock.patch("os.fsync", lambda file: None))

    def later(self):
        self.now += STEP
        return self.now

    def write(self, name, lines):
        self._save(name, "".join(f"{line}\n" for line in lines))

    def download(self, name, files):
        self._save(name, zipped(files))

    def _save(self, name, content):
        put(Path(), {name: content})
        os.utime(name, (self.later(), self.now))

    def grade(self, arguments):
        self.machine.jobs.clear()
        now = self.later()
        output = io.StringIO()
        with (
            contextlib.redirect_stdout(output),
            contextlib.redirect_stderr(output),
            mock.patch("time.time", lambda: now),
        ):
            self.status = grade_class.main(shlex.split(arguments))
        self.said = output.getvalue()
        assert "labs grade: " not in self.said, self.said

    @property
    def has_started_programs(self):
        return any(self.machine.jobs.values())

    def gradebook(self):
        return list(csv.DictReader(Path("out/gradebook.csv").read_text("utf-8-sig").splitlines()))

    def to_review(self, name):
        """Return a student's entries under "Needs review"."""
        page = Path("out/index.html").read_text("utf-8")
        entries = re.search(rf"(?s)>{name}</a></dt>(.*?)</dd>", page)
        return set(map(html.unescape, re.findall("<div>(Lab[^<]*)", entries[1] if entries else "")))
