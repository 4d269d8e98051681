"""Hold back each mark that would rest on a guess, and say what releases it.

A held mark goes into no gradebook, and the run exits with status 2. It has one of two causes:

- New programs have replaced a submission that had points, an adjustment or a command. Only the
  teacher knows whether that decision goes for them too.
- The rubric or the task's edition has changed, and the stored results do not tell the new mark.

A lab that is not judged has no mark to hold. gradebook/ holds a mark for one cell of a roster.
"""

from collections.abc import Container, Iterator

from labtools.catalog import LabId, label
from labtools.common.words import number, some, with_commands
from labtools.grading.submissions.tables import Row
from labtools.semester.overrides import override_files
from labtools.semester.overrides.override_files import name_of, normalized, quoted, said
from labtools.semester.storage.record import Account, Run, Semester, Work


def update(semester: Semester, seen: Container[Work]) -> None:
    """Note the rows that new submissions leave unsettled, and drop those that are settled now.

    Args:
        seen: the submissions that the record had before this run.
    """
    for account in semester:
        for lab in account.current:
            *earlier, current = account.works_on(lab)
            if earlier and current not in seen and earlier[-1] in seen:
                in_doubt = filter(_may_be_for_later_work, earlier[-1].rows)
                current.unsettled_rows = [*earlier[-1].unsettled_rows, *in_doubt]
            written = [normalized(row) for work in earlier for row in work.rows]
            current.unsettled_rows = [
                row
                for row in current.unsettled_rows
                if normalized(row) in written and not override_files.is_overruled(row, current)
            ]


def _may_be_for_later_work(row: Row) -> bool:
    # A higher number tells a row from earlier submissions. A 1 can only tell it from later ones.
    return bool(said(row)) and normalized(row).get("work") != 1


def is_unsettled(row: Row, work: Work) -> bool:
    return normalized(row) in map(normalized, work.unsettled_rows)


def unsettled(account: Account, lab: LabId) -> Iterator[str]:
    """Yield a line for each row that holds a student's mark back."""
    *earlier, current = account.works_on(lab)
    points = f" ({number(current.result.score)} points)" if current.result.judged else ""
    for work in earlier:
        for file, row in override_files.in_force(work):
            if not is_unsettled(row, current):
                continue
            again = f". Then grade with {name_of(file)} as --overrides" if file else ""
            yield (
                f"Lab {label(lab)} is held, since your row in {name_of(file)} ({quoted(row)}) may "
                f"not be meant for the new submission{points}: {_choices(account, work)}{again}"
            )


def _choices(account: Account, replaced: Work) -> str:
    """Return how to settle a row. In a row for a group, `work` counts the group's submissions."""
    works = account.works_on(replaced.lab)
    group = replaced.receipt.group[:1]
    if not group or all(work.receipt.group[:1] == group for work in works):
        return f"if it is, write {len(works)} under `work`; if not, delete the row"
    return (
        f"if it is, copy it for {account.name} alone, with {len(works)} under `work`; if not, "
        "write the number of the submission that it was for under `work`"
    )


def awaiting_runs(semester: Semester, run: Run) -> Iterator[str]:
    """Yield for each lab the commands that release the marks whose checks have to run."""
    for lab in semester.labs:
        works = {account.name: account.current.get(lab) for account in semester}
        held = {name: work for name, work in works.items() if work and _awaits_run(work)}
        if held:
            text = (
                f"Lab {label(lab)} is held for {some(sorted(held))}, since the stored results do "
                "not tell the marks by your new options. To run the checks again:"
            )
            yield with_commands(text, run.to_run(list(held.values())))


def _awaits_run(work: Work) -> bool:
    return work.needs_run and work.is_held
