"""What the grader reads: submissions in any packaging, and the teacher's rubric and overrides.

`collect` splits a class into submissions, `unpack` makes a folder of one, `find` locates its labs.

roster       splits a download into submissions; exports knows the downloads of each LMS
archives     unpacks untrusted zip and tar files
finding      chooses the folder of each lab; folders rates how well one folder fits a lab
own_modules  recognises a module that cannot be imported as a file of the lab, and not a package
tasks        finds out which edition of the task a student had
rubrics      reads a rubric; titles finds a check by its function's name or its title
overrides    reads the teacher's decisions: where a lab is, how to start it, and what it is worth
naming       tells which student or group a word in those decisions means
tables       reads the teacher's files as Excel and Notepad save them
"""

from labtools.datatypes.files import Unusable, digest
from labtools.harness import commands
lazy from labtools.grading.submissions.archives import Unpacked, pack, unpack
lazy from labtools.grading.submissions.exports import Student
lazy from labtools.grading.submissions.finding import describe, find, find_lab
lazy from labtools.grading.submissions.folders import LABS, Found
lazy from labtools.grading.submissions.overrides import Overrides, read_map
lazy from labtools.grading.submissions.roster import Roster, Submission, collect
lazy from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric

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
