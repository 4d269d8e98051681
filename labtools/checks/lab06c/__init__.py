"""Lab 6c, a Raft store with a disk, safe retries and fresh reads. It builds on lab 6b.

The checks are in disk, indexes, writes and reads, in the task's order. driver/ has the steps that
the scenarios take, and labtools/rules/specs/lab6c.py says what clients may see.
"""

from labtools.author import Lab
from labtools.checks import signs
from labtools.checks.lab06c.driver.gate import gate
from labtools.checks.lab06c.walk import swap_through_kills

lab = Lab(
    "6c",
    programs={"server": "server.py ID --data-dir DATA"},
    gate=gate,
    walk=swap_through_kills,
    exceptions_are_final=True,
    signs=signs.LAB_6C,
)
