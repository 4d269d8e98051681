"""Replace the names of removed students in their classmates' records and in the settings.

The files are edited as plain JSON, since those in the journal may have an older format.
"""

import contextlib
import json
import re
from collections.abc import Container, Sequence
from dataclasses import replace
from pathlib import Path

from labtools.semester.removal.census import REMOVED, Census
from labtools.semester.similarity import comparison
from labtools.semester.storage.formats.settings import mask_reasons
from labtools.semester.storage.record import Semester

_DAMAGED = ValueError, LookupError, TypeError, AttributeError


def classmate_in(like: str) -> str:
    """Return the classmate in `Work.like`, which names a classmate, a solution, or one of each."""
    for joint in re.finditer(" and ", like):
        first = like[: joint.start()]
        second = like[joint.end() :]
        if comparison.is_solution(first):
            return second
        if comparison.is_solution(second):
            return first
    return "" if comparison.is_solution(like) else like


class Mentions:
    """Edits the places where a name can stand outside of its student's own files."""

    def __init__(self, semester: Semester, census: Census, named: Container[str]) -> None:
        """`named` has the words by which the teacher's rows name submissions."""
        self._semester = semester
        self._census = census
        self._named = named

    def cut_accounts(self) -> None:
        """Edit the accounts in memory, as `cut_record` edits their files."""
        for account in self._semester:
            for work in account.works:
                work.like = self._like(work.like)
                work.receipt = replace(work.receipt, group=self._group(work.receipt.group))

    def cut_record(self, path: Path) -> str | None:
        with contextlib.suppress(*_DAMAGED):
            stored = json.loads(path.read_bytes())
            before = json.dumps(stored)
            for work in stored["works"]:
                work["like"] = self._like(work["like"])
                work["receipt"]["group"] = self._group(work["receipt"]["group"])
            text = json.dumps(stored)
            return text if text != before else None
        return None

    def cut_settings(self, path: Path) -> str | None:
        """Rename downloads such as appeal-ann. Their options stay, since a digest finds them."""
        places = {work.receipt.place for account in self._semester for work in account.works}
        in_use = {part for place in places for part in Path(place).parts}
        with contextlib.suppress(*_DAMAGED):
            stored = json.loads(path.read_bytes())
            before = json.dumps(stored)
            for download in stored["downloads"].values():
                parts = download.get("path", "").split("/")
                masked = (part if part in in_use else self._census.masked(part) for part in parts)
                if path_in_out := "/".join(masked):
                    download["path"] = path_in_out
            mask_reasons(stored, self._census.masked)
            if json.dumps(stored) != before:
                return json.dumps(stored, indent=2, ensure_ascii=False) + "\n"
        return None

    def _like(self, like: str) -> str:
        classmate = classmate_in(like)
        if not classmate or not self._census.is_removed_word(classmate):
            return like
        if like.endswith(classmate):
            return like.removesuffix(classmate) + REMOVED
        return REMOVED + like.removeprefix(classmate)

    def _group(self, words: Sequence[str]) -> tuple[str, ...]:
        """Edit the title of a group from Gradescope, which lists its members."""
        if len(words) != 2 or words[1] in self._named:
            return tuple(words)
        name, title = words
        for word in sorted(self._census.removed_words):
            if self._census.is_removed_word(word):
                title = re.sub(rf"(^|, ){re.escape(word)}(?=, |$)", rf"\1{REMOVED}", title)
        return name, title
