"""Labs 6 and 6b: the habits of a submission's server, which the gate learns and the checks follow.

The layout of its messages is guessed in labtools/rules/messages.py.
"""

from dataclasses import dataclass

from labtools.checks.habits import Role
from labtools.checks.lab06.programs.settings import Times
from labtools.rules import startup

ELECTION_TIME = Times().any_election
SERVER = Role("server", startup.FORMS, ports=(), options=startup.OPTIONS, words=())


@dataclass
class Habits:
    """What the gate has seen of one server."""

    no_server: str = ""  # why none listens
    fixed_port: int = 0  # of server 0, if the servers ignore config.conf
    patience: float = ELECTION_TIME  # the timeout, in s, of a wait for an election
    asks_for_votes: bool = False
    starts_late: bool = False  # it listens for some time before it answers
    counts_refusals: bool = False  # as votes
    counts_only_refusals: bool = False
    has_log: bool = False  # as in lab 6b
    timeout: float = 0.0  # of its election timer, as measured once
    start_delay: float = 0.0  # s before a server that `starts_late` answers, as measured once

    @property
    def largest(self) -> int:
        """The most servers of a cluster. Addresses that are built in are those of three."""
        return 3 if self.fixed_port else 5
