"""The judge: runs one try of one check in a sandbox."""

import os
import re
import shutil
import sys
import time
import traceback
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from labtools import sandbox
from labtools.datatypes.failures import Failure, Kind
from labtools.datatypes.files import sources
from labtools.datatypes.jobs import (
    BUILD,
    EXAMPLES,
    GATE,
    NEEDS,
    PROBE,
    SIMULATION,
    WALK,
    Job,
    Outcome,
)
from labtools.datatypes.results import LOST, UNOBSERVED
from labtools.grading.loader import known
from labtools.grading.runner import (
    building,
    crashes,
    examples,
    lacks,
    simulating,
    stacks,
    stray_imports,
)
from labtools.grading.runner.leads import Found, Leads, with_leads
from labtools.grading.runner.source import breakpoints
from labtools.grading.runner.stubs import compile_protos
from labtools.harness import pictures, tested
from labtools.harness.blame import steps_of, wrong_step
from labtools.harness.delays import Delays, is_load_ours
from labtools.harness.lab import sentence_of
from labtools.harness.late_tracebacks import await_tracebacks
from labtools.harness.program import Program
from labtools.harness.row_paths import RowPaths
from labtools.harness.scenarios import RowCount, trace_of
from labtools.harness.scene import Scene
from labtools.harness.steps import Span
from labtools.harness.verdicts import (
    Failed,
    LeftOut,
    NothingToJudge,
    NotReached,
    Spoiled,
    Unobservable,
    Unsafe,
)
from labtools.records.history import History, Record
from labtools.sandbox import python
from labtools.sandbox.plain import Sandbox

_Tell = Callable[[Outcome], object]
_RESTARTS = 4  # of a test case whose set-up has failed by chance
# A traceback's frames above the student's first one, such as gRPC's. Only their paths are absolute.
_OUTER_FRAMES = re.compile(
    r'(call last\):\n)(?:( +)File "(?:/|\w:).*\n(?:\2 .*\n)*)+(?=\2File "(?!/|\w:))'
)
if sys.platform == "linux":
    from labtools.sandbox.chroot import Jail
    from labtools.sandbox.namespaces import Namespaces


def _sandbox(job: Job) -> Sandbox:
    if sys.platform == "linux":
        if job.isolation == sandbox.NAMESPACES:
            return Namespaces(job)
        if job.isolation == sandbox.JAIL:
            return Jail(job)
        if job.isolation == sandbox.LANDLOCK:
            from labtools.sandbox.landlock import Landlock  # Only it needs landlockpy.

            return Landlock(job)
    assert job.isolation == sandbox.NONE
    return Sandbox(job)


def lab_of(job: Job) -> known.KnownLab:
    """Import the checks of a job's lab."""
    return known.load(Path(job.source)) if job.source else known.get(job.lab)


def judge(job: Job, tell: _Tell | None = None) -> Outcome:
    """Run a job; a fault of the grader or of its machine leaves it unjudged.

    Args:
        tell: gets each check of a batch as it ends, as a batch of one; see also Leads.
    """
    try:
        if job.test == PROBE:
            return probe(_sandbox(job))
        if job.test == NEEDS:
            return lacks.try_needs(_sandbox(job))
        if job.test == SIMULATION:
            simulation = simulating.search(_sandbox(job), job)
            return Outcome("passed", simulation=simulation)
        lab = lab_of(job)
        launchers = lab.recipe.launchers if lab.recipe else None
        box = _sandbox(job)
        with Scene(box, job, lab.lab.programs, launchers) as scene:
            return observe(scene, job, tell)
    except Exception as error:
        seen = f"a fault of the grader or of its machine: {error!r}"
        if job.source and (not isinstance(error, OSError) or job.source in traceback.format_exc()):
            shown = known.explain(error, Path(job.source)).replace(job.source + os.sep, "")
            seen = f"an error in the lab's checks, for the teacher to fix:\n{shown}"
            return Outcome("unjudged", seen=seen)
        return Outcome("unjudged", seen=seen, error=traceback.format_exc())


def probe(box: Sandbox) -> Outcome:
    """See whether Python starts in a sandbox, and can import the labs' packages there."""
    installed = [name for name in python.OFFERED if name.partition(".")[0] in python.packages()]
    modules = ", ".join(["sitecustomize", *installed])
    box.seal()
    process = box.start(["-c", f"import {modules}; print('up')"], box.home)
    out, err = process.communicate()
    status = "passed" if out.strip() == b"up" else "failed"
    return Outcome(status, seen=err.decode(errors="replace"))


