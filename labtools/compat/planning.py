"""`plan` of the first graders, which took the map from the command line."""

import argparse

from labtools.catalog import LabId
from labtools.grading import submissions
from labtools.grading.commands.batch import Work, with_choices
from labtools.grading.engine.options import Options
from labtools.grading.submissions import Overrides, Roster


def plan(
    args: argparse.Namespace,
    roster: Roster,
    overrides: Overrides,
    options: Options,
    mapped: dict[tuple[str, LabId], str] | None = None,
) -> Work:
    """Return the path of each submission, and the options with the teacher's choices for it."""
    if mapped is None:
        mapped = submissions.read_map(args.map, roster) if args.map else {}
    return with_choices(roster, overrides, options, mapped)
