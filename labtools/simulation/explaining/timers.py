"""Find what tells when a server's election timer will run out, without looking at any name.

Programs keep a deadline, or the time of the last heartbeat and a timeout, or let a thread wait for
the whole timeout. Each such source predicts a time. The right one has predicted the elections.
"""

import datetime
import itertools
from collections import Counter
from typing import TypeGuard

from labtools.simulation.world.modules.clocks import EPOCH, UPTIME
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variables

# The name of a deadline; or those of a moment and a timeout; or WAIT and the function that waits.
Source = tuple[str, ...]
WAIT = "a wait in"
_UNITS = 1, 1e3, 1e9  # of a second: seconds, milliseconds and nanoseconds
_SHORTEST = 0.1  # s that an election timeout lasts at least
_LONGEST = 99.0  # s; from 100 on, a number is taken for milliseconds
_FARTHEST = 1000.0  # s; a number that is further from now is no reading of a clock
_THIS_YEAR = datetime.date.fromtimestamp(EPOCH).year  # in a run
_EARLY = 0.002  # s by which an election may come before its prediction
_LATE = 0.06  # s by which it may come after it, since many programs poll


def predictions(variables: Variables, process: Process) -> dict[Source, float]:
    """Return the time of the run at which the timer would run out, by each possible source."""
    moments = {}
    timeouts = {}
    for variable in variables.all():
        if (moment := moment_of(variable.value, process)) is not None:
            moments[variable.name] = moment
        elif seconds := _timeout_of(variable.value):
            timeouts[variable.name] = seconds
    times: dict[Source, float] = {(name,): moment for name, moment in moments.items()}
    for start, timeout in itertools.product(moments, timeouts):
        times[start, timeout] = moments[start] + timeouts[timeout]
    for task in process.tasks:  # Of several timers, the newest counts.
        if task.wait_ends is not None and task.wait_ends - task.since >= _SHORTEST:
            stack = task.stack()
            times[WAIT, stack[-1].function if stack else ""] = task.wait_ends
    return times


def moment_of(value: object, process: Process) -> float | None:
    """Return the time of the run at which a clock of the process shows this value, if one does."""
    if type(value) is datetime.datetime and abs(value.year - _THIS_YEAR) <= 1:
        value = value.timestamp()
    if not _is_number(value):
        return None
    for origin, unit in itertools.product((UPTIME, EPOCH), _UNITS):
        own_time = value / unit - origin
        if abs(own_time - process.now) < _FARTHEST:
            return own_time - process.clock_lead
    return None


def _timeout_of(value: object) -> float | None:
    if type(value) is datetime.timedelta:
        value = value.total_seconds()
    if not _is_number(value):
        return None
    return next((value / unit for unit in _UNITS if _SHORTEST <= value / unit <= _LONGEST), None)


def _is_number(value: object) -> TypeGuard[float]:
    return type(value) is float or (type(value) is int and abs(value) < 2**63)


class TimerSurvey:
    """Compares the predictions with the times at which servers begin to ask for votes."""

    def __init__(self, stretch: int) -> None:
        self._stretch = stretch
        self._looks: Counter[str] = Counter()  # by lane
        self._latest: dict[str, dict[Source, float]] = {}  # by lane
        self._last_requests: dict[str, float] = {}  # by lane
        self._elections = 0
        self._hits: Counter[Source] = Counter()
        self._errors: dict[Source, float] = {}  # s, of all its hits

    def predict(self, variables: Variables, process: Process) -> None:
        """Call this at least once in each election timeout of the task."""
        # Just before an election, the sleep of a loop that polls would predict it best.
        if self._looks[process.name] % self._stretch == 0:
            self._latest[process.name] = predictions(variables, process)
        self._looks[process.name] += 1

    def see_request(self, lane: str, now: float) -> None:
        """Take a request for a vote, or for a pre-vote."""
        is_first = now - self._last_requests.get(lane, -_SHORTEST) >= _SHORTEST
        self._last_requests[lane] = now
        if not is_first or lane not in self._latest:
            return
        self._elections += 1
        for source, predicted in self._latest[lane].items():
            if -_EARLY <= now - predicted <= _LATE * self._stretch:
                self._hits[source] += 1
                self._errors[source] = self._errors.get(source, 0) + abs(now - predicted)

    def best(self) -> Source | None:
        """Return the source that has predicted most elections, and more than one."""
        ranked = sorted(self._hits, key=lambda source: (-self._hits[source], self._errors[source]))
        if ranked and self._hits[ranked[0]] > max(self._elections / 2, 1):
            return ranked[0]
        return None
