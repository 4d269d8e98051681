"""Six invariants of a server's own variables, and the record of one that is broken.

The rules see only messages, and so often find a bug long after it has spoilt a variable. These
invariants come closer to the cause. But they only explain a finding, and never make one: a variable
may be mistaken for another, and a right server may break an invariant without doing harm.
"""

from dataclasses import dataclass, field
from enum import Enum, auto

from labtools.simulation.explaining.steps import Trace, overlap
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variable
from labtools.slicing.usage import WHOLE, Access, Place


class Invariant(Enum):
    COMMIT_NEVER_FALLS = auto()
    MATCH_IS_CONFIRMED = auto()  # by a reply of the leader's term
    LEADER_HAS_WON = auto()  # the votes of a majority in its term
    SENDER_HAS_LED = auto()  # the term of its AppendEntries
    RESTART_KEEPS_STATE = auto()  # all that the server has acknowledged, field by field
    FOLLOWER_STANDS = auto()  # for election, when it has no leader


@dataclass(frozen=True)
class Sighting:
    """A variable of one process at one moment of a trace."""

    name: str
    process: Process
    places: list[Place]  # A write to any of these may change it.
    end: int  # the number of the trace's next step

    @classmethod
    def of(cls, variable: Variable, process: Process, trace: Trace) -> Sighting:
        places = [Place(trace.numbers.of(variable.owner), variable.key)]
        if hasattr(type(variable.value), "append"):
            places.append(Place(trace.numbers.of(variable.value), WHOLE))
        return cls(variable.name, process, places, len(trace.steps))

    def is_used_by(self, access: Access) -> bool:
        return any(overlap(access.place, place) for place in self.places)


@dataclass(frozen=True)
class Breach:
    invariant: Invariant
    sentence: str  # that says what is wrong
    variable: Sighting  # that has the wrong value
    # Others whose changes help to explain it: the role, the term or the timer; or, after a
    # restart, the same variable at the time when the server acknowledged its value.
    related: list[Sighting] = field(default_factory=list)

    @property
    def lane(self) -> str:
        return self.variable.process.name

    @property
    def sightings(self) -> list[Sighting]:
        return [self.variable, *self.related]

    def concerns(self, access: Access) -> bool:
        """Tell whether a step uses one of its variables."""
        return any(sighting.is_used_by(access) for sighting in self.sightings)
