"""Programs of known quality, as edits of the plain solutions, and what the grader must say of them.

Each of these folders has a JSON list for each lab:

    bugs    `test` must fail. The tests in `passes` must pass or be excused, or all but those in
            `also_fails`. With `"capped": true`, the lab must have shown a harmful outcome.
    habits  another right way to do something: the `tests` must pass.
    fakes   programs that do no work get `at_most` so many points.
    cases   `expect` is "all points", "loses points", "named test passes" or "named test fails".
            The tests in `keeps`, or "all", lose nothing, or are not judged. `first` lists the
            requirements that the report's first step may name, and `without` those that the rubric
            drops.

An edit replaces `old` by `new` in a `file`; without `old` it writes the whole file. A row may also
have a `folder` to copy over the lab, a pattern that a `remark` must match, and points `at_least`.

Edits apply to the plain solutions of the release BASE, from git's history, so rewording a solution
breaks no row. A row's `base` names another release, or is "today" for this tree. With
`"task": true`, the class had that release's task. A row with a `design` has no edits: it
names a program of tests/designs, such as "modules6c.stale-handle".
"""

import functools
import json
import math
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import DURABILITY, full_folder, label, plain_folder
from labtools.datatypes.results import LOST, PASSED, LabResult
from labtools.grading.loader import gaps
from labtools.grading.reports.words import by_urgency
from tests.designs.catalog import program_named, right_programs
from tests.support.edits import change_once, copy_to_edit
from tests.support.releases import RELEASES, plain_of

HERE = Path(__file__).parent
BASE = "fd99408"
TITLES = {"bugs": "bug", "habits": "habit", "fakes": "fake", "cases": "name"}  # the key of each
_solved = functools.cache(gaps.solved)  # Hundreds of rows share a few sources.


def read(kind: str, labs: Iterable[int]) -> list[dict]:
    """Return the rows of one kind for these labs."""
    files = {lab: HERE / kind / f"lab{label(lab)}.json" for lab in labs}
    rows = []
    for lab, file in files.items():
        if file.exists():
            rows += [row | {"lab": lab} for row in json.loads(file.read_bytes())]
    return rows


def plant(row: dict, folder: Path) -> Path:
    """Return a copy of the plain lab with a row's edits; raise ValueError if one does not apply."""
    if "design" in row:
        return program_named(row["design"]).plant(folder)
    target = folder / f"lab{label(row['lab'])}"
    base = row.get("base", BASE)
    plain = plain_folder(row["lab"]) if base == "today" else plain_of(base, label(row["lab"]))
    copy_to_edit(plain, target)
    for path in target.glob("*.py"):
        path.write_text(_solved(path.read_text("utf-8")), "utf-8")
    if "folder" in row:
        copy_to_edit(HERE / row["folder"], target, dirs_exist_ok=True)
    for edit in row.get("edits", []):
        path = target / edit["file"]
        if "old" in edit:
            change_once(path, edit["old"], edit["new"])
        else:
            path.parent.mkdir(exist_ok=True)
            path.write_text(edit["new"], "utf-8")
    return target