def observe(scene: Scene, job: Job, tell: _Tell | None = None) -> Outcome:
    """Run a check, or the checks of a batch; return the verdict with all that a report needs."""
    lab = lab_of(job)
    scene.exceptions_are_final = lab.lab.exceptions_are_final
    _lay_out(scene, job, lab)
    if job.test == EXAMPLES:
        return examples.run(scene.sandbox, scene.scripts.values(), lab.given)

    def tell_failure(failure: Failed) -> None:
        if tell:
            tell(with_leads(_outcome_of(scene, failure), failure, scene))

    leads = Leads(scene, job, lab, tell_failure)
    scene.sandbox.seal()
    delays = Delays()
    recipe = lab.recipe
    if job.test == BUILD and recipe:
        outcome = _observed(scene, job, lambda _: building.build(scene, recipe, job), delays)
        return replace(outcome, findings=job.findings, trace=[])
    if job.test == GATE:
        outcome = _observed(scene, job, lab.lab.gate, delays, leads)
        leads.add()
        return replace(outcome, findings=replace(job.findings, known=scene.pack_known()))
    if job.test == WALK:
        return _observed(scene, job, lab.lab.walk, delays)
    outcomes = {}
    for name in job.batch or [job.test]:
        outcome = _observe_check(scene, job, lab, name, delays, leads)
        outcomes[name] = outcome
        if job.batch and tell:
            tell(Outcome("passed", batch={name: outcome}))
        if job.batch and outcome.status != "passed":
            scene.stop_programs()  # The next check must not inherit what has gone wrong.
            scene.tried.clear()
    return Outcome("passed", batch=outcomes) if job.batch else outcomes[job.test]


def _observe_check(
    scene: Scene, job: Job, lab: known.KnownLab, name: str, delays: Delays, leads: Leads
) -> Outcome:
    """Run one check in a scene that earlier checks may have used, and judge the invariants."""
    scene.known(RowCount).clear()
    scene.known(RowPaths).clear()
    scene.known(RowPaths).chosen = job.rows
    scene.steps.forget_spans()  # The check before may be a hidden one.
    scene.is_in_doubt = False
    scene._is_excused = False
    scene._missed.clear()
    scene._relied_on.clear()
    tested_before = tested.count()
    steps = lab.checks[name].steps(job.scenario)
    outcome = _observed(scene, job, steps, delays, leads)
    for failed in outcome, *outcome.others:
        failed.case = failed.case or getattr(steps, "__name__", name)
    outcome.delayed |= outcome.status == "passed" and scene.is_in_doubt
    outcome.is_excused = scene._is_excused
    outcome.scenarios = scene.known(RowCount).with_verdict(outcome.status)
    if outcome.status == "passed" and tested.count() == tested_before:
        outcome.left_out_for = sorted(scene._missed)
    outcome.relied_on = sorted(scene._relied_on)
    outcome.servers = scene._most_servers
    unknown = set(outcome.failure.set_up_by or ()) - lab.checks.keys()
    if unknown and lab.folder and not lab.lab.varies:  # A variation may leave checks out.
        raise ValueError(f"the set-up of {name} names {min(unknown)}, which is no check")
    _judge_history(scene, lab, name, outcome, leads)
    leads.add()
    return outcome


def _observed(
    scene: Scene,
    job: Job,
    function: Callable[[Scene], object] | None,
    delays: Delays,
    leads: Leads | None = None,
) -> Outcome:
    begun = time.monotonic()
    outcome = verdict(scene, function, leads)
    outcome.seconds = round(time.monotonic() - begun, 1)
    if outcome.status not in LOST:
        outcome.tried = [without_folders(scene, step) for step in scene.tried]
    outcome.remarks = list(scene.remarks)
    outcome.notes = list(scene.notes)
    if scene.sandbox.overrun and outcome.status != "unsafe":
        outcome.status = "failed"
        outcome.certain = True
        outcome.excusable = False
        outcome.expected = "programs that keep within the limits"
        outcome.seen = f"they took {scene.sandbox.overrun} and were ended\n{outcome.seen}"
        outcome.trace = outcome.trace or scene.trace.events()
    if outcome.status in LOST:
        _add_circumstances(outcome, scene, job, delays)
    return outcome


