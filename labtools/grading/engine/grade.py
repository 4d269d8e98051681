"""Grade a submission: find its labs, run the gate of each, then all their checks side by side."""

import contextlib
import functools
import platform
import tempfile
import threading
import zlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from labtools import __version__
from labtools.catalog import HAS_SOLUTIONS, LabId, label, parse_lab
from labtools.datatypes.jobs import BUILD, EXAMPLES, GATE, SIMULATION, WALK, Findings, Job, Outcome
from labtools.datatypes.results import (
    BUSY,
    LOST,
    NO_BUILD,
    NOT_FOUND,
    PASSED,
    LabResult,
    Result,
    Test,
)
from labtools.datatypes.simulations import RUNS, Simulation
from labtools.grading import submissions
from labtools.grading.engine import second_run
from labtools.grading.engine.listener import Listener
from labtools.grading.engine.options import GATE_TITLE, FailedCases, Options, gate_of
from labtools.grading.engine.order import simplest_first
from labtools.grading.engine.retries import Retries
from labtools.grading.engine.scenarios import Scenarios
from labtools.grading.engine.scoring import Tally, scored, without_unsafe_parts
from labtools.grading.engine.tries import Tries, with_notice_of_doubt
from labtools.grading.loader import known
from labtools.grading.runner.examples import has_examples
from labtools.grading.runner.machine import Machine
from labtools.grading.submissions import Found, Unusable, lost_protos, own_modules

_WALK_SEED = 0  # The same work gets the same report, unless its author hunts with --repeat.
_SIMULATION_TIME = 1800.0  # s; a last resort, as runner/simulating.py limits its processor time
_EXAMPLES_TIME = 15.0  # s; a last resort, as sandbox/examples.py limits each example
_Conclude = Callable[[Test, Job, Outcome], None]  # takes the job that has decided the check


