"""Find the student's code behind a failure. Its "leads" are stack traces, or traced lines."""

import contextlib
import threading
from collections.abc import Callable

from labtools.datatypes.failures import NO_STEP, Failure, Kind, split_off_output
from labtools.datatypes.jobs import GATE, Job, Outcome, outline
from labtools.grading.loader.known import KnownLab
from labtools.grading.runner import lines
from labtools.grading.runner.given_lines import Line, given_lines
from labtools.grading.runner.line_log import LineLog
from labtools.grading.runner.source import Sources
from labtools.grading.runner.stacks import Crash, Stacks, unanswered
from labtools.harness.blame import named_program, steps_of, wrong_step
from labtools.harness.scene import Scene
from labtools.harness.steps import OwnStep, step_at
from labtools.harness.verdicts import Failed, Unsafe
from labtools.records import wrong_returns
from labtools.records.calls import Call
from labtools.sandbox import python

_MIN_TIMEOUT = 0.9  # s; a step or a call that fails sooner has not timed out


class Found(BaseException):
    """Ends a traced run at the failure that it looks for, even if more test cases would follow."""


def with_leads(outcome: Outcome, failure: Failed, scene: Scene) -> Outcome:
    """Add to an outcome what the examination of its failure has found."""
    own = outcome.failure
    found = failure.notes.examined or Failure()
    if own.kind in (Kind.WRONG, Kind.GAP):  # Otherwise the judge knows the cause already.
        own.error = found.error
        own.stacks = found.stacks
        own.code = found.code
        own.wrong_step = found.wrong_step or own.wrong_step
    if own.kind == Kind.WRONG:
        own.kind = found.kind or own.kind
        own.untraced = found.untraced
    if own.kind != Kind.GAP:
        _explain_wrong_return(outcome, scene)
    return outcome


def _explain_wrong_return(outcome: Outcome, scene: Scene) -> None:
    """Replace gRPC's words for a handler that has not returned its reply with plain ones."""
    failure = outcome.failure
    own, _output = split_off_output(outcome.seen)
    if failure.stacks and failure.error:  # An exception in the student's own code says more.
        return
    if not wrong_returns.is_sign(own) and not wrong_returns.is_sign(failure.error):
        return
    calls = [call for call in scene.history.of(Call) if call.error in ("INTERNAL", "UNKNOWN")]
    names = {call.method.name for call in calls}
    handler = names.pop() if len(names) == 1 else "an RPC's handler"
    sentence = wrong_returns.in_words(handler, f"{outcome.seen}\n{failure.error}")
    other_lines = [line for line in own.splitlines() if not wrong_returns.is_sign(line)]
    outcome.seen = "\n".join([*other_lines, sentence])
    failure.error = ""


class Leads:
    """Examines the failures of a scene.

    Args:
        tell: is called with each failure after which the job goes on.
    """

    def __init__(
        self, scene: Scene, job: Job, lab: KnownLab, tell: Callable[[Failed], object]
    ) -> None:
        self._scene = scene
        self._job = job
        self._tell = tell
        sources = Sources(scene.folder, lab.given_with_libraries)
        self._lock = threading.Lock()
        self._stacks = Stacks(scene, sources)
        self._log = None
        self._given = set[Line]()
        self._is_python = ".py" in lab.suffixes
        self.failures: list[tuple[Failed, Outcome]] = []  # that `add` has yet to examine
        if job.is_traced:
            file = scene.enter_context(python.add_probe("tracer", scene.sandbox.environment))
            rpcs = {method.name for method in scene.services.methods}
            self._log = LineLog(file, sources, rpcs)
            # Once the sandbox is sealed, the judge may be unable to read the solution.
            self._given = given_lines(lab, sources)
        scene._on_row_failure = self._go_on_after

    def add(self) -> None:
        """Give the outcomes their leads. That comes last, so it cannot change a verdict."""
        while self.failures:
            failure, outcome = self.failures.pop()
            self._examine(failure)
            with_leads(outcome, failure, self._scene)

    def _go_on_after(self, failure: Failed) -> None:
        notes = failure.notes
        notes.tried = notes.tried or list(self._scene.tried)
        found = self._examine(failure)
        if self._log and outline(failure.expected) == self._job.sought:
            raise Found(failure)
        # The gate tries several ways to start and address a program, so correct programs fail
        # there too. But they do not hang.
        hangs = found.kind == Kind.TIMEOUT and found.stacks
        if not self._log and (hangs or self._job.test != GATE):
            self._tell(failure)

    def _examine(self, failure: Failed) -> Failure:
        """Look at the programs, unless that was done at the time of the failure."""
        scene = self._scene
        notes = failure.notes
        if notes.examined or scene.is_attached:
            return notes.examined or Failure()
        found = Failure(Kind.WRONG)
        notes.examined = found
        is_wrong = notes.has_a_reply or isinstance(failure, Unsafe) or not failure.may_be_late
        has_waited = scene.steps.duration() > _MIN_TIMEOUT and not is_wrong
        is_located = False
        # Without its leads a failure is still judged, as when the student's code recurses deeply.
        with self._lock, contextlib.suppress(RecursionError, OSError):
            if self._log:
                found.code = lines.behind(failure, scene, self._log, has_waited, self._given)
            elif crash := self._stacks.of_crash(failure.lane, notes.culprit):
                self._note_crash(crash, failure, found)
                is_located = bool(found.stacks)
            else:
                is_located = self._note_timeout(failure, found, has_waited)
            if self._is_python and scene.programs and not is_located:
                found.untraced = "no time"  # until the engine has traced it
        return found

    def _note_timeout(self, failure: Failed, found: Failure, has_waited: bool) -> bool:
        """Take the stacks if a step or a call has timed out; tell whether they show the cause."""
        scene = self._scene
        pending = unanswered(scene, _MIN_TIMEOUT)
        if not pending and not has_waited:
            return False
        # With asyncio, gRPC cancels a handler at its deadline, so the stacks may lack it.
        stacks, is_in_handler = self._stacks.of_threads(pending, named_program(scene, failure))
        ignores_ctrl_c = any(program.interrupted and program.running for program in scene.programs)
        hangs = is_in_handler or ignores_ctrl_c
        if hangs or not self._is_about_a_reply(failure):
            found.stacks = stacks
            found.kind = Kind.TIMEOUT
        return hangs

    def _is_about_a_reply(self, failure: Failed) -> bool:
        """Tell whether the last step's calls got replies, and more time would not have helped."""
        if isinstance(failure, Unsafe):
            return True
        scene = self._scene
        steps, spans = steps_of(scene, failure)
        span = spans.get(len(steps))
        if not span or (failure.may_be_late and not failure.certain):
            return False
        # The calls of a program prove nothing: it may hang after its last one.
        programs = {program.lane for program in scene.programs}
        calls = [call for call in scene.history.of(Call) if call.sender not in programs]
        calls = [call for call in calls if call.began > span.began]
        return bool(calls) and all(call.done and not call.error for call in calls)

    def _note_crash(self, crash: Crash, failure: Failed, found: Failure) -> None:
        steps, spans = steps_of(self._scene, failure)
        step = step_at(crash.time, spans)
        # If the check has its own words for what it has seen, the mark stays at their step.
        own_words, _output = split_off_output(failure.seen)
        marked = wrong_step(self._scene, failure)
        if step and not own_words and marked <= 0:
            marked = NO_STEP if isinstance(steps[step - 1], OwnStep) else step
            found.wrong_step = marked
        marked = marked or len(steps)
        found.kind = Kind.CRASH
        found.error = crash.error
        found.stacks = crash.rows(0 if step == marked else step)
        found.code = crash.others