def _add_circumstances(outcome: Outcome, scene: Scene, job: Job, delays: Delays) -> None:
    """Add to a failure what may have caused it: load, exceptions, open gaps, ports or protoc."""
    pids = [program.pid for program in scene.programs if program.running]
    is_late = delays.matter(pids)
    outcome.starved = delays.may_explain_a_timeout(pids)
    outcome.has_own_load = is_late and is_load_ours()
    await_tracebacks(scene.programs)  # The load was measured first, since this lets it pass.
    has_raised = any(program.has_own_error for program in scene.programs)
    outcome.certain |= has_raised and scene.exceptions_are_final and not is_late
    outcome.delayed &= is_late and not has_raised
    if lab_of(job).recipe:
        crashes.explain(outcome, scene.programs)
    seen = scene.with_exceptions(outcome.seen)
    outcome.failure = outcome.failure.with_gaps(seen)
    if scene.known(RowCount)["failed"] and outcome.failure.kind != Kind.GAP:
        # A failed test case has its own exceptions already; later ones belong to other cases.
        seen = outcome.seen
    if job.ports and outcome.failure.kind != Kind.GAP:
        unserved = set(job.ports).difference(*map(Program.ports, scene.programs))
        outcome.lacked_port = bool(unserved)
    complaint = job.findings.protos.get("complaint")
    if "_pb2" in seen and complaint:
        seen = f"protoc says: {complaint.strip()}\n{seen}"
        outcome.failure.kind = Kind.GAP if outcome.failure.gap else Kind.PROTO
    outcome.seen = _OUTER_FRAMES.sub(r"\1", without_folders(scene, seen))


def _lay_out(scene: Scene, job: Job, lab: known.KnownLab) -> None:
    """Make the submission's copy ready to run: the given and the built files, and fresh stubs."""
    beside = next((Path(script).parent for script in scene.scripts.values()), Path())
    if lab.recipe:
        beside = Path()
        building.clean(scene.folder, lab.recipe)
    for name, path in lab.given_with_libraries.items():
        copy = scene.folder / beside / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)
        roles = [role for role, script in lab.scripts.items() if script == name]
        scene.scripts |= dict.fromkeys(roles, str(beside / name))
    if scene.sandbox.left_out:
        scene.remark(building.lacks(scene.sandbox.left_out))
    for remark in stray_imports.remove(sources(scene.folder)):
        scene.remark(remark)
    if job.test == GATE:
        _remark_on_breakpoints(scene)
    compile_protos(scene, job.findings)
    if lab.recipe:
        building.install(scene.folder, lab.recipe, job)


def _remark_on_breakpoints(scene: Scene) -> None:
    """Tell the student of each call of `breakpoint`, since a check ignores them."""
    for path in sources(scene.folder):
        for number in breakpoints(path):
            place = f"{path.relative_to(scene.folder).as_posix()}:{number}"
            scene.remark(f"The breakpoint() at {place} was ignored. To stop there, use --attach.")


class _Watched(History):
    """A history that notes whether an invariant has found any of the records that it asks for."""

    def __init__(self, history: History) -> None:
        self._history = history
        self.has_shown = False

    def of[KindT: Record](self, kind: type[KindT]) -> list[KindT]:
        found = self._history.of(kind)
        self.has_shown |= bool(found)
        return found


def _judge_history(
    scene: Scene, lab: known.KnownLab, test: str, own: Outcome, leads: Leads | None = None
) -> None:
    """Judge the history by all invariants of the lab, and add what they say to an outcome."""
    for name, check in lab.checks.items():
        for invariant in check.invariants:
            history = _Watched(scene.history)
            found = invariant(history)
            rule = sentence_of(invariant)
            is_verdict = not isinstance(found, NothingToJudge)
            has_judged = bool(found) or (is_verdict and history.has_shown)
            own.counts.setdefault(name, {})[rule] = int(has_judged)
            if is_verdict:
                own.decided.append(rule)
            if isinstance(found, Failed) and name not in own.violations:
                found.may_be_late = False
                outcome = _outcome_of(scene, found, leads)
                outcome.status = "unsafe"
                outcome.certain = True
                outcome.seconds = own.seconds
                outcome.witness = test
                own.violations[name] = outcome


def _run_with_restarts(scene: Scene, test: Callable[[Scene], object]) -> object:
    """Run a check, and restart it with new programs if its set-up fails by chance."""
    for _ in range(_RESTARTS):
        try:
            return test(scene)
        except Spoiled as why:
            scene.begin_again(why)
            scene.known(RowCount).clear()
            scene.known(RowPaths).clear()
    return test(scene)


