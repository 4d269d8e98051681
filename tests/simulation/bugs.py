"""The table of bugs that a search should find: each can break a safety rule or stop a cluster."""

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from labtools.catalog import OPTIONAL, label
from tests.checks.zoo import specimens
from tests.designs import catalog
from tests.simulation.planted import CASES, planted, read_cases

GUIDE_CASES = read_cases("guide_cases.json")
HARMLESS = json.loads(Path(__file__).with_name("harmless.json").read_bytes())
# Two bugs of the zoo's lab 6, neither of which needs the other.
SECOND_VOTE = "votes twice in a term"
OWN_VOTE_IS_ENOUGH = "its own vote is enough"


class Bug(NamedTuple):
    lab: str
    source: str
    title: str
    plant: Callable[[Path], Path]  # returns a folder with the program, below the given one
    plant_original: Callable[[Path], Path]  # the same without the bug
    program: str  # its key in tests.support.renaming.NAMES

    def __str__(self) -> str:
        return f"{self.lab} {self.source}: {self.title}"


def all_bugs() -> list[Bug]:
    bugs = []
    for source, cases in {"cases": CASES, "guide": GUIDE_CASES}.items():
        for case in cases.values():
            plant = partial(planted, case=case)
            plant_original = partial(planted, case=case | {"edits": []})
            bugs.append(Bug(case["lab"], source, case["what"], plant, plant_original, case["lab"]))
    for row in specimens.read("bugs", [6, *OPTIONAL]):
        lab = label(row["lab"])
        if row["bug"] not in HARMLESS[lab]:
            plant = partial(specimens.plant, row)
            plant_original = partial(specimens.plant, row | {"edits": []})
            program = lab if "base" in row else f"old {lab}"
            bugs.append(Bug(lab, "zoo", row["bug"], plant, plant_original, program))
    return sorted(bugs, key=lambda bug: bug.lab)


def design_bugs(are_held_out: bool) -> list[Bug]:
    """Return the bugs of the servers in tests/designs that the search was, or was not, tuned on."""
    designs = [name for name in catalog.designs() if (name in catalog.HELD_OUT) == are_held_out]
    return [
        Bug(bug.lab, design, bug.name, bug.plant, catalog.Program(design).plant, design)
        for design in designs
        for bug in catalog.bugs_of(design)
    ]


def with_bugs(parent: Path, lab: int, *titles: str) -> Path:
    """Return a folder with a lab that has these bugs of the zoo. They must have one base."""
    rows = {row["bug"]: row for row in specimens.read("bugs", [lab])}
    edits = [edit for title in titles for edit in rows[title]["edits"]]
    return specimens.plant(rows[titles[0]] | {"edits": edits}, parent)
