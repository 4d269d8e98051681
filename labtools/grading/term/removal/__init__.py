"""Erase a student from all that we have written in OUT, once the teacher has removed them.

The teacher deletes the student's folder and record. The next run, or --undo, begins by cutting the
student out of each other file, and out of each version that the journal has of it. So every step
can still be taken back, and none brings the student back.

erasing   finds the files, and changes them in an order that survives a kill
census    tells a removed student from those who remain
sheets    cuts rows out of CSV files; pages and pairs cut the class's reports
mentions  replaces the student's name in classmates' records and in the settings
"""

from labtools.grading.term.removal.census import REMOVED
from labtools.grading.term.removal.erasing import erase_removed_students

__all__ = ["REMOVED", "erase_removed_students"]
