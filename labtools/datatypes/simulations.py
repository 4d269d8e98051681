"""What `labs grade --simulate` has found in a Raft lab, as plain data. It gives no points."""

from dataclasses import dataclass, field

from labtools import __version__
from labtools.catalog import OPTIONAL

SIMULATED_LABS = 6, *OPTIONAL
RUNS = 200  # of a search that finds nothing


@dataclass
class Simulation:
    """The result of a search: a broken `rule`, an `obstacle`, or neither if it found nothing."""

    runs: int = 0  # that it has played, up to its finding
    rule: str = ""
    screen: str = ""  # that explains the finding
    obstacle: str = ""  # why the program was not simulated
    # These two are the options of `labs simulate` that repeat the finding or the obstacle.
    seed: str = ""
    faults: str = ""
    remarks: list[str] = field(default_factory=list)
    is_final: bool = True  # False if the grader has broken the search off, as at a deadline
    basis: str = ""  # see semester/storage/basis.py
    ignored: list[str] = field(default_factory=list)  # rules; see seen_rules.py
    release: str = __version__  # that has searched; a seed may give another run in another one