def verdict(
    scene: Scene, test: Callable[[Scene], object] | None, leads: Leads | None = None
) -> Outcome:
    try:
        if test and _run_with_restarts(scene, test) is not None:
            raise TypeError("a check returns nothing; it fails through expect() or require()")
        if unknown := scene.network.lanes - scene.trace.lanes:
            raise ValueError(f"a fault of the network names the unknown lane {min(unknown)!r}")
    except Unobservable as why:
        seen = f"{UNOBSERVED}: {why}"
        is_doubtful = isinstance(why, NotReached)
        return Outcome("unjudged", seen=seen, certain=why.certain, delayed=is_doubtful)
    except LeftOut:
        pass
    except Found as found:
        return _outcome_of(scene, found.args[0], leads)
    except Failed as failure:
        if sys.platform == "win32" and _has_survived_ctrl_c(scene):
            why = "on Windows, Ctrl-C does not interrupt a call that waits without a timeout"
            return Outcome("unjudged", seen=f"{UNOBSERVED}: {why}", certain=True)
        return _outcome_with_others(scene, failure, leads)
    except OSError:
        if not scene.sandbox.overrun:  # after that, no program can be started
            raise
    return Outcome("passed")


def _has_survived_ctrl_c(scene: Scene) -> bool:
    return any(program.interrupted and program.running for program in scene.programs)


def _outcome_with_others(scene: Scene, failure: Failed, leads: Leads | None) -> Outcome:
    """Return the outcome of a failure, with those of the check's other failures."""
    outcome = _outcome_of(scene, failure, leads)
    others = [_outcome_of(scene, other, leads) for other in failure.notes.others]
    if outcome.status == "unsafe":
        # A violation is never retried, so drop the other failures that load may have caused.
        others = [other for other in others if other.certain]
    outcome.others = [replace(other, seen=without_folders(scene, other.seen)) for other in others]
    outcome.certain &= all(other.certain for other in others)
    return outcome


def _outcome_of(scene: Scene, failure: Failed, leads: Leads | None = None) -> Outcome:
    trace = trace_of(scene, failure)
    for event in trace:
        event.text = without_folders(scene, event.text)
    notes = failure.notes
    # The checks of a batch may share a failure, whose programs are gone for the later ones.
    if not notes.hung:
        unanswered = stacks.unanswered(scene)
        if unanswered:
            notes.hung = unanswered[0].method.name
    is_unsafe = isinstance(failure, Unsafe)
    steps, spans = steps_of(scene, failure)
    step_numbers = range(1, len(steps) + 1)
    data = Failure(
        harm=failure.harm,
        steps=[without_folders(scene, step) for step in steps],
        wrong_step=wrong_step(scene, failure),
        printed=[_printed(scene, spans.get(number, Span())) for number in step_numbers],
        set_up_by=notes.set_up_by,
        causes=list(failure.causes),
        hung=notes.hung,
    )
    tried = [] if failure.steps else scene.tried
    outcome = Outcome(
        "unsafe" if is_unsafe else "failed",
        failure.expected,
        failure.seen,
        [without_folders(scene, step) for step in tried],
        trace=trace,
        certain=bool(is_unsafe or failure.certain),
        delayed=failure.may_be_late,  # `_add_circumstances` then asks if the machine was busy
        excusable=failure.excusable,
        picture=pictures.as_json(failure.picture),
        failure=data.with_gaps(failure.seen),
        case=notes.case,
        failed_rows=list(scene.known(RowPaths).failed),
    )
    if leads:
        leads.failures.append((failure, outcome))
    return outcome


def _printed(scene: Scene, span: Span) -> list[str]:
    """Return the printed lines of a step. They name their program, if there are several."""
    are_several = len({program.lane for program in scene.programs}) > 1
    left = span.count - len(span.printed)
    lines = [f"({left} earlier lines are left out)"] if left > 0 else []
    for lane, text in list(span.printed):
        name = f"{scene.trace.name(lane)}: " if are_several else ""
        lines.append(name + without_folders(scene, text))
    return lines


def without_folders(scene: Scene, text: str) -> str:
    """Shorten the paths in the copies of any check, also the gate, to what the student knows."""
    homes = re.escape(str(scene.sandbox.home.parent))
    sep = re.escape(os.sep)
    return re.sub(rf"{homes}{sep}\w+{sep}\w+{sep}", "", text)
