"""See how a program numbers its entries, from a few writes in a row; see rules/raft_numbering.py.

A run with faults may suggest a lost entry before it shows that the indexes mean something else.
"""

from functools import partial

from labtools.simulation.judging.findings import Finding
from labtools.simulation.judging.run import Run

_WRITES = 3
_PAUSE = 0.15  # s after each, in which a few heartbeats follow
_LONGEST = 2.0  # s from the first election on


class NumberingProbe(Run):
    def _end_faults(self) -> None:
        self.faults.after(_LONGEST, self.scheduler.stop)
        self._write(_WRITES)

    def _write(self, left: int) -> None:
        if not left:
            self.scheduler.stop()
            return
        go_on = partial(self.faults.after, _PAUSE, partial(self._write, left - 1))
        self._clients.write_at_last(self.cluster.lanes, go_on)

    def _find(self, finding: Finding) -> None:
        """The search reports bugs."""
        if finding.is_hang:
            self.scheduler.stop()
