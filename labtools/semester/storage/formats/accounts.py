"""The steps for a student's file in the record. Format 3 is the first that has one."""

import re

from labtools.datatypes.results import NOT_FOUND, LabResult, from_json
from labtools.grading.submissions import packages
from labtools.semester.storage.basis import GRADER, KEPT, RUBRIC, Basis, edition_of
from labtools.semester.storage.formats import results, steps
from labtools.semester.storage.formats.steps import Steps, Stored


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


def _hold_no_mark(account: Stored) -> None:
    """Let each mark go out as it did. The rows that had lapsed stay so, as none is unsettled."""
    for work in account["works"]:
        [result] = from_json({"labs": [work["result"]]})
        work["override"]["spared"] = spared_files(result)
        if work["override"]["adjust"] and result.found.startswith(NOT_FOUND):
            work["override"]["spared"].append(NOT_FOUND)  # A penalty has given it a 0.
        work["has_own_scale"] = True
        work["programs"] = ""  # digests.py fills it in.
        work["passed_over"] = [_of_sources(digest) for digest in work.get("passed_over", [])]
    for grades in account["exported"].values():
        for grade in grades:
            grade["is_override"] = True  # Its row keeps the date that it had for Moodle.


def spared_files(result: LabResult) -> list[str]:
    """Return the missing files for which no mark was held up to format 14."""
    held = packages.installable(result)
    for module, file in packages.missing_files(result).items():
        is_unusual = re.fullmatch(r"[A-Za-z]\w*", module, re.ASCII)
        if is_unusual and not packages.OWN_MODULE.fullmatch(module.lower()):
            held.append(file)
    return [name for name in packages.lacking(result) if name not in held]


def _of_sources(digest: str) -> str:
    _of_code, _, rest = digest.partition("/")
    return rest.partition("+")[0] or digest


def _note_earlier_comments(account: Stored) -> None:
    """An entry of "Needs review" had only a flag for whether a comment has settled it."""
    comments = {}
    for work in account["works"]:
        comments[work["result"]["lab"]] = [text for _, text in work["override"]["comments"]]
        if not work.get("is_explained"):
            work["comments_before_like"] = comments[work["result"]["lab"]]
    for entry in account["history"]:
        if not entry.get("answered"):
            entry["comments"] = comments.get(entry["lab"], [])


def _to_format_15(account: Stored) -> None:
    _hold_no_mark(account)
    _note_earlier_comments(account)


STEPS: Steps = {
    3: _name_releases,
    9: _sort_rows_by_file,
    12: _add_exported_grades,
    14: _to_format_15,
}
