"""The steps for the results of one lab.

Results name the format of the grader that gave them, also after a later grader has saved them
again. So each step leaves alone what is already done.
"""

from labtools.datatypes.failures import gaps_due
from labtools.datatypes.results import LOST
from labtools.semester.storage.formats import steps
from labtools.semester.storage.formats.steps import Steps, Stored

UNNAMED_RELEASES = {1: "1.0.1", 2: "1.1.0", 3: "1.5.0 or earlier"}  # by format


def upgrade(lab: Stored) -> None:
    steps.apply(STEPS, lab, lab.setdefault("version", 1))  # Format 1 has no number.


def _add_traces(lab: Stored) -> None:
    for owner in lab, *lab["results"]:
        owner.setdefault("trace", [])


def _name_release(lab: Stored) -> None:
    if not lab.get("release"):
        lab["release"] = UNNAMED_RELEASES[lab["version"]]


def _gather_failures(lab: Stored) -> None:
    """Move what a row tells of its failure into a field of its own."""
    for row in _rows(lab):
        if "failure" in row:
            continue
        moved = "harm", "steps", "printed", "stacks"
        failure = {name: row.pop(name) for name in moved if name in row}
        row["seen"], busy, _ = row.get("seen", "").partition("\nThe machine was busy")
        failure["was_busy"] = bool(busy)
        lines = row.pop("lines", None)
        failure["code"] = _excerpts(lines) if lines else []
        if row["status"] in LOST:
            failure["gap"] = min(gaps_due(row["seen"], 0), default=0)
        row["failure"] = failure


def _excerpts(lines: Stored) -> list[Stored]:
    """Return each function with those of its lines that bear on the failure."""
    excerpts = []
    for why, kind in ("", "ran"), ("Earlier lines", "origins"):
        for function in lines["functions"]:
            excerpt = {name: function[name] for name in ("file", "first", "text")}
            marked = {line["number"] for line in lines[kind] if line["file"] == function["file"]}
            own = range(function["first"], function["first"] + len(function["text"]))
            if numbers := sorted(marked.intersection(own)):
                excerpts.append(excerpt | {"why": why, "lines": numbers, "few": numbers})
    return excerpts


def _mark_intermittent_failures(lab: Stored) -> None:
    lab.setdefault("unrepeated", [])
    for row in _rows(lab):
        failure = row["failure"]
        failure.setdefault("is_intermittent", failure.get("untraced") == "not repeated")


def _name_lost_cases_and_search(lab: Stored) -> None:
    """Let a failed check stand for its test case, and name the release that has searched."""
    for row in lab["results"]:
        failure = row["failure"]
        has_only_paid_with_its_part = row["status"] == "unsafe" and not row["trace"]
        is_own = failure.get("set_up_by") is None and not failure.get("gap")
        if row["status"] in LOST and is_own and not has_only_paid_with_its_part:
            row["lost_cases"] = {row["test"]["test"]: row["status"]}
    if lab.get("simulation"):
        lab["simulation"].setdefault("release", "1.9.0")


def _rows(lab: Stored) -> list[Stored]:
    """Return the result of each check, and those of the walk and the gate."""
    others = lab.get("finding"), lab.get("gate")
    return [*lab["results"], *filter(None, others)]


STEPS: Steps = {
    2: _add_traces,
    3: _name_release,
    6: _gather_failures,
    7: _mark_intermittent_failures,
    8: _name_lost_cases_and_search,
}
