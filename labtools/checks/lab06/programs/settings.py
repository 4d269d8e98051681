"""Lab 6: what a teacher's variation may change, and the waits that follow from its timeouts."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from labtools.author import Cluster
from labtools.rules import startup
from labtools.rules.task import RPCS

HEARTBEAT = 0.050  # s
SHORTEST = 0.150  # s, of an election timeout
LONGEST = 0.300  # s


class Times(NamedTuple):
    """A task's election timeouts, and its time between two heartbeats. All times are in seconds."""

    shortest: float = SHORTEST
    longest: float = LONGEST
    heartbeat: float = HEARTBEAT

    @property
    def slowdown(self) -> float:
        """By how much all that waits for a timer takes longer than in our task."""
        return max(1.0, self.longest / LONGEST)

    @property
    def often(self) -> float:
        """The interval between requests that is short enough to keep a timer from running out."""
        return self.shortest / 4

    @property
    def tick(self) -> float:
        """By how much a timer may be late, since some servers look at it only so often."""
        return 0.05 * self.slowdown

    @property
    def different(self) -> float:
        """By how much two timeouts differ beyond doubt."""
        return 0.035 * self.slowdown

    @property
    def soon(self) -> float:
        """The timeout for what a server should do at once; some wait for their timer first."""
        return 2 * self.slowdown * LONGEST + 0.2

    @property
    def first_election(self) -> float:
        """The timeout for a new server's first election, if it starts its timer at once."""
        return self.longest + 1.2

    @property
    def any_election(self) -> float:
        """The timeout for an election of any server; some first wait for all others to start."""
        return max(8.0, 5 * self.longest)


@dataclass(frozen=True)
class Settings:
    """The numbers and names of the task.

    Args:
        config, config_line: the file with a line for each server, and the format of a line.
        rpcs: other names for the RPCs, by those of our task.
        leader_address: False if the reply of GetLeader has only an id, which is negative or unset
            while there is none.
    """

    election_timeout: tuple[float, float] = SHORTEST, LONGEST
    heartbeat: float = HEARTBEAT
    config: str = startup.CONFIG
    rpcs: Mapping[str, str] = field(default_factory=dict)
    leader_address: bool = True
    config_line: str = startup.CONFIG_LINE

    def __post_init__(self) -> None:
        match self.election_timeout, self.heartbeat:
            case (int() | float() as least, int() | float() as most), int() | float() as beat:
                is_usable = 0 < 2 * beat <= least < most <= 10
            case _:
                is_usable = False
        if not is_usable:
            raise ValueError(
                "election_timeout is (least, most) in seconds, with 2 * heartbeat <= least < most"
                f" <= 10; here it is {self.election_timeout!r}, and heartbeat {self.heartbeat!r}"
            )
        if unknown := set(self.rpcs) - set(RPCS):
            raise ValueError(f"rpcs has {min(unknown)!r}, but our RPCs are {', '.join(RPCS)}")
        Cluster.config_text(self.config_line, [0])  # It names a mistake in the format.

    @property
    def times(self) -> Times:
        return Times(*self.election_timeout, self.heartbeat)

    def pattern_for(self, rpc: str) -> str:
        """Return what `Services.find` takes for an RPC of our task."""
        name = self.rpcs.get(rpc, "").lower().replace("_", "")
        return f"^{re.escape(name)}$" if name else RPCS[rpc]