@dataclass
class Specimen:
    """A row of the zoo."""

    title: str
    row: dict
    seed: int = 1

    @property
    def lab(self) -> int:
        return self.row["lab"]

    @property
    def task_edition(self) -> str:
        return RELEASES[self.row.get("base", BASE)] if self.row.get("task") else ""

    @property
    def is_right(self) -> bool:
        """Whether it is a right program, as far as its row goes."""
        return "tests" in self.row or self.row.get("expect") == "all points"

    def failing(self) -> set[str]:
        """Return the tests that must fail."""
        fails = "test" in self.row and self.row.get("expect") != "named test passes"
        return {self.row["test"]} if fails else set()

    def passing(self, tests: set[str]) -> set[str]:
        """Return those of the lab's tests that must pass."""
        row = self.row
        if "also_fails" in row or row.get("expect") == "all points":
            return tests - self.failing() - set(row.get("also_fails", []))
        named = [row["test"]] if row.get("expect") == "named test passes" else []
        return {*named, *row.get("tests", []), *row.get("passes", [])}

    def needed(self, tests: set[str]) -> set[str]:
        """Return the tests that have to run."""
        named = self.failing() | self.passing(tests)
        unnamed_loss = self.row.get("expect") == "loses points" and not self.failing()
        is_whole = self.row.keys() & {"at_most", "at_least", "first", "keeps"}
        if unnamed_loss or is_whole or not named:
            return named | tests
        return named

    def misses(self, lab, is_partial: bool = False) -> Iterator[str]:
        """Yield what is wrong with the grader's result, perhaps of only some tests."""
        if lab.fault and ("at_most" not in self.row or not lab.judged):
            yield "the gate failed"
            return
        yield from self._wrong_statuses(lab, is_partial)
        yield from self._wrong_mark(lab)
        yield from self._wrong_advice(lab)

    def _wrong_statuses(self, lab: LabResult, is_partial: bool) -> Iterator[str]:
        """Yield each test whose status the row does not allow."""
        status = {result.test.test: result.status for result in lab.results}
        good = set(PASSED) - {"excused"} if self.is_right else PASSED
        wanted = dict.fromkeys(self.passing(set(status)), good)
        wanted |= dict.fromkeys(self.failing(), LOST)
        kept = status if self.row.get("keeps") == "all" else self.row.get("keeps", [])
        wanted |= dict.fromkeys(kept, (*PASSED, "unjudged"))
        tests = status.keys() if is_partial else wanted.keys() | status.keys()
        for test in sorted(tests):
            allowed = wanted.get(test, (*PASSED, *LOST, "blocked"))
            if status.get(test) not in allowed:
                yield f"{test}: {status.get(test, 'no such test')}"

    def _wrong_mark(self, lab: LabResult) -> Iterator[str]:
        """Yield what is wrong with the points and the cap."""
        row = self.row
        if not row.get("at_least", 0) <= lab.score <= row.get("at_most", math.inf):
            yield f"{lab.score:g} points"
        if row.get("expect") == "loses points" and lab.score == lab.most:
            yield "all points"
        if "capped" in row and row["capped"] != bool(lab.capped_by):
            yield "a cap" if lab.capped_by else "no cap"

    def _wrong_advice(self, lab: LabResult) -> Iterator[str]:
        """Yield what is wrong with the report's first step and with its remarks."""
        row = self.row
        first = [result.test.requirement for result in by_urgency(lab)[:1]]
        if "first" in row and not set(first) & set(row["first"]):
            yield f"the first step is about {first}"
        remarks = list(lab.remarks)
        for result in lab.results:
            remarks += result.remarks
        if self.is_right:
            yield from (text for text in remarks if "breaks the rule of" in text)
        if "remark" in row and not any(re.search(row["remark"], text) for text in remarks):
            yield f"no remark matches {row['remark']!r}"


def edited(labs: list[int]) -> list[Specimen]:
    """Return the bugs, habits, fakes and cases of these labs."""
    return [
        Specimen(f"{kind[:-1]}: {row[key]}", row)
        for kind, key in TITLES.items()
        for row in read(kind, labs)
    ]


def other_designs(labs: list[int]) -> list[Specimen]:
    """Return the right servers of tests/designs that are of these labs."""
    return [
        Specimen(f"design: {program}", {"lab": lab, "design": str(program), "expect": "all points"})
        for lab in labs
        for program in right_programs()
        if program.lab == label(lab)
    ]


def solutions(labs: list[int]) -> list[Specimen]:
    """Return the plain and the full solution of these labs, and the plain one of BASE."""
    found = []
    for lab in labs:
        row = {"lab": lab, "expect": "all points"}
        full = row | {"path": full_folder(lab)}
        found += [
            Specimen("plain solution", row | {"base": "today"}),
            Specimen("full solution", full),
        ]
        if lab != DURABILITY:  # BASE has no lab 6c.
            found.append(Specimen(f"solution of {BASE}", row | {"task": True}))
    return found
