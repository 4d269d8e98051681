"""Lab 6b, Raft's log replication. It begins as a copy of lab 6.

The checks are in elections, replication, repair, succession, users and hard_states.
labtools/rules/specs/lab6b.py says what is allowed, and driver/subject.py has the steps that their
scenarios take.
"""

from dataclasses import replace

from labtools.checks import lab06, signs
from labtools.checks.lab06b.driver.gate import gate
from labtools.checks.lab06b.walk import walk_logs

lab = replace(lab06.lab, name="6b", gate=gate, walk=walk_logs, signs=signs.LAB_6B, settings=None)
