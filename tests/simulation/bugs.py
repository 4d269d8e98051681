"""The table of bugs that a search should find: each can break a safety rule or stop a cluster."""

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from labtools.catalog import OPTIONAL, label
from tests.grading.zoo import specimens
from tests.simulation.planted import CASES, planted, read_cases

GUIDE_CASES = read_cases("guide_cases.json")
HARMLESS = json.loads(Path(__file__).with_name("harmless.json").read_bytes())


class Bug(NamedTuple):
    lab: str
    source: str
    title: str
    plant: Callable[[Path], Path]  # returns a folder with the program, below the given one
    plant_original: Callable[[Path], Path]  # the same without the bug

    def __str__(self) -> str:
        return f"{self.lab} {self.source}: {self.title}"


def all_bugs() -> list[Bug]:
    bugs = []
    for source, cases in {"cases": CASES, "guide": GUIDE_CASES}.items():
        for case in cases.values():
            plant = partial(planted, case=case)
            plant_original = partial(planted, case=case | {"edits": []})
            bugs.append(Bug(case["lab"], source, case["what"], plant, plant_original))
    for row in specimens.read("bugs", [6, *OPTIONAL]):
        lab = label(row["lab"])
        if row["bug"] not in HARMLESS[lab]:
            plant = partial(specimens.plant, row)
            plant_original = partial(specimens.plant, row | {"edits": []})
            bugs.append(Bug(lab, "zoo", row["bug"], plant, plant_original))
    return sorted(bugs, key=lambda bug: bug.lab)
