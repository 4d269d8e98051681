"""Read the teacher's rows: where a lab is (the map), how to start it, and what it is worth."""

from pathlib import Path

from labtools.catalog import LabId, label
from labtools.datatypes.results import Test
from labtools.grading.loader import known
from labtools.grading.marks import WHOLE_LAB, Override
from labtools.grading.submissions import tables
from labtools.grading.submissions.folders import LABS
from labtools.harness import commands
from labtools.semester.inputs.splitting import Roster
from labtools.semester.overrides.naming import Names
from labtools.semester.overrides.titles import checks_called

REQUIRED = "submission", "lab"
OPTIONAL = "test", "points", "adjust", "program", "command", "comment", "work"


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
    subject = WHOLE_LAB
    if "test" in row:
        tests = checks_called(row["test"], lab, tests)
        if not tests:
            raise ValueError(f"the rubric has no check {row['test']!r} for lab {label(lab)}")
        subject = tests[0].test
    if "points" in row:
        most = round(sum(test.points for test in tests), 9)
        points = _points(row["points"], most)
        if override.points.setdefault(subject, points) != points:
            raise ValueError("an earlier row sets other points for this: keep one of them")
    if "command" in row:
        only_python = lab not in LABS or not known.get(lab).recipe
        command = commands.parse(row["command"], only_python)
        started = command[0] if only_python else row["command"]
        role = _role(row.get("program", started), lab)
        if override.commands.setdefault(role, command) != command:
            raise ValueError(f"an earlier row has another command for the {role}: keep one of them")
    override.adjust += tables.parse_number(row.get("adjust", "0"), "adjust")
    if "comment" in row:
        override.comments.append((subject, row["comment"]))
        if "adjust" in row:
            override.about_adjust.append(row["comment"])


def _points(text: str, most: float) -> float:
    points = tables.parse_number(text, "points")
    # Excel saves +5 as 5, so a sign cannot mean "add".
    if text.startswith("+") or not 0 <= points <= most:
        raise ValueError(
            f"'points' takes 0 to {most:g}, not {text}: to add or take points, use 'adjust'"
        )
    return points


def _role(word: str, lab: LabId) -> str:
    if lab not in LABS:
        raise ValueError(f"a command needs the folder of lab {label(lab)} in --labs")
    roles = [role for role in LABS[lab].roles if role in word.lower()]
    if len(roles) != 1:
        raise ValueError(f"write under 'program' which it starts: {' or '.join(LABS[lab].roles)}")
    return roles[0]
