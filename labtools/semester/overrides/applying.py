"""Give each mark the override that today's rows make, whatever earlier runs have applied."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from labtools.catalog import LabId, label
from labtools.datatypes.results import NOT_FOUND, LabResult, Result, Test
from labtools.grading.marks import HIDDEN_SUM, NOT_HANDED_IN, Override
from labtools.grading.submissions import Unusable, tables
from labtools.grading.submissions.folders import LABS
from labtools.grading.submissions.submission import Receipt
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.overrides import matching
from labtools.semester.overrides.advice import Advice, Edit
from labtools.semester.overrides.files import Row, decision, in_brief
from labtools.semester.overrides.matching import Match, Matches
from labtools.semester.overrides.naming import Names
from labtools.semester.overrides.rows import apply_row, as_shares
from labtools.semester.overrides.titles import checks_called
from labtools.semester.storage.record import NO_UPLOAD, Semester, Work


@dataclass
class Rubrics:
    """The rubrics of a run, as far as rows depend on them."""

    of_run: dict[Work, list[Test]]  # of the submissions that it may grade
    changes: dict[Work, tuple[list[Test], list[Test]]]  # before and after a correction
    class_changes: dict[LabId, tuple[list[Test], list[Test]]]
    of_class: Callable[[LabId], list[Test]]  # It is empty if nobody has handed in the lab.

    def of(self, work: Work) -> list[Test]:
        _, corrected = self.changes.get(work, ([], work.tests))
        return self.of_run.get(work, corrected)


def apply(semester: Semester, rows: list[Row], names: Names, rubrics: Rubrics) -> Matches:
    """Apply all rows, and return them by student; raise Unusable for a mistake."""
    matches = matching.match(semester, rows, names)
    _require_one_file(matches)
    if _update_empty_submissions(semester, matches, rubrics):
        matches = matching.match(semester, rows, names)
    _require_same_meaning(matches, names, rubrics)
    for (account, lab), own in matches.items():
        for work in account.works_on(lab)[:-1]:  # These rows do not count, but must be right.
            override_of(work, own, work.tests)
        if lab not in account.current and (tests := rubrics.of_class(lab)):
            _joined(own, lab, tests)
    for account in semester:
        for lab, work in account.current.items():
            own = matches.get((account, lab), [])
            work.give(override_of(work, own, rubrics.of(work)))
            work.awaits_decision = bool(matching.unsettled(own, work))
    return matches


def override_of(work: Work, matches: list[Match], tests: list[Test]) -> Override:
    """Return what those of a student's rows say that are for one submission."""
    own = [found for found in matches if found.work is work]
    override = _joined(own, work.lab, tests)
    if work.lab not in LABS and any("command" in found.cells for found in own):
        override.commands = work.override.commands  # Only a run that has the lab can read them.
    return override


def _joined(matches: list[Match], lab: LabId, tests: list[Test]) -> Override:
    override = Override()
    for found in matches:
        if not _is_in_hidden_sum(found.cells, lab, tests):
            with tables.located(found.row.place):
                apply_row(found.cells, override, lab, tests)
    return override


def _is_in_hidden_sum(cells: tables.Row, lab: LabId, tests: list[Test]) -> bool:
    """Tell whether a row is about a hidden check, of which a results.json has only the sum."""
    has_sum = any(test.test == HIDDEN_SUM for test in tests)
    return has_sum and "test" in cells and not checks_called(cells["test"], lab, tests)


def _require_one_file(matches: Matches) -> None:
    """Raise Unusable if two files have rows for one student's lab. One may be a copy."""
    lines = []
    for (account, lab), (first, *others) in matches.items():
        places = [found.row.place for found in others if found.row.file != first.row.file]
        if places:
            lines.append(f"{account.name}, lab {label(lab)}: {first.row.place} and {places[0]}")
    if lines:
        text = (
            "two files have rows for the same student's lab. If an upgrade or you have copied a "
            "file's rows into the other, leave out its --overrides. Otherwise keep each row that "
            "you mean once, and all in one of the files:"
        )
        raise Unusable("\n  ".join([text, *lines]))


def _require_same_meaning(matches: Matches, names: Names, rubrics: Rubrics) -> None:
    """Raise Unusable if a rubric would change the possible points under a bare number."""
    edits = {}
    for (account, lab), own in matches.items():
        for found in own:
            if not found.work:
                change = rubrics.class_changes.get(lab)
            elif found.work is account.current[lab]:
                change = rubrics.changes.get(found.work)
            else:
                continue
            with tables.located(found.row.place):
                cells = as_shares(found.row.cells, lab, *change) if change else found.row.cells
            if cells != found.row.cells:
                edits[found.row] = Edit(replace(found.row, cells=cells), is_new=False)
    if edits:
        steps = Advice(matches, names).way("To keep their meaning", list(edits.values()))
        raise Unusable(
            "the rubric changes the possible points under numbers in your overrides, so write "
            "them as shares. If you have meant a number for the new rubric, work out its share of "
            f"that yourself.\n{steps}"
        )


def _update_empty_submissions(semester: Semester, matches: Matches, rubrics: Rubrics) -> bool:
    """Keep an empty submission for each lab that has points, and no upload; tell if any changed."""
    with_points = {key for key, own in matches.items() if _have_points(own)}
    has_changed = False
    for account in semester:
        for lab, work in account.current.items():
            if work.is_empty and (account, lab) not in with_points:
                account.works.remove(work)
                has_changed = True
    for account, lab in filter(with_points.__contains__, matches):
        if lab not in account.current and (tests := rubrics.of_class(lab)):
            id_ = account.student.id if account.lms != MOODLE else ""
            result = not_handed_in(lab, tests)
            account.works.append(Work(Receipt(account.lms, id=id_), result, upload=NO_UPLOAD))
            has_changed = True
    return has_changed


def _have_points(matches: list[Match]) -> bool:
    return any("points" in found.cells for found in matches)


def not_handed_in(lab: LabId, tests: list[Test], why: str = "it was not handed in") -> LabResult:
    missing = [Result(test, 0, "missing") for test in tests]
    return LabResult(lab, f"{NOT_FOUND}: {why}", NOT_HANDED_IN, missing)


def waiting(matches: Matches) -> Iterator[str]:
    """Yield a line for each row on a lab that its student has not handed in."""
    for (account, lab), own in matches.items():
        if lab not in account.current:
            for found in own:
                yield (
                    f"{in_brief(found.row, found.cells)} changes nothing so far, since "
                    f"{account.name} has not handed in lab {label(lab)}"
                )


def without_effect(matches: Matches, due: list[LabId]) -> Iterator[str]:
    """Yield a line for each other row on these labs that may not do what it was meant to."""
    for (account, lab), own in matches.items():
        if lab not in due or lab not in account.current:
            continue
        start = f"{account.name}: Lab {label(lab)}"
        count = len(account.works_on(lab))
        mark = account.mark(lab)
        if mark.state == "absent" and mark.override.adjust:
            yield f"{start}: your row with adjust changes nothing, since the lab was not found"
        for found in own:
            is_for_first = "work" not in found.cells and found.work is not account.current[lab]
            if is_for_first and not decision(found.cells):
                yield (
                    f"{start}: {in_brief(found.row, found.cells)} is for the first submission, "
                    f"and not for submission {count}: fill in `work`"
                )
