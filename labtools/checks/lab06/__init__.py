"""Lab 6, Raft's leader election.

The checks are in follower, candidate, leader, elections, asking and commands, in the task's order.
labtools/rules/specs/lab6.py says what is allowed, and driver/subject.py has the steps that their
scenarios take. roles.py has the rows that are taken in each role.
"""

from labtools.author import Lab
from labtools.checks import signs
from labtools.checks.lab06.driver.gate import gate
from labtools.checks.lab06.programs.settings import Settings
from labtools.checks.lab06.walk import walk_elections

lab = Lab(
    "6",
    programs={"server": "server.py ID", "client": "client.py"},
    gate=gate,
    walk=walk_elections,
    exceptions_are_final=True,
    settings=Settings(),
    signs=signs.LAB_6,
)
