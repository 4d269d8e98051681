"""Read the teacher's rows: where a lab is (the map), how to start it, and what it is worth."""

from pathlib import Path

from labtools.catalog import LabId, label
from labtools.datatypes.results import Test
from labtools.grading.loader import known
from labtools.grading.marks import WHOLE_LAB, Override, possible_points, rounded
from labtools.grading.submissions import tables
from labtools.grading.submissions.folders import LABS
from labtools.harness import commands
from labtools.semester.inputs.splitting import Roster
from labtools.semester.overrides.files import REQUIRED
from labtools.semester.overrides.naming import Names
from labtools.semester.overrides.titles import checks_called


def read_map(path: Path, roster: Roster) -> dict[tuple[str, LabId], str]:
    """Return {(submission, lab): path} of a CSV file with these three columns."""
    found: dict[tuple[str, LabId], str] = {}
    names = Names(roster)
    for place, row in tables.read_table(path, (*REQUIRED, "path")):
        with tables.located(place):
            folder = row["path"].replace("\\", "/")
            earlier = found.setdefault(key_of(row, names), folder)
            if earlier != folder:
                raise ValueError(f"an earlier row names {earlier} for this lab: keep one of them")
    return found


def key_of(row: tables.Row, names: Names) -> tuple[str, LabId]:
    """Return the submission and the lab that a row is about. One member stands for a group."""
    lab = tables.parse_lab(row["lab"])
    return names.students(row["submission"], lab)[0], lab


def apply_row(row: tables.Row, override: Override, lab: LabId, tests: list[Test]) -> None:
    """Add what a row says to an override; raise ValueError if it cannot be applied."""
    if row.keys().isdisjoint({"points", "adjust", "command", "comment"}):
        raise ValueError("it has nothing under points, adjust, command or comment")
    subject = _subject(row, lab, tests)
    if subject is None:
        raise ValueError(f"the rubric has no check {row['test']!r} for lab {label(lab)}")
    if "points" in row:
        _set_points(row["points"], override, subject, possible_points(tests, subject))
    if "command" in row and lab in LABS:  # Only a run that has a teacher's lab can read it.
        _set_command(row, override, lab)
    if "adjust" in row:
        adjust = _number(row["adjust"], "adjust")
        override.accepts |= not adjust
        if _is_share(row["adjust"]):
            override.adjust_share += adjust
        else:
            override.adjust += adjust
    if "comment" in row:
        override.comments.append((subject, row["comment"]))
        if "adjust" in row:
            override.about_adjust.append(row["comment"])


def as_shares(row: tables.Row, lab: LabId, before: list[Test], now: list[Test]) -> tables.Row:
    """Return a row with shares for the bare numbers whose possible points two rubrics differ in."""
    cells = dict(row)
    if _subject(row, lab, now) is None:  # No share mends that, and `apply_row` says so.
        return cells
    subjects = {"points": _subject(row, lab, before), "adjust": WHOLE_LAB}
    for column, subject in subjects.items():
        if column not in row or subject is None or _is_share(row[column]):
            continue
        bare = _number(row[column], column)
        most = possible_points(before, subject)
        if bare and most and most != possible_points(now, subject):
            cells[column] = f"{as_cell(round(100 * bare / most, 4))}%"
    return cells


def as_cell(value: float) -> str:
    """Return a number with all its digits, so that a row gives exactly that."""
    return f"{rounded(value):.9f}".rstrip("0").rstrip(".")


def _subject(row: tables.Row, lab: LabId, tests: list[Test]) -> str | None:
    """Return the check that a row is about, or WHOLE_LAB; None if the rubric lacks it."""
    if "test" not in row:
        return WHOLE_LAB
    return next((test.test for test in checks_called(row["test"], lab, tests)), None)


def _is_share(text: str) -> bool:
    return text.endswith("%")


def _number(text: str, column: str) -> float:
    """Return the number in a cell; of a share, the percentage."""
    return tables.parse_number(text.removesuffix("%").rstrip(), column)


def _set_points(text: str, override: Override, subject: str, most: float) -> None:
    points = _number(text, "points")
    # Excel saves +5 as 5, so a sign cannot mean "add".
    if text.startswith("+") or not 0 <= points <= (100 if _is_share(text) else most):
        raise ValueError(
            f"'points' takes 0 to {most:g}, or 0% to 100%, not {text}: to add or take points, "
            "use 'adjust'"
        )
    if subject not in override.points:
        override.points[subject] = points
        if _is_share(text):
            override.shares.append(subject)
    elif (override.points[subject], subject in override.shares) != (points, _is_share(text)):
        raise ValueError("an earlier row sets other points for this: keep one of them")


def _set_command(row: tables.Row, override: Override, lab: LabId) -> None:
    only_python = not known.get(lab).recipe
    command = commands.parse(row["command"], only_python)
    started = command[0] if only_python else row["command"]
    role = _role(row.get("program", started), lab)
    if override.commands.setdefault(role, command) != command:
        raise ValueError(f"an earlier row has another command for the {role}: keep one of them")


def _role(word: str, lab: LabId) -> str:
    roles = [role for role in LABS[lab].roles if role in word.lower()]
    if len(roles) != 1:
        raise ValueError(f"write under 'program' which it starts: {' or '.join(LABS[lab].roles)}")
    return roles[0]
