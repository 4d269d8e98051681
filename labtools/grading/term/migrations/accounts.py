"""The steps for a student's file in the record. Format 3 is the first that has one."""

from labtools.grading.term.basis import GRADER, KEPT, RUBRIC, Basis, edition_of
from labtools.grading.term.migrations import results, steps
from labtools.grading.term.migrations.steps import Steps, Stored


def upgrade(account: Stored, format_number: int) -> None:
    for work in account["works"]:
        results.upgrade(work["result"])
    steps.apply(STEPS, account, format_number)


def _name_releases(account: Stored) -> None:
    """Fill in which release and which checks gave each mark, as far as its basis tells."""
    for work in account["works"]:
        result = work["result"]
        basis = work["basis"]
        if result["version"] == 3:
            result["release"] = _release_of(basis)
        if RUBRIC in basis and KEPT not in basis:
            ours = edition_of(basis) if isinstance(result["lab"], int) else ""
            work["checks"] = ours or basis[GRADER]
    for entry in account["history"]:
        entry["release"] = _release_of(entry["basis"])


def _release_of(basis: Basis) -> str:
    if RUBRIC not in basis:  # The mark was adopted from results.json.
        version = int(basis.get(GRADER, "3").removeprefix("version "))
        return results.UNNAMED_RELEASES[version]
    return "1.5.0" if edition_of(basis) and KEPT not in basis else "1.4.0 or earlier"


def _sort_rows_by_file(account: Stored) -> None:
    """All overrides of a submission came from one file."""
    for work in account["works"]:
        if work["rows"]:
            work["rows_by_file"] = {work.get("rows_file", ""): work["rows"]}


def _add_exported_grades(account: Stored) -> None:
    """Begin with none; exports.py fills them in when a run has the roster."""
    account["exported"] = {}


STEPS: Steps = {3: _name_releases, 9: _sort_rows_by_file, 12: _add_exported_grades}
