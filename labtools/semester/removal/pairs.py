"""Cut removed students out of a lab's comparison. This needs neither the lab nor the extra."""

import html
import json
import re
from dataclasses import asdict, replace
from pathlib import Path

from labtools.common.words import counted
from labtools.semester.removal.census import Census
from labtools.semester.removal.pages import read_page
from labtools.semester.similarity import comparison
from labtools.semester.similarity.comparison import Match
from labtools.semester.storage.record import Semester

_SECTION = re.compile(r'<section id="(pair\d+)">.*?</section>\n?', re.S)
_SIDE = re.compile(r"(?<=<h3>).*?(?=</h3>)")
_BOTH_SIDES = re.compile(r"(?<=<h2>).*(?=: \d+ %</h2>)")
_COUNT = re.compile(r"\d+ pairs?(?=</h1>)")


class Pairs:
    """Decides by the matches of one comparison which of its pairs stay."""

    def __init__(self, semester: Semester, census: Census, matches: list[Match]) -> None:
        self._semester = semester
        self._census = census
        self._matches = matches
        self._remaining = [match for match in matches if match.name not in census.removed]
        self._heirs: dict[str, str] = {}  # A group's work is shown under one member's name.
        self._cut_anchors: set[str] = set()
        for match in matches:
            if match.name in census.removed:
                self._note_removed(match)

    def cut_matches(self) -> str | None:
        """Return the text of the stored matches, or None if they all stay."""
        kept = []
        for match in self._remaining:
            other = self._title(match.other)
            if other and match.anchor not in self._cut_anchors:
                kept.append(replace(match, other=other))
        if kept == self._matches:
            return None
        return json.dumps({"key": comparison.OUTDATED, "matches": list(map(asdict, kept))})

    def cut_page(self, path: Path) -> str:
        page = _SECTION.sub(self._cut_section, read_page(path))
        count = len(_SECTION.findall(page))
        return _COUNT.sub(counted(count, "pair"), page)

    def _note_removed(self, removed: Match) -> None:
        titles = self._census.removed[removed.name]
        if heir := self._teammate(removed):
            self._heirs |= dict.fromkeys(titles, heir)
            return
        self._cut_anchors.add(removed.anchor)
        for match in self._remaining:
            if match.other in titles and not self._is_mutual(match):
                self._cut_anchors.add(match.anchor)

    def _teammate(self, removed: Match) -> str:
        """Return the name of a student who remains on the same side of a pair, or nothing."""
        for match in self._remaining:
            account = self._semester.accounts.get(match.name)
            is_same_side = (match.anchor, match.other) == (removed.anchor, removed.other)
            if account and is_same_side and any(work.receipt.group for work in account.works):
                return account.student.name
        return ""

    def _is_mutual(self, match: Match) -> bool:
        """Tell whether the other side has this match too, and so is a namesake who remains."""
        same_pair = (other for other in self._remaining if other.anchor == match.anchor)
        return any(other.other != match.other for other in same_pair)

    def _title(self, title: str) -> str:
        """Return what a side is called from now on; nothing if it must go."""
        if comparison.is_solution(title) or not self._census.is_removed_word(title):
            return title
        return self._heirs.get(title, "")

    def _cut_section(self, section: re.Match[str]) -> str:
        before = [html.unescape(title) for title in _SIDE.findall(section[0])]
        now = list(map(self._title, before))
        if section[1] in self._cut_anchors or not all(now):
            return ""
        if now == before:
            return section[0]
        titles = [html.escape(title) for title in now]
        text = _BOTH_SIDES.sub(lambda _: " and ".join(titles), section[0])
        return _SIDE.sub(lambda _: titles.pop(0), text)
