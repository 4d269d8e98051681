"""The parts of a scenario: its set-up, what it relies on, and a table whose rows share a scene."""

import contextlib
import inspect
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from labtools.datatypes.results import LOST
from labtools.harness import tested
from labtools.harness.blame import steps_of, wrong_step
from labtools.harness.late_tracebacks import await_tracebacks
from labtools.harness.row_paths import RowPaths
from labtools.harness.scene import Scene
from labtools.harness.verdicts import Failed, LeftOut, NotReached, Spoiled, Unobservable, Unsafe
from labtools.records.trace import GRADER, Event


class RowCount(Counter[str]):
    """The rows in the tables of the scenario that runs: all, passed and failed."""

    def with_verdict(self, status: str) -> dict[str, int]:
        """Return the counts. Without a table, or if it fails outside one, it is a row itself."""
        key = "failed" if status in LOST else status
        is_a_row = not self or (key == "failed" and not self[key])
        own_row = Counter(["all", key] if is_a_row else [])
        return dict(self + own_row)


@contextlib.contextmanager
def setting_up(*checks: Callable[..., object] | str) -> Iterator[None]:
    """Mark a `with` block whose steps only lead to the state that a check is about.

    A failure in the block caps nothing. If one of `checks` (functions or their names) has lost its
    points, the failure is excused: this check keeps its points. So name the checks that test these
    very steps. With no check, nothing excuses the failure, nor is a server that does not start ever
    excused. Of nested set-ups, the innermost counts.
    """
    names = _names(checks, "setting_up")
    try:
        with tested.uncounted():
            yield
    except Failed as cause:
        if cause.notes.set_up_by is not None:
            raise
        # The checks of a batch can share one failure, so this one is a copy.
        kind = Spoiled if isinstance(cause, Spoiled) else Failed
        failed = kind(cause.expected, cause.seen)
        vars(failed).update(vars(cause), harm="")
        failed.expected = f"to set this check up, {cause.expected}"
        failed.certain |= isinstance(cause, Unsafe)
        failed.notes = replace(cause.notes, set_up_by=names)
        raise failed from cause


@contextlib.contextmanager
def relying_on(scene: Scene, *checks: Callable[..., object] | str) -> Iterator[None]:
    """Mark a test case, or its last steps, that also needs what these other checks test.

    If the rubric gives one of them no points, the test case ends at this `with` block, and is no
    failure. If one has lost its points, a failure in the block is excused. The other test cases
    then decide, so keep one that relies on nothing: a check that has tested nothing is not judged.
    An Unsafe is excused only if it has a `harm`, and the other check has capped the lab.
    """
    names = _names(checks, "relying_on")
    if dropped := list(filter(scene._is_dropped, names)):
        scene._missed.update(dropped)
        raise LeftOut
    try:
        yield
    except Failed as failed:
        if names:
            notes = failed.notes
            notes.relies = True
            notes.set_up_by = [*names, *(notes.set_up_by or ())]
        raise


def _names(checks: Sequence[Callable[..., object] | str], caller: str) -> list[str]:
    if not all(isinstance(check, str) or hasattr(check, "declared") for check in checks):
        raise TypeError(f"{caller} takes functions with @check(...), or their names")
    return [check if isinstance(check, str) else check.__name__ for check in checks]


def each_row[Row](
    scene: Scene, rows: Iterable[Row], take: Callable[[Row], object], most_failures: int = 0
) -> None:
    """Call `take(row)` for each row of a table, as a test case; then raise the worst failure.

    All rows share the scene, and no program is stopped between them, so `take` must not depend on
    the row before. A failure shows the steps before the table and those of its own row. The table
    goes on after a failure, but ends at an Unobservable, or at an Unsafe outside `relying_on`.
    It also goes on after a NotReached, which it raises in the end if no row has failed.

    Args:
        most_failures: skip the remaining rows after so many failures, if each takes a long wait.
            Failures of `expect` and inside `relying_on` do not count, so they hide no worse one.
    """
    paths = scene.known(RowPaths)
    table = paths.name(rows)
    chosen = paths.choose(table)
    if not chosen:
        return _take_rows(scene, table, take, most_failures)
    for path, row in chosen.items():  # A preview ends at its first failure.
        _take_rows(scene, {path: row}, take, most_failures)
    raise LeftOut  # The steps after the table may need all of its rows.


def _take_rows[Row](
    scene: Scene, table: dict[str, Row], take: Callable[[Row], object], most_failures: int
) -> None:
    """Do as `each_row` says, for rows by their paths."""
    paths = scene.known(RowPaths)
    count = scene.known(RowCount)
    before = list(scene.tried)
    count["all"] += len(table)
    failures: list[Failed] = []
    not_reached: NotReached | None = None
    for path, row in table.items():
        try:
            with paths.taking(path):
                take(row)
            count["passed"] += 1
            tested.add()
        except LeftOut:
            count["all"] -= 1
        except NotReached as why:
            not_reached = not_reached or why
        except Unobservable:
            if not any(_is_own(failure) or isinstance(failure, Unsafe) for failure in failures):
                raise
            break
        except Failed as failed:
            if isinstance(failed, Spoiled) and not failures:
                raise
            count["failed"] += 1
            _note_case(failed, row)
            failures.append(_freeze_report(scene, failed))
            failures += failed.notes.others  # Tables may nest.
            if _ends_the_table(failures, most_failures) or scene.is_attached:
                break
        scene.tried[:] = before
        scene.steps.end_last()
    ending = _worst(failures) if failures else not_reached
    if ending:
        raise ending


def _note_case(failed: Failed, row: object) -> None:
    """Name a failure's test case if its row is a function. Of nested rows, the inner one counts."""
    notes = failed.notes
    if inspect.isfunction(row) and not notes.case:
        notes.case = row.__name__


def _worst(failures: list[Failed]) -> Failed:
    """Return the most serious failure. If it can be excused, it carries the others with it."""
    worst, *others = sorted(failures, key=_severity, reverse=True)
    notes = worst.notes
    notes.others = others if notes.set_up_by else []
    return worst


def _ends_the_table(failures: list[Failed], most_failures: int) -> bool:
    """Tell whether the failures outside `relying_on` include an Unsafe, or too many slow ones."""
    own = [failure for failure in failures if _is_own(failure)]
    slow_count = sum(failure.may_be_late for failure in own)
    if 0 < most_failures <= slow_count:
        return True
    return any(isinstance(failure, Unsafe) for failure in own)


def _is_own(failed: Failed) -> bool:
    """Tell whether a failure has come outside `relying_on`."""
    return not failed.notes.relies


def _freeze_report(scene: Scene, failed: Failed) -> Failed:
    """Store the steps, the output and the diagram in a failure before the next row changes them."""
    failed.trace = trace_of(scene, failed)
    await_tracebacks(scene.programs)
    failed.seen = scene.with_exceptions(failed.seen)
    failed.notes.wrong_step = wrong_step(scene, failed)
    failed.steps, failed.spans = steps_of(scene, failed)
    scene._on_row_failure(failed)
    return failed


def trace_of(scene: Scene, failed: Failed) -> list[Event]:
    """Read what the programs have printed so far, and return the events of a failure."""
    for program in scene.programs:
        program.out_stream.catch_up()
    evidence = [event for record in failed.evidence for event in record.events]
    last = failed.lane or GRADER, failed.expected
    return failed.trace or scene.trace.events(evidence, failure=last)


def _severity(failed: Failed) -> tuple[bool, bool, bool]:
    """Return a key that sorts the most serious failure last."""
    return isinstance(failed, Unsafe), not failed.notes.set_up_by, failed.certain
