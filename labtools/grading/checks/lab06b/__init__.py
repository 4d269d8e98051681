"""Lab 6b, Raft's log replication. It begins as a copy of lab 6."""

from dataclasses import replace

from labtools.grading.checks import lab06

assert lab06.lab.signs
_SIGNS = replace(lab06.lab.signs, extends="6", telling="set_?val")
lab = replace(lab06.lab, name="6b", signs=_SIGNS, settings=None)
