"""The steps for a student's file in the record. Format 3 is the first that has one."""

import re

from labtools.datatypes.editions import release_order
from labtools.datatypes.results import NOT_FOUND, LabResult, from_json
from labtools.grading.marks import WHOLE_LAB
from labtools.grading.submissions import packages
from labtools.semester.inputs.class_lists import number_in
from labtools.semester.storage.basis import GRADER, KEPT, RUBRIC, Basis, edition_of
from labtools.semester.storage.formats import results, steps
from labtools.semester.storage.formats.steps import Steps, Stored

_FIRST_TO_LIST_GRADES = release_order("1.15.0")
_FROM_A_REPORT = "an older grader's report"  # in the place of a file's name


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


def _gather_rows(work: Stored) -> None:
    by_file = work.get("rows_by_file", {})
    in_force = [(_file_of(row, by_file), row) for row in work["rows"]]
    overruled = []  # Each of these names its file in a cell.
    for file, rows in *by_file.items(), *work.get("replaced_rows", {}).items():
        if file != _FROM_A_REPORT:
            overruled += [row | {"file": file} for row in rows if (file, row) not in in_force]
    holding = work.get("unsettled_rows", [])
    work["older_rows"] = {"in_force": in_force, "overruled": overruled, "holding": holding}
    work["awaits_decision"] = bool(holding)


def _file_of(row: Stored, by_file: dict[str, list[Stored]]) -> str | None:
    """Return the last file that has a row in force. A later one may have overruled some cells."""
    for file, rows in reversed(by_file.items()):
        if any(row.items() <= whole.items() for whole in rows):
            return None if file == _FROM_A_REPORT else file
    return None


def _accept_missing_files(work: Stored) -> None:
    """Keep a mark that has gone out although something was missing. It gets a row for that."""
    override = work["override"]
    spared = override.get("spared", [])
    if WHOLE_LAB in override["points"] or not (spared or _findings(override)):
        return
    [result] = from_json({"labs": [work["result"]]})
    lacking = packages.lacking(result, override["commands"])
    if NOT_FOUND in spared and override["adjust"] < 0:
        override["points"][WHOLE_LAB] = 0
    elif lacking and (_findings(override) or set(lacking) <= set(spared)):
        override["accepts"] = True


def _findings(override: Stored) -> set[str]:
    comments = {text for test, text in override["comments"] if test == WHOLE_LAB}
    return comments.difference(override.get("about_adjust", []))


def _gather_grades(account: Stored) -> None:
    """Note what has gone out. A mark that a comment has set beside a tutor's grade counts too."""
    account["older_grades"] = []
    for cell, grades in account.get("exported", {}).items():
        account["older_grades"] += [(cell, grade["grade"], date_of(grade)) for grade in grades]
    findings = {work["result"]["lab"]: _findings(work["override"]) for work in account["works"]}
    last_entries = {entry["lab"]: entry for entry in account["history"]}
    for entry in account["history"]:
        is_unlisted = release_order(entry["release"]) < _FIRST_TO_LIST_GRADES
        new_comments = findings.get(entry["lab"], set()).difference(entry.get("comments", []))
        is_settled = entry is last_entries[entry["lab"]] and bool(new_comments)
        entry["has_gone_out"] = is_unlisted or is_settled


def date_of(grade: Stored) -> float:
    """Return when a grade has gone out, or else the date of the roster that had it already."""
    was_there = number_in(grade.get("cell") or "") == grade["grade"]
    return min(grade["date"], grade["roster"]) if was_there else grade["date"]


def _to_format_16(account: Stored) -> None:
    for work in account["works"]:
        _gather_rows(work)
        _accept_missing_files(work)
    _gather_grades(account)


STEPS: Steps = {
    3: _name_releases,
    9: _sort_rows_by_file,
    14: _to_format_15,
    15: _to_format_16,
}
