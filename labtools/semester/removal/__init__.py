"""Erase a student from all that we have written in OUT, once the teacher has removed them.

The teacher deletes the student's folder and record, so the student is missing. Once the next run
has graded, it cuts the student out of each other file, and out of each version that the journal has
of it. So every step can still be taken back, and none brings the student back.

missing   what a run, and --undo, do about missing students
files     finds the files that may name a student, and takes the census from them
census    tells a removed student from those who remain
erasing   changes the files in an order that survives a kill
sheets    cuts rows out of CSV files; pages and pairs cut the class's reports
mentions  replaces the student's name in classmates' records and in the settings
"""

from labtools.semester.removal.census import REMOVED
from labtools.semester.removal.missing import MissingStudents

__all__ = ["REMOVED", "MissingStudents"]
