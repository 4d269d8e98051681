"""Tell the teacher where the marks of one lab were not all given by the same rules."""

from collections import defaultdict
from collections.abc import Callable, Iterator

from labtools.catalog import LabId, label
from labtools.common.words import counted, some, with_commands
from labtools.datatypes.editions import LATER_RULES, release_order
from labtools.datatypes.results import Test
from labtools.grading.marks import WHOLE_LAB, Mark
from labtools.grading.reports import words
from labtools.grading.submissions import tasks
from labtools.semester.recorded_marks.upgrades import have_same_rows
from labtools.semester.storage.basis import KEPT, RUBRIC, task_edition_of
from labtools.semester.storage.record import NOTHING, Run, Semester, Work

_Works = dict[str, Work]  # by student


def of_lab(semester: Semester, run: Run, lab: LabId) -> Iterator[str]:
    works = {}
    for account in semester:
        work = account.current.get(lab)
        if work and _is_graded(work):
            works[account.name] = work
    yield from _different_rubrics(lab, works)
    yield from _waivers(lab, works)
    lines = [*_different_checks(lab, works), *_kept(lab, works)]
    if lines:
        text = ". ".join([*lines, "To regrade with today's checks, run:"])
        yield with_commands(text, run.to_regrade([*works.values()]))


def _is_graded(work: Work) -> bool:
    """Tell whether the grader has given a mark, and the teacher has not replaced it."""
    if WHOLE_LAB in work.override.points or work.needs_run:
        return False
    is_there = work.content != NOTHING or bool(work.override.commands)
    return KEPT in work.basis or (is_there and Mark(work.result, work.override).is_given)


def _different_rubrics(lab: LabId, works: _Works) -> Iterator[str]:
    recorded = {name: work for name, work in sorted(works.items()) if RUBRIC in work.basis}
    if groups := _groups(recorded, have_same_rows):
        yield (
            f"The marks of lab {label(lab)} come from different rubrics (one for {groups}). The "
            "top of index.html names the rubric of each download. Unless you intend this, grade "
            "the others with the class's --rubric"
        )
    elif groups := _groups(recorded, lambda one, other: _hidden(one) == _hidden(other)):
        yield (
            f"The reports on lab {label(lab)} hide different checks (one set for {groups}). Unless "
            "you intend this, give the same --rubric for each download"
        )


def _groups(works: _Works, are_alike: Callable[[list[Test], list[Test]], bool]) -> str:
    """Return the students in groups whose rubrics are alike, or "" if there is only one group."""
    samples: list[list[Test]] = []
    by_hash: dict[str, int] = {}  # the place of each rubric's sample
    names = defaultdict(list)
    for name, work in works.items():
        key = work.basis[RUBRIC]
        if key not in by_hash:
            samples.append(work.tests)
            by_hash[key] = [are_alike(sample, work.tests) for sample in samples].index(True)
        names[by_hash[key]].append(name)
    return "; another for ".join(map(some, names.values())) if len(names) > 1 else ""


def _hidden(tests: list[Test]) -> set[str]:
    return {test.test for test in tests if test.visibility != "visible"}


def _waivers(lab: LabId, works: _Works) -> Iterator[str]:
    """Yield a line for each rule that wording has waived, also in an earlier release."""
    for rule in dict.fromkeys(rule for rules in LATER_RULES.values() for rule in rules):
        names = [name for name, work in works.items() if _was_waived(rule, work)]
        if names:
            yield (
                f'Lab {label(lab)}: the rule "{rule}" was waived for {some(names)}, since the '
                f"grader did not find these words in their task. {tasks.how_to_settle(lab)}"
            )


def _was_waived(rule: str, work: Work) -> bool:
    if task_edition_of(work.basis):
        return False
    return any(remark.endswith(f'"{rule}".') for remark in words.remarks(work.result))


def _different_checks(lab: LabId, works: _Works) -> Iterator[str]:
    if len({(work.result.release, work.checks) for work in works.values()}) < 2:
        return
    is_one_release = len({work.result.release for work in works.values()}) == 1
    groups = defaultdict(list)
    for name, work in sorted(works.items()):
        checks = work.checks if is_one_release else ""
        groups[work.result.release, checks].append(name)
    oldest_first = sorted(groups, key=lambda group: (release_order(group[0]), group))
    given = "; ".join(
        f"{release} for {some(groups[release, checks])}" for release, checks in oldest_first
    )
    settings = " or settings" if is_one_release else ""
    yield f"Lab {label(lab)} was graded with different versions of the checks{settings} ({given})"


def _kept(lab: LabId, works: _Works) -> Iterator[str]:
    count = sum(KEPT in work.basis for work in works.values())
    if count:
        marks = counted(count, "mark")
        yield f"Kept {marks} of lab {label(lab)} that the new grader would change"
