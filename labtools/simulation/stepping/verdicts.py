"""The findings of a run that goes on after them, each with the rows that show it."""

import math
from typing import NamedTuple

from labtools.common.words import capitalized
from labtools.simulation.cluster.clients import REQUEST
from labtools.simulation.explaining.steps import AT_ONCE
from labtools.simulation.judging.findings import Finding
from labtools.simulation.stepping.story import Story
from labtools.simulation.world.chance import Faults
from labtools.simulation.world.scheduler import Scheduler
from labtools.watching.views import ViolationView


class _Pause(NamedTuple):
    lane: str
    began: float
    ends: float


class Verdicts:
    def __init__(self, story: Story, faults: Faults, scheduler: Scheduler) -> None:
        # It is replaced, never changed, since frames share it.
        self.by_rule: dict[str, ViolationView] = {}
        self.first_cause = math.inf  # the time of the first event that shows the first finding
        self.first_time = math.inf  # at which that finding was made
        self._story = story
        self._faults = faults
        self._scheduler = scheduler
        self._new: list[Finding] = []
        self._pauses: list[_Pause] = []

    @property
    def has_news(self) -> bool:
        return bool(self._new)

    def see_pause(self, lane: str, seconds: float) -> None:
        """Take a pause of a thread that begins now."""
        now = self._scheduler.now
        self._pauses.append(_Pause(lane, now, now + seconds))

    def add_finding(self, finding: Finding) -> None:
        self._new.append(finding)

    def catch_up(self) -> None:
        """Draw the new findings. The rules report one before its last message is in the story."""
        for finding in self._new:
            if not self.by_rule:
                self.first_time = self._scheduler.now
                self.first_cause = self._beginning_of(finding)
            if finding.rule in self.by_rule:
                view = self.by_rule[finding.rule].again(finding.seen)
            else:
                rows = self._story.evidence(finding.calls)
                title = _title_of(finding)
                view = ViolationView(
                    title, finding.expected, finding.seen, rows, details=finding.details
                )
                self._story.note("failure", "", title)
            self.by_rule = {**self.by_rule, finding.rule: view}
        self._new.clear()

    def _beginning_of(self, finding: Finding) -> float:
        """Return the time of the first event that shows a finding.

        That is the first of its calls. An earlier fault or request may only have shifted the run.
        But a pause of the guilty server that still lasts then may be half of a race. Without
        calls to go by, it is the first fault.
        """
        if finding.is_hang or not finding.calls:  # The calls of a hang are only the last of many.
            faults = [fault for fault in self._faults.happened if fault.text]
            disturbing = [fault for fault in faults if fault.kind != REQUEST]
            return min((fault.time for fault in disturbing or faults), default=self._scheduler.now)
        first = min(call.began for call in finding.calls)
        own_pauses = (pause for pause in self._pauses if pause.lane == finding.lane)
        return min([first, *(pause.began for pause in own_pauses if pause.ends >= first - AT_ONCE)])


def _title_of(finding: Finding) -> str:
    if finding.requirement:
        return f"{finding.requirement.as_broken} is broken"
    return "The cluster does not recover" if finding.is_standstill else capitalized(finding.event)
