"""The findings of a run that goes on after them, each with the rows that show it."""

import math
from dataclasses import replace

from labtools.common.words import capitalized
from labtools.launcher.live.views import ViolationView
from labtools.rules.violations import Violation
from labtools.simulation.cluster.calls import Call
from labtools.simulation.judging import findings
from labtools.simulation.judging.findings import Finding
from labtools.simulation.stepping.story import Story
from labtools.simulation.world.chance import Faults
from labtools.simulation.world.scheduler import Scheduler


class Verdicts:
    def __init__(self, story: Story, faults: Faults, scheduler: Scheduler) -> None:
        # It is replaced, never changed, since frames share it.
        self.by_rule: dict[str, ViolationView] = {}
        self.first_cause = math.inf  # the time of the first event that the first finding needs
        self.first_time = math.inf  # at which that finding was made
        self._story = story
        self._faults = faults
        self._scheduler = scheduler
        self._new: list[tuple[str, ViolationView, list[Call]]] = []

    @property
    def has_news(self) -> bool:
        return bool(self._new)

    def add_violation(self, violation: Violation) -> None:
        title = f"{violation.requirement.as_broken} is broken"
        self._add(title, findings.of_violation(violation))

    def add_finding(self, finding: Finding) -> None:
        """Take an exception, an exit or a hang."""
        title = capitalized(finding.event)
        self._add("The cluster does not recover" if finding.is_standstill else title, finding)

    def _add(self, title: str, finding: Finding) -> None:
        view = ViolationView(title, finding.expected, finding.seen, [], details=finding.details)
        self._new.append((finding.rule, view, finding.calls))

    def catch_up(self) -> None:
        """Draw the new findings. The rules report one before its last message is in the story."""
        for rule, view, calls in self._new:
            if not self.by_rule:
                self.first_time = self._scheduler.now
                faults = [fault.time for fault in self._faults.happened if fault.text]
                began = [call.began for call in calls]
                self.first_cause = min([*faults, *began, self._scheduler.now])
            if rule in self.by_rule:
                drawn = self.by_rule[rule].again(view.seen)
            else:
                drawn = replace(view, rows=self._story.evidence(calls))
                self._story.note("failure", "", view.title)
            self.by_rule = {**self.by_rule, rule: drawn}
        self._new.clear()
