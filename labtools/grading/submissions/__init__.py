"""What the grader reads: a submission in any packaging, and the teacher's rubric.

`unpack` makes a folder of a submission, and `find` locates its labs.

submission   whose it is, and how it came in
archives     unpacks untrusted zip and tar files
finding      chooses the folder of each lab; folders rates how well one folder fits a lab
own_modules  recognises a module that cannot be imported as a file of the lab, and not a package
lost_protos  finds the .proto files of which a lab has only the stubs
packages     describes what a program cannot import
tasks        finds out which edition of the task a student had
rubrics      reads a rubric
tables       reads the teacher's files as Excel and Notepad save them
"""

from labtools.datatypes.files import Unusable, digest
from labtools.harness import commands
lazy from labtools.grading.submissions.archives import Unpacked, pack, unpack
lazy from labtools.grading.submissions.finding import describe, find, find_lab
lazy from labtools.grading.submissions.folders import LABS, Found
lazy from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric
lazy from labtools.grading.submissions.submission import Student, Submission

__all__ = [
    "DEFAULT_RUBRIC",
    "LABS",
    "Found",
    "Student",
    "Submission",
    "Unpacked",
    "Unusable",
    "commands",
    "describe",
    "digest",
    "find",
    "find_lab",
    "pack",
    "read_rubric",
    "unpack",
]
