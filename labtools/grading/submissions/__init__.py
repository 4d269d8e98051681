"""What the grader reads: submissions in any packaging, and the teacher's rubric and overrides.

`collect` splits a class into submissions, `unpack` makes a folder of one, `find` locates its labs.
"""

from labtools.grading.common.files import Unusable, digest
from labtools.grading.harness import commands
from labtools.grading.submissions.archives import Unpacked, pack, unpack
from labtools.grading.submissions.exports import Student
from labtools.grading.submissions.finding import describe, find, find_lab
from labtools.grading.submissions.folders import LABS, Found
from labtools.grading.submissions.overrides import Overrides, read_map
from labtools.grading.submissions.roster import Roster, Submission, collect
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric

__all__ = [
    "DEFAULT_RUBRIC",
    "LABS",
    "Found",
    "Overrides",
    "Roster",
    "Student",
    "Submission",
    "Unpacked",
    "Unusable",
    "collect",
    "commands",
    "describe",
    "digest",
    "find",
    "find_lab",
    "pack",
    "read_map",
    "read_rubric",
    "unpack",
]