class Grader:
    """Grades one submission on a machine. Submissions that began earlier have their turn first."""

    def __init__(self, machine: Machine, options: Options, listener: Listener | None = None):
        self.machine = machine
        self.options = options
        self.listener = listener or Listener()
        # By lab and check: the job of the scenario that has decided it, and the outcome.
        self.decided: dict[tuple[LabId, str], tuple[Job, Outcome]] = {}
        self._owner = str(id(self))
        self._second_runs = second_run.SecondRuns(machine, self._owner, self.listener.is_live)
        self._retries = Retries(machine, self._owner, options, self._second_runs, self.listener)

    @property
    def failed_cases(self) -> FailedCases:
        """`Options.failed_cases` for the next run, as far as this one has come."""
        return self._retries.failed_first.cases.copy()

    def grade(self, path: Path, is_only_one: bool = False) -> list[LabResult]:
        """Return a result for each lab; a submission that cannot be read is unjudged.

        Args:
            is_only_one: no other submission needs the time that is left after the marks.
        """
        if self.machine.stopped:
            return unjudged(self.options, self.machine.stopped)
        with tempfile.TemporaryDirectory(prefix="unpacked-") as scratch:
            try:
                unpacked = submissions.unpack(path, Path(scratch))
                top = unpacked.folder.resolve()
                found = self._find(top)
            except (Unusable, OSError) as error:
                return unjudged(self.options, f"the submission cannot be read: {error}")
            labs = self._each(
                lambda lab: self.grade_lab(lab, found.get(lab), top), self.options.labs
            )
            if is_only_one:
                self._add_lines_to_visible(labs, second_run.LONG_TIME)
            elif not self.options.hurried:
                self._add_lines_to_visible(labs, second_run.TIME)
        for lab in labs:
            lab.notes += unpacked.notes
        return labs

    def simulate(self, path: Path) -> list[LabResult]:
        """Search the labs of a submission that has been graded, and run no check.

        A result has only its `simulation`, or else a `fault` that has prevented the search.
        """
        with tempfile.TemporaryDirectory(prefix="unpacked-") as scratch:
            try:
                found = self._find(submissions.unpack(path, Path(scratch)).folder.resolve())
            except (Unusable, OSError) as error:
                return unjudged(self.options, f"the submission cannot be read: {error}")
            return [
                LabResult(lab, "", simulation=self._simulation_of(found.get(lab)))
                for lab in self.options.labs
            ]

    def _simulation_of(self, found: Found | None) -> Simulation:
        if not found or "server" not in found.scripts:
            return Simulation(obstacle="the lab has no server")
        findings = Findings(time_limit=_SIMULATION_TIME)
        job = replace(self._job(found), test=SIMULATION, runs=RUNS, findings=findings)
        job.ignored = self.options.ignored.get(found.lab, [])
        outcome = self.machine.run(job, (), False, self._owner)
        if outcome.simulation:
            # Reports put these into a command, so the searched program has no say in them.
            return replace(outcome.simulation, ignored=job.ignored, release=__version__)
        why = outcome.seen if outcome.status == "unjudged" else "the search has timed out"
        return Simulation(obstacle=why, is_final=False)

    def run_examples(self, found: Found) -> Outcome:
        """Run the doctests of a lab's files. The outcome has only `examples` and `notes`."""
        if not has_examples(found.folder, found.scripts.values()):
            return Outcome("passed")
        findings = Findings(time_limit=_EXAMPLES_TIME)
        job = replace(self._job(found), test=EXAMPLES, findings=findings, ports=[])
        outcome = self.machine.run(job, (), False, self._owner)
        if outcome.status != "passed" and not self.machine.stopped:
            why = outcome.seen if outcome.status == "unjudged" else "they have timed out"
            outcome.notes = [f"The examples were not run: {why}"]
        return outcome

    def _add_lines_to_visible(self, labs: list[LabResult], seconds: float) -> None:
        for lab in labs:
            shown = [result for result in lab.results if result.test.visibility == "visible"]
            # A cap is worth the time to see whether it comes again.
            allowed = second_run.LONG_TIME if lab.capped_by else seconds
            self.add_lines(simplest_first(shown), allowed)

    def add_lines(self, results: list[Result], seconds: float) -> None:
        """Trace the first few of these results that lack the student's own lines."""
        due = [result for result in results if result.status in LOST and result.failure.untraced]
        self._each(lambda result: self._second_runs.trace(result, seconds), due[: second_run.MOST])

    def _find(self, top: Path) -> dict[LabId, Found]:
        mapped = self.options.mapped
        wanted = [where for lab, where in mapped.items() if lab in self.options.labs]
        absent = [where for where in wanted if not (top / where).is_dir()]
        if absent:
            raise Unusable(f"it has no folder {', '.join(absent)}, which --map names")
        found = submissions.find(top, mapped)
        for lab in self.options.labs:
            for role, (script, *_) in self.options.commands.get(lab, {}).items():
                hit = found.setdefault(lab, Found(lab, top, {}, "the overrides"))
                if known.get(lab).recipe:  # The command may start a tool, or what the build makes.
                    continue
                same = [path for path in hit.scripts.values() if Path(path).name == script]
                hit.scripts[role] = same[0] if len(same) == 1 else script
                if not (hit.folder / hit.scripts[role]).is_file():
                    raise Unusable(f"lab {label(lab)} has no {script}, which the overrides name")
        return found

    def grade_lab(
        self, lab: LabId, found: Found | None, top: Path, chosen: list[Test] | None = None
    ) -> LabResult:
        """Grade one lab of the submission, with the chosen checks or else with all."""
        tests = self.options.tests(lab) if chosen is None else chosen
        if found:
            result = LabResult(lab, submissions.describe(found, top), notes=list(found.notes))
            job = self._job(found)
            if protos := lost_protos.find(found):
                _block_for_protos(result, job, protos, tests)
            else:
                self._run_tests(result, job, tests)
                result.notes += own_modules.notes(result, found.folder, top)
        else:
            signs = "neither a folder with its name and programs nor a source file that mentions it"
            fault = f"Lab {label(lab)} was not found in the submission."
            loaded = known.get(lab)
            if loaded.folder:  # Few other names are guessed for a teacher's lab.
                names = sorted(set(loaded.scripts.values()) - loaded.given.keys())
                fault += f" Its files must keep their names: {', '.join(names)}."
            seen = "the lab was not found"
            missing = [Result(test, 0, "missing", test.sentence, seen) for test in tests]
            result = LabResult(lab, f"{NOT_FOUND}: {signs}", fault, missing)
        self.listener.changed(result)
        return result

    def _job(self, found: Found) -> Job:
        """Return the job of a lab's gate."""
        options = self.options
        loaded = known.get(found.lab)
        tests = options.tests(found.lab)
        lines = options.commands.get(found.lab, {})
        arguments = lines
        if not loaded.recipe:  # The first word of each line is the script.
            arguments = {role: line[1:] for role, line in lines.items()}
        seed = seed_of(found) if options.seed is None else options.seed
        job = Job(found.lab, GATE, str(found.folder.resolve()), found.scripts, arguments, seed)
        job.site = options.site
        job.rubric = [test.test for test in tests]
        job.milestone = options.milestone
        varies = loaded.lab.varies
        original = known.get(parse_lab(varies.lab)) if varies else loaded
        paid = {test.test for test in tests if test.points}
        job.dropped = [name for name in original.checks | loaded.checks if name not in paid]
        job.task = options.task(found.lab)
        job.source = str(loaded.folder or "")
        job.ports = list(loaded.lab.ports)
        job.tools = loaded.recipe.tools(lines.values()) if loaded.recipe else []
        return job

    def _open(self, job: Job) -> tuple[Outcome, str]:
        """Run a lab's build and its gate; return the last outcome, and why it has not passed."""
        remarks = []
        if recipe := known.get(job.lab).recipe:
            built = self.attempt(replace(job, test=BUILD, ports=[]), "The programs are built", -1)
            if built.status == "unjudged":
                return built, built.seen
            if built.status not in PASSED:
                return built, f"{NO_BUILD} {recipe.build}\n{built.seen}"
            job = replace(job, findings=built.findings)
            remarks = built.remarks
        gate = self.attempt(job, GATE_TITLE, -1)
        gate.remarks = list(dict.fromkeys([*remarks, *gate.remarks]))
        if gate.status in PASSED:
            return gate, ""
        return gate, reason(gate)

    def _run_tests(self, lab: LabResult, job: Job, tests: list[Test]) -> None:
        gate, lab.fault = self._open(job)
        lab.seed = job.seed
        lab.remarks = gate.remarks
        if ".py" in known.get(lab.lab).suffixes:
            lab.python = platform.python_version()
        lab.notes += gate.notes
        if gate.status in PASSED:
            self._run_checks(lab, replace(job, findings=gate.findings), tests)
        else:
            _block(lab, gate, tests)

    def _run_checks(self, lab: LabResult, job: Job, tests: list[Test]) -> None:
        """Run the checks of a lab whose gate has passed, and keep `lab` up to date meanwhile."""
        unfinished = [Result(test, 0, "unjudged", seen="it has not ended") for test in tests]
        tally = Tally(known.get(lab.lab).checks, tests)
        lock = threading.Lock()

        def publish(final: list[Result]) -> None:
            for result in final:
                self.listener.judged(result)
            results = [tally.results.get(result.test.test, result) for result in unfinished]
            lab.results = without_unsafe_parts(results)
            lab.relied_on = tally.relied_on()
            self.listener.changed(replace(lab))

        def conclude(test: Test, deciding_job: Job, outcome: Outcome) -> None:
            outcome = with_notice_of_doubt(test, outcome)
            with lock:
                self.decided[test.lab, test.test] = deciding_job, outcome
                lab.notes += [note for note in outcome.notes if note not in lab.notes]
                publish(tally.add(test, outcome))

        def judge(batch: list[Test]) -> None:
            run = self._run_batch if _batch_of(batch[0]) else self._run_scenarios
            run(job, batch, _place(batch, tests), tally, conclude)

        publish([])
        if self.listener.is_live:
            self._start_previews(job, tests)
        # What has failed before runs first, so that no other check takes its processor.
        failed_before = [test for test in tests if test.test in self.options.first]
        foremost = [test for test in failed_before if test.test in self.options.foremost]
        self._each(judge, _batches(foremost))
        self._each(judge, _batches([test for test in failed_before if test not in foremost]))
        batches = _batches([test for test in tests if test.test not in self.options.first])
        # The first few start at once, whatever their rank.
        batches.sort(key=lambda batch: _place(batch, tests))
        batches.sort(key=lambda batch: not any(map(self._failed_scenarios, batch)))
        runs: list[Callable[[], Outcome | None]]
        runs = [functools.partial(judge, batch) for batch in batches]
        runs.append(functools.partial(self._walk, job, tests, tally))
        walked = self._each(lambda run: run(), runs)[-1]
        if walked:
            lab.finding = tally.finding_of(walked)

    def _failed_scenarios(self, test: Test) -> list[int]:
        """Return the numbers of a check's scenarios that failed last time, and are due again."""
        due = Scenarios(known.get(test.lab).checks.get(test.test), self.options.milestone).numbers
        return [number for number in due if (test.test, number) in self.options.failed_cases]

    def _start_previews(self, job: Job, tests: list[Test]) -> None:
        jobs = {}
        for batch in _batches([test for test in tests if not _is_the_teachers(test)]):
            shared = _batch_of(batch[0])
            names = [test.test for test in batch] if shared else []
            for test in batch:
                for number in self._failed_scenarios(test):
                    own = replace(job, test=shared or test.test, batch=names, scenario=number)
                    jobs[test.test, number] = test, own
        self._retries.failed_first.start_previews(jobs)

    def _walk(self, job: Job, tests: list[Test], tally: Tally) -> Outcome | None:
        """Run a lab's walk. It may try any rule, so it runs only beside all the lab's checks."""
        loaded = known.get(job.lab)
        if not loaded.lab.walk or len(tests) < len(loaded.checks):
            return None
        job = replace(job, test=WALK, seed=job.seed if self.options.hunts else _WALK_SEED)
        ended: list[Outcome] = []
        # Once a check has failed, the walk has probably met the same bug, and is not retried.
        tries = Tries("The random test", 0, lambda failure: bool(tally.failures), ended.append)
        self._retries.run(job, {WALK: tries}, len(tests) // 2, tally.needs_a_walk)
        return replace(ended[0], witness=f"{WALK} {job.seed}")

    def _run_batch(
        self, job: Job, batch: list[Test], place: int, tally: Tally, conclude: _Conclude
    ) -> None:
        """Run checks that share a scene; conclude each when it needs no further try."""
        job = replace(job, test=_batch_of(batch[0]))
        tries = {
            test.test: Tries(
                test.name,
                test.milestone,
                functools.partial(self._is_retry_pointless, tally, test),
                functools.partial(conclude, test, replace(job, batch=[test.test])),
            )
            for test in batch
        }
        self._retries.run(replace(job, batch=[*tries]), tries, place)

    def _run_scenarios(
        self, job: Job, batch: list[Test], place: int, tally: Tally, conclude: _Conclude
    ) -> None:
        """Run the scenarios of one check side by side; conclude it when all have ended."""
        (test,) = batch
        job = replace(job, test=test.test)
        if _is_the_teachers(test):
            return conclude(test, job, Outcome("teacher", tries=0))
        check = known.get(test.lab).checks.get(test.test)
        scenarios = Scenarios(check, job.milestone)
        failed_before = self._failed_scenarios(test)
        may_end_early = test.test in self.options.first and test.points > 0

        def is_retry_pointless(outcome: Outcome) -> bool:
            return scenarios.has_failed or self._is_retry_pointless(tally, test, outcome)

        def run(number: int) -> None:
            add = functools.partial(scenarios.add, number)
            tries = {test.test: Tries(test.name, test.milestone, is_retry_pointless, add)}
            self._retries.run(replace(job, scenario=number), tries, place)
            if may_end_early and number in failed_before and scenarios.is_lost_early(failed_before):
                self.listener.failed_again()

        self._each(run, sorted(scenarios.numbers, key=lambda number: number not in failed_before))
        outcome = scenarios.joined()
        if may_end_early and self.machine.stopped:  # A stopped scenario has not counted its rows.
            outcome.scenarios.pop("all", None)
        conclude(test, replace(job, scenario=scenarios.deciding()), outcome)

    def _is_retry_pointless(self, tally: Tally, test: Test, outcome: Outcome) -> bool:
        """Tell whether another try would tell nothing new, or change no mark."""
        has_failed_last_time = test.test in self.options.first
        if has_failed_last_time and outcome.status == "failed" and not outcome.delayed:
            return True
        return tally.is_excused(test, outcome)

    def attempt(self, job: Job, name: str, place: int) -> Outcome:
        """Run a check until its tries decide it; return what they add up to."""
        ended: list[Outcome] = []
        tries = Tries(
            name, milestone=0, is_retry_pointless=lambda outcome: False, on_concluded=ended.append
        )
        self._retries.run(job, {job.test: tries}, place)
        return ended[0]

    def _each[T, R](self, function: Callable[[T], R], items: list[T]) -> list[R]:
        """Call a function for all items at once; the machine's budget makes them take turns."""
        with ThreadPoolExecutor(len(items) or 1) as executor:
            try:
                return list(executor.map(function, items))
            except KeyboardInterrupt:
                self.machine.stop("the run was interrupted")
                raise


Method = Callable[[Grader, Path], list[LabResult]]  # Grader.grade or Grader.simulate


def _block(lab: LabResult, gate: Outcome, tests: list[Test]) -> None:
    """Give a lab the results that follow from a build or gate that has not passed."""
    lab.trace = gate.trace
    if gate.status in LOST and not lab.fault.startswith(NO_BUILD):
        lab.gate = scored(gate_of(lab.lab), replace(gate, tried=[], trace=[]))
    is_unjudged = gate.status == "unjudged"
    status = "unjudged" if is_unjudged else "blocked"
    seen = gate.seen if is_unjudged else ""
    lab.results = [Result(test, 0, status, seen=seen, tried=gate.tried) for test in tests]


def _block_for_protos(lab: LabResult, job: Job, protos: list[str], tests: list[Test]) -> None:
    """Block a lab that lacks .proto files. Its checks would fail, and show lines that are right."""
    lab.fault = (
        f"Missing: {', '.join(protos)}. The checks read the RPCs from the .proto;"
        " the generated *_pb2*.py files do not replace it."
    )
    lab.seed = job.seed
    lab.notes += own_modules.notes_on_protos(protos)
    lab.results = [Result(test, 0, "blocked") for test in tests]


def _place(batch: list[Test], tests: list[Test]) -> int:
    """Return a batch's place in the queue: the rubric's order, but the early starters first."""
    place = tests.index(batch[0])
    if any(_starts_early(test) for test in batch):
        place -= len(tests)
    return place


def _is_the_teachers(test: Test) -> bool:
    """Tell whether a check needs solutions that this copy of the grader lacks."""
    return test.reference and not HAS_SOLUTIONS


def _starts_early(test: Test) -> bool:
    check = known.get(test.lab).checks.get(test.test)
    return bool(check and check.starts_early)


def _batch_of(test: Test) -> str:
    check = known.get(test.lab).checks.get(test.test)
    return check.batch if check and not _is_the_teachers(test) else ""


def _batches(tests: list[Test]) -> list[list[Test]]:
    """Return the checks that share a scene together, in their lab's order, and the others alone."""
    found: dict[tuple[str, str], list[Test]] = {}
    for test in tests:
        name = _batch_of(test)
        key = ("batch", name) if name else ("check", test.test)
        found.setdefault(key, []).append(test)
    for batch in found.values():
        if len(batch) > 1:
            order = list(known.get(batch[0].lab).checks)
            batch.sort(key=lambda test: order.index(test.test))
    return list(found.values())


def seed_of(found: Found) -> int:
    """Return a checksum of each role's script. The modules that they import do not count."""
    seed = 0
    for _, script in sorted(found.scripts.items()):
        with contextlib.suppress(OSError):  # the gate reports it
            source = (found.folder / script).read_bytes()
            seed = zlib.crc32(source.replace(b"\r", b""), seed)
    return seed % 1_000_000


def unjudged(options: Options, why: str) -> list[LabResult]:
    """Return results for a submission that could not be graded."""
    labs = []
    for lab in options.labs:
        results = [Result(test, 0, "unjudged", seen=why) for test in options.tests(lab)]
        labs.append(LabResult(lab, why, why, results))
    return labs


def simulation_in(searched: LabResult) -> Simulation:
    """Return what a result of `Grader.simulate` says, also if it has a fault."""
    return searched.simulation or Simulation(obstacle=searched.fault, is_final=False)


def reason(gate: Outcome) -> str:
    """Return why the gate did not pass."""
    if gate.status == "unjudged":
        return gate.seen
    lines = ["The programs do not start, or do not answer. Tried:"]
    lines += [f"  {number}. {step}" for number, step in enumerate(gate.tried, 1)]
    lines.append(f"Expected: {gate.expected}")
    lines.append(f"Seen: {gate.seen}")
    if gate.failure.was_busy:
        lines.append(BUSY)
    return "\n".join(lines)
