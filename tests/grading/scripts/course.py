"""A teacher's folder, with the downloads, the teacher's files and OUT."""

import contextlib
import itertools
import os
import shutil
import zlib
from collections.abc import Iterator
from pathlib import Path

from tests.grading.samples import put
from tests.grading.scripts.memory import Value
from tests.grading.scripts.steps import HandIn, Remove, Write


class Course:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._days = itertools.count(20_000)
        folder.mkdir(parents=True)

    def edit(self, step: Write | Remove | HandIn) -> None:
        if isinstance(step, Remove):
            (self.folder / step.name).unlink(missing_ok=True)
        elif isinstance(step, Write):
            put(self.folder, {step.name: step.text})
        else:
            self._hand_in(step)

    def word_for(self, value: Value | None) -> str | None:
        """Return what to type for a value. Another version of a file gets a name of its own."""
        if not value or value.text is None:
            return value and value.word
        path = self.folder / value.word
        if path.exists() and path.read_text() == value.text:
            return value.word
        name = f"version-{zlib.crc32(value.text.encode()):x}-{value.word}"
        put(self.folder, {name: value.text})
        return name

    @contextlib.contextmanager
    def with_lost_files(self, files: list[Value]) -> Iterator[None]:
        """Bring back for a while those files that are gone."""
        lost = {name: text for name, text in files if not (self.folder / name).exists()}
        put(self.folder, lost)
        yield
        for name in lost:
            (self.folder / name).unlink()

    @contextlib.contextmanager
    def on_trial(self) -> Iterator[None]:
        """Put all files back afterwards. A copy will not do, as the record has absolute paths."""
        backup = shutil.copytree(self.folder, self.folder.with_name("backup"))
        yield
        shutil.rmtree(self.folder)
        backup.rename(self.folder)

    def _hand_in(self, step: HandIn) -> None:
        date = next(self._days) * 86400  # It decides which of two submissions counts.
        for work in step.works:
            files = work.files()
            download = put(self.folder / step.download, files)
            for name in files:
                os.utime(download / name, (date, date))
