"""What leads from a failure to the student's code: the programs' stacks, or their traced lines."""

import contextlib
import threading
from collections.abc import Callable, Collection, Iterator

from labtools.grading.common.jobs import GATE, Job, Outcome, outline
from labtools.grading.harness.scenarios import steps_of
from labtools.grading.harness.scene import Scene
from labtools.grading.harness.verdicts import Failed
from labtools.grading.runner import lines
from labtools.grading.runner.hangs import Stacks, unanswered
from labtools.grading.runner.line_log import LineLog
from labtools.grading.runner.source import Sources
from labtools.grading.sandbox import python

_WAIT = 0.9  # s; a step or a call that fails sooner has not waited in vain


class Found(BaseException):
    """Ends a second run at the failure that it looks for, although a table would go on."""


class Leads:
    """Examines the failures of a scene. The files in `given` are not the student's.

    Args:
        tell: hears of a failure after which the job goes on, if the job asks for that.
    """

    def __init__(
        self, scene: Scene, job: Job, given: Collection[str], tell: Callable[[Failed], object]
    ) -> None:
        self._scene, self._job, self._tell = scene, job, tell
        sources, self._lock = Sources(scene.folder, given), threading.Lock()
        self._stacks, self._log = Stacks(scene, sources), None
        self.failures: list[tuple[Failed, Outcome]] = []  # that `add` has yet to examine
        if job.is_traced:
            file = scene.enter_context(python.add_probe("tracer", scene.sandbox.environment))
            self._log = LineLog(file, sources, {it.name for it in scene.services.methods})
        scene._goes_on_after = self._go_on_after

    def add(self) -> None:
        """Give the outcomes their leads. That comes last, so it cannot change a verdict."""
        while self.failures:
            failure, outcome = self.failures.pop()
            self._examine(failure)
            outcome.stacks, outcome.lines = failure._leads or ([], {})

    def _go_on_after(self, failure: Failed) -> None:
        if not self._log:
            # The gate tries out habits, so right programs fail there too. But they do not hang.
            if (self._examine(failure) or self._job.test != GATE) and self._job.tells_early:
                self._tell(failure)
            return
        self._examine(failure)
        if outline(failure.expected) == self._job.sought:
            raise Found(failure)

    def _examine(self, failure: Failed) -> bool:
        """Give a failure its leads, unless it has them; tell whether it has got stacks."""
        scene, stacks, found = self._scene, [], {}
        if failure._leads or scene.is_attached:
            return False
        # Without its leads a failure is still judged, as when the student's code recurses deeply.
        with self._lock, contextlib.suppress(RecursionError, OSError):
            has_waited = failure.may_be_late and scene.steps.duration() > _WAIT
            has_raised = any(program.has_own_error for program in scene.programs)
            if self._log:
                found = lines.behind(failure, *steps_of(scene, failure), scene, self._log)
            elif (owed := unanswered(scene, _WAIT)) or (has_waited and not has_raised):
                stacks = self._stacks.describe(owed, failure.lane)
        failure._leads = stacks, found
        return bool(stacks)

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """Tell of the first call that hangs. A gate goes on after one, and can then take long."""
        has_ended = threading.Event()

        def watch() -> None:
            while self._job.tells_early and not self._log and not has_ended.wait(0.1):
                if owed := unanswered(self._scene):
                    return self._go_on_after(Failed(f"an answer to {owed[0].method.name}", ""))

        (thread := threading.Thread(target=watch)).start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()
