"""Judge a program against a model of its task, step by step. It knows no lab.

The first wrong step gets the blame, and the walk goes on without that kind of step. So a second bug
is found, and the first is charged once.
"""

import contextlib
import re
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Any, NamedTuple

from labtools.grading.common.failures import GAP
from labtools.grading.harness.delays import Delays
from labtools.grading.harness.scene import Scene
from labtools.grading.harness.steps import Span
from labtools.grading.harness.verdicts import Failed, Unobservable, Unsafe
from labtools.grading.harness.walks.models import Case, Driver, Model, Rule, Wording, World, Wrong
from labtools.grading.harness.walks.shrinking import shrink
from labtools.records.trace import GRADER

_SHRINK_TIME = 4.0  # s after which no further replay of the first failure begins
_MOST_RESTARTS = 80
_MOST_REPEATS = 4  # of a miss, while the machine is busy
_MOST_SCENARIOS = 4  # tries of one scenario
_DYING = 0.03  # s between the end of a program's connections and its own
_BLOCKED = "This fault stopped the check before it reached its own steps."
_SHOWN = 12  # steps of a failure that could not be shrunk


_History = list[tuple[Any, Any]]  # steps, each with what was seen
_Scenario = Callable[[Any], Iterable[Any]]  # of a world


class _Found(NamedTuple):
    """A history that ends in a wrong step, and the state before that."""

    history: _History
    state: Any
    wrong: Wrong

    def is_like(self, other: _Found) -> bool:
        one, two = self.wrong, other.wrong
        is_as_bad = bool(one.harm) >= bool(two.harm) and one.certain >= two.certain
        return (one.symptom or one.case) == (two.symptom or two.case) and is_as_bad


class Walk:
    """A random test that gives points: it takes seeded steps, and checks each answer with a model.

    Prefer fixed test cases. If a program has several bugs, chance decides which of them a random
    test meets, so its marks can vary, and a further bug can raise them.

    The model says which `Case` a step tries, and which answers the task allows. The driver starts
    the program, and takes a step with it. The world holds the model's state, and each of the plays
    is a function of the world that yields steps. For a description of these parts, see
    `help("labtools.grading.harness.walks.models")`. For the counter of docs/teachers/authoring.md,
    add this to checks.py:

        from labtools.author import Case, Rule, Walk, Wording, Wrong, check

        ADDS = Rule("Add returns the new total.", vital=True)

        class Model:
            def cases(self, total, n):
                return [Case(ADDS, "zero" if n == 0 else "more")]

            def after(self, total, n, seen):  # It returns a new state, and never changes the old.
                if seen != total + n:
                    raise Wrong(self.cases(total, n)[0], f"the total {total + n}", str(seen))
                return seen

        class Driver:
            def __init__(self, scene):
                self.scene = scene

            def start(self, total):  # In scene.work(), a replay would find the last run's total.
                self.server = self.scene.serve_grpc("server", FOLDER=self.scene.new_folder())

            def take(self, n):
                return self.server.call("Add", n).total

        class World:
            def __init__(self, avoided):  # Most worlds need not know the cases that have failed.
                self.state = 0  # This is the first state. The walk keeps it up to date.

        class Words(Wording):  # This part is optional.
            def line(self, n, seen):
                return f"Add({n}) -> {seen}"

        def counted(scene):
            walk = Walk(scene)
            plays = [lambda world: (scene.random.randint(0, 99) for _ in range(200))]
            walk.leg(Model(), Driver(scene), World, plays, wording=Words())
            return walk

        @check(points=10, requirement="R1", milestone=1, batch="walk")
        def totals_add_up(scene):  # Further checks of this batch can require other rules.
            scene.once(counted).require(ADDS)

    Steps and states may be any values. If a call fails, the report shows `str(step)`, so a
    NamedTuple makes a good step. A step may kill the program and restart it in the same folder.

    After a wrong answer, the walk replays parts of the run for about 4 s, to find the few steps
    that show it. Each replay calls the driver's `start` again, and expects the first state. A step
    is dropped only if the model still accepts the other answers, so none is if a server numbers its
    replies. The report shows at most the last twelve steps. The walk then goes on without the steps
    of the failed case, unless `scene.expects_failure`. It may take half of `scene.time_limit`.

    To try the example, plant a rare bug: let the server add one too many if n is above 90.
    The report then has one step instead of 200, such as `Add(93) -> 94`.

    Args:
        shrinks: False turns the replays off, for plays that consist of a few long waits.
    """

    def __init__(self, scene: Scene, shrinks: bool = True) -> None:
        self.scene, self.shrinks = scene, shrinks and not scene.is_attached
        self.seed = scene.random.getrandbits(32)  # from which a world may draw its steps
        self.tried: Counter[Case | Rule] = Counter()  # in steps that went right
        self.broken: dict[Rule, Failed] = {}
        self.avoided: set[Case] = set()
        self._doubted: set[Case | _Scenario] = set()  # that went wrong once, perhaps through load
        self._faults: set[tuple[Rule, str]] = set()  # also those that a graver failure hides
        self._obstacles: list[Failed | Unobservable] = []
        self._unpaid: list[Failed] = []  # failed starts that no rule has been charged with
        self._blockers: dict[Rule, Rule] = {}  # for a rule, the one for which its step was skipped
        self._last_loss = ""  # why the model last lost track of the program
        self._restarts = 0
        self._is_cut = False  # by its limits, while the machine was busy
        self._deadline = time.monotonic() + scene.time_limit / 2  # No scenario begins after it.

    def require(self, *rules: Rule) -> None:
        """Fail the check if a step has broken one of these rules, or has got no answer.

        If one crash of the program breaks several rules that otherwise hold, only one check loses
        its points: among those of the earliest milestone, the one with the most points.
        """
        for rule in rules:
            self.scene.counts[rule.sentence] += self.tried[rule]
            if rule in self.broken:
                self.scene.counts[rule.sentence] += 1
        if broken := {rule: it for rule, it in self.broken.items() if rule in rules}:
            failure = max(broken.values(), key=_gravity)
            failure.faults = tuple(sorted({name for rule, name in self._faults if rule in broken}))
            failure.has_held = all(it.fault and self.has_tried(rule) for rule, it in broken.items())
            raise failure
        if self._has_enough():
            raise _worth_a_retry("the walk has ended at the failure of another check")
        for rule in rules:
            if not self.has_tried(rule):
                raise self._why_untried(rule)
        if self._unpaid:
            raise self._unpaid.pop()
        # A busy machine may have made the walk leave out the very steps that show a bug.
        self.scene.is_in_doubt |= self._is_cut or any(not it.certain for it in self.broken.values())

    def has_tried(self, rule: Rule) -> bool:
        """Tell whether a rule has held in a step that could have broken it."""
        return bool(self.tried[rule]) and (not rule.needs or self.has_tried(rule.needs))

    def note_obstacle(self, obstacle: Failed | Unobservable) -> None:
        """Note why some rules cannot be tried. Their checks end with it."""
        if isinstance(obstacle, Failed):
            obstacle.seen = self.scene.with_exceptions(obstacle.seen)
            obstacle.trace = self.scene.trace.events(failure=(GRADER, obstacle.expected))
        self._obstacles.append(obstacle)

    def _why_untried(self, rule: Rule) -> Exception:
        blocker = self._blockers.get(rule, rule.needs)
        broken = sorted(self.broken, key=lambda each: each != blocker)
        gaps = [failure for failure in self.broken.values() if GAP.search(failure.seen)]
        self._unpaid.clear()  # This check pays.
        causes = [*gaps, *self._obstacles, *(self.broken[it] for it in broken if it.vital)]
        if broken and not self._is_cut:
            causes.append(Unobservable(f"first fix what breaks this rule: {broken[0].sentence}"))
        if not causes:
            return _worth_a_retry(f"no step has tried this rule: {rule.sentence}{self._last_loss}")
        cause = causes[0]
        if isinstance(cause, Failed):
            return _as_obstacle(cause)
        # A retry that clears a failure must also try the rules that it has hidden.
        cause.certain &= all(it.certain for it in self.broken.values())
        return cause

    def _has_enough(self) -> bool:
        """Tell whether it has found a failure, and was to see only whether one is still there."""
        return self.scene.expects_failure and bool(self.broken)

    def leg(
        self,
        model: Model,
        driver: Driver,
        new_world: Callable[[frozenset[Case | Rule]], World],
        plays: Iterable[_Scenario],
        without: Iterable[Rule] = (),
        wording: Wording | None = None,
        starts: Rule | None = None,
    ) -> None:
        """Start the program, and take the steps of these `plays`, one after the other.

        Args:
            new_world: returns the world of a program that has just started. It is told the cases
                and rules that are left out, so that the model need not judge those on the side.
            without: rules that no step may try, such as those of a later milestone.
            starts: the rule that is broken if the program does not start. Without one, the rules
                that are never tried fail, or else the first check that asks.
        """
        left_out, run, self._delays = frozenset(without), None, Delays()
        most = max(_MOST_RESTARTS, self._restarts + _MOST_SCENARIOS)  # Each phase gets its chance.
        try:
            for scenario in plays:
                # A scenario comes again if it has ended in doubt, or at a step that is now avoided.
                for _ in range(_MOST_SCENARIOS):
                    if self._has_enough():
                        return
                    if self._restarts > most or time.monotonic() > self._deadline:
                        self._is_cut |= self._delays.matter([])
                        return
                    ignored = left_out | self.avoided
                    run = run or _Run(self, model, driver, new_world, ignored, wording)
                    known = len(self.avoided) + len(self._doubted)
                    if run.follow(scenario):
                        break
                    run, self._restarts = None, self._restarts + 1
                    if known == len(self.avoided) + len(self._doubted):
                        break
        except (Failed, Unobservable) as obstacle:
            self._not_started(obstacle, starts)
        finally:
            self._delays.stop()
            # What went wrong under a rule that this phase left out is for a later phase to judge.
            self.avoided = {
                it for it in self.avoided if it.rule in self.broken or it.rule not in left_out
            }
            self.scene.stop_programs()
            self.scene.tried.clear()  # A failure has its own steps and trace.
            self.scene.trace.clear()

    def _not_started(self, obstacle: Failed | Unobservable, rule: Rule | None) -> None:
        self.note_obstacle(obstacle)
        if isinstance(obstacle, Failed) and rule:
            self.broken.setdefault(rule, self._obstacles.pop())  # type: ignore[arg-type]
        elif not self.tried:
            self._deadline = 0  # It has never worked, so a further start is not worth the wait.
        elif isinstance(obstacle, Failed):
            self._unpaid = [obstacle]


class _Run:
    """One life of the program. It ends at the first wrong step."""

    def __init__(
        self,
        walk: Walk,
        model: Model,
        driver: Driver,
        new_world: Callable[[frozenset[Case | Rule]], World],
        ignored: frozenset[Case | Rule],
        wording: Wording | None,
    ) -> None:
        self._wording, self._step_time = wording or Wording(), 0.0
        self._walk, self._model, self._driver = walk, model, driver
        self._new_world, self._ignored = new_world, ignored
        self._starts_slowly = getattr(driver, "keeps_programs", False)
        self._begin()

    def _begin(self) -> None:
        self._world = self._new_world(self._ignored)
        self._first = self._world.state
        self._history: _History = []
        self._start()

    def _start(self) -> None:
        scene = self._walk.scene
        if not self._starts_slowly:
            scene.stop_programs()
        scene.trace.clear()
        self._spans: list[Span] = []  # of the steps since this start
        self._walk._delays.restart()
        self._driver.start(self._first)
        self._walk._delays.forget_the_start(self._pids())

    def _pids(self) -> list[int]:
        return [program.pid for program in self._walk.scene.programs if program.running]

    def follow(self, scenario: _Scenario) -> bool:
        """Take the steps of a scenario; return whether the program can go on with the next."""
        steps = iter(scenario(self._world))
        can_repeat = self._history and getattr(self._world, "repeats_scenarios", True)
        try:
            if not (found := self._take(steps)):
                return True
            self._charge(self._with_harm(found, steps), scenario if can_repeat else None)
        except Unobservable as loss:
            self._walk._doubted.add(scenario)
            self._walk._last_loss = f"\nA run ended early: {loss}"
        return False

    def _take(self, steps: Iterator[Any]) -> _Found | None:
        """Take steps up to the first wrong one."""
        for step in steps:
            state = self._world.state
            cases = self._model.cases(state, step)
            if barred := next(filter(self._ignores, cases), None):
                self._walk._blockers.update((case.rule, barred.rule) for case in cases)
                continue
            begun = time.monotonic()
            self._history.append((step, self._answer(step)))
            self._step_time = time.monotonic() - begun
            try:
                self._world.state = self._after(state, *self._history[-1])
            except Wrong as wrong:
                return _Found(self._history[:], state, wrong)
            if evidence := getattr(self._model, "evidence", None):
                cases = evidence(self._world.state)
            self._walk.tried.update({*cases, *(case.rule for case in cases)})
        return None

    def _answer(self, step: Any) -> Any:
        try:
            with self._walk.scene.steps.unlisted() as span:
                self._spans.append(span)
                return self._driver.take(step)
        except Failed as failed:
            return failed

    def _ignores(self, case: Case) -> bool:
        return case in self._ignored or case.rule in self._ignored

    def _after(self, state: Any, step: Any, seen: Any) -> Any:
        try:
            if isinstance(seen, Failed):
                raise Wrong(None, seen.expected, seen.seen, seen.certain, seen.harm)
            return self._model.after(state, step, seen)
        except Wrong as wrong:
            if not wrong.case:
                if not (cases := self._model.cases(state, step)):
                    raise Unobservable(wrong.seen) from None
                wrong.case = cases[-1] if self._walk.tried[cases[0]] else cases[0]
                wrong.fault = wrong.seen if wrong.fault == "" else wrong.fault
            # A rule that is broken, or has never held, needs no earlier step to explain a failure.
            rule = wrong.symptom and wrong.symptom.rule
            if rule and (rule in self._walk.broken or not self._walk.tried[rule]):
                wrong.case = wrong.symptom
            raise

    def _with_harm(self, found: _Found, rest: Iterator[Any]) -> _Found:
        """Go on after a wrong step; the blame stays, but a harm that follows is added."""
        first, tried = found.wrong, self._walk.tried.copy()
        if first.then is None:
            return found
        self._world.state = first.then
        try:
            later = self._take(rest)
        except Unobservable:
            return found
        finally:
            self._walk.tried = tried
        return _joined(found, later) if later else found

    def _charge(self, found: _Found, scenario: _Scenario | None) -> None:
        """Report a failure and avoid its case, unless that is known, or the failure is in doubt."""
        walk, wrong = self._walk, found.wrong
        assert wrong.case
        failure, known = self._failure(found), walk.broken.get(wrong.case.rule)
        if failure.fault and wrong.certain:
            walk._faults.add((wrong.case.rule, failure.fault))
        if self._ignores(wrong.case) or (known and _gravity(failure) <= _gravity(known)):
            walk.avoided.add(wrong.case)
            return
        # A wait that has outlasted the time for shrinking is not worth repeating here.
        is_repeated = not wrong.certain and self._step_time > _SHRINK_TIME
        if not walk.shrinks or (walk.scene.expects_failure and self._starts_slowly):
            is_repeated = True  # If it is in doubt, the engine tries the whole check again.
        elif is_repeated:
            failure.certain = not failure.may_be_late
        elif shortest := self._shrunk(found, scenario):
            (found, failure), is_repeated = shortest, True
        if not (wrong.certain or is_repeated or wrong.case in walk._doubted):
            walk._doubted.add(wrong.case)
            return
        # The shortest history tells best whether an earlier step or the last one is to blame.
        case = found.wrong.case or wrong.case
        walk.avoided.add(case)
        if failure.fault:
            walk._faults.add((case.rule, failure.fault))
        walk.broken[case.rule] = max(walk.broken.get(case.rule, failure), failure, key=_gravity)

    def _shrunk(self, found: _Found, scenario: _Scenario | None) -> tuple[_Found, Failed] | None:
        """Return the shortest replay in which the program has failed in the same way, if any.

        Args:
            scenario: in which it has failed, if others came before. It is first tried by itself.
        """
        repeats: list[tuple[_Found, Failed]] = []
        if scenario and len(found.history) > _SHOWN and (alone := self._alone(scenario, found)):
            repeats.append((found := alone, self._failure(alone)))

        def on_paper(history: _History) -> str | None:
            """Return the state and the blame, if these recorded answers end in the same failure."""
            again = self._judge(iter(history))
            is_same = again and again.is_like(found) and len(again.history) == len(history)
            if not again or not is_same:
                return None
            return f"{self._wording.describe(again.state)} {again.wrong.case}"

        def for_real(history: _History) -> _History | None:
            self._start()
            again = self._judge((step, self._answer(step)) for step, _ in history)
            if not again or not again.is_like(found):
                return None
            repeats.append((again, self._failure(again)))
            return again.history

        def is_beyond_doubt() -> bool:
            return any(not failure.may_be_late for _, failure in repeats)

        # Starts are dear, and a report explains only the first few failures.
        deadline = time.monotonic() + _SHRINK_TIME / (1 + len(self._walk.broken))
        shortest = shrink(found.history, on_paper, for_real, deadline) or found.history
        if cleared := self._cleared(shortest, on_paper, for_real):
            shortest, repeats[:] = cleared, repeats[-1:]
        if not repeats:
            return None
        # A miss that comes again on an idle machine needs no further try of the whole check.
        while not is_beyond_doubt() and len(repeats) < _MOST_REPEATS and for_real(shortest):
            pass
        least, failure = min(repeats, key=lambda it: len(it[0].history))
        failure.certain = is_beyond_doubt()
        return least, failure

    def _cleared(
        self,
        history: _History,
        on_paper: Callable[[_History], str | None],
        for_real: Callable[[_History], _History | None],
    ) -> _History | None:
        """Return a replay that fails without the earlier steps which get the blame, if one does."""
        wrong = found.wrong if (found := self._judge(iter(history))) else None
        if not found or not wrong or not wrong.case or wrong.symptom in (None, wrong.case):
            return None
        fewer = self._without(wrong.case.rule, history)
        again = for_real(fewer) if len(fewer) < len(history) and on_paper(fewer) else None
        shortcut = getattr(self._world, "shortcut", None)
        if not again and shortcut and (way := shortcut(found.state)):
            return for_real([*((step, None) for step in way), history[-1]])
        return again and (self._cleared(again, on_paper, for_real) or again)

    def _without(self, rule: Rule, history: _History) -> _History:
        """Return a history without the earlier steps of a rule."""
        state, kept = self._first, []
        for step, seen in history[:-1]:
            if all(it.rule != rule for it in self._model.cases(state, step)):
                kept.append((step, seen))
            with contextlib.suppress(Wrong):
                state = self._after(state, step, seen)
        return [*kept, history[-1]]

    def _alone(self, scenario: _Scenario, found: _Found) -> _Found | None:
        """Return the same failure in a new program with only this scenario, if it comes."""
        first = self._first
        self._begin()
        steps = iter(scenario(self._world))
        with contextlib.suppress(Unobservable):
            if (again := self._take(steps)) and (again := self._with_harm(again, steps)).is_like(
                found
            ):
                return again
        self._first = first
        return None

    def _judge(self, history: Iterator[tuple[Any, Any]]) -> _Found | None:
        """Return the first failure in a history, with the harm that its later steps show."""
        state, taken, found = self._first, [], None
        for step, seen in history:
            taken.append((step, seen))
            try:
                state = self._after(state, step, seen)
            except Unobservable:
                break
            except Wrong as wrong:
                if found:
                    return _joined(found, _Found(taken, state, wrong))
                found, state = _Found(taken[:], state, wrong), wrong.then
                if state is None:
                    break
        return found

    def _failure(self, found: _Found) -> Failed:
        """Return the report of a failure that the program has just shown."""
        scene, wrong = self._walk.scene, found.wrong
        for program in scene.programs[-1:]:
            program.ends(_DYING)
            program.out_stream.catch_up()
        steps = [
            f"{step} -> fails" if isinstance(seen, Failed) else self._wording.line(step, seen)
            for step, seen in found.history[-_SHOWN:]
        ]
        is_answered = not isinstance(found.history[-1][1], Failed)
        spans = self._spans[: len(found.history)][-_SHOWN:]
        if left_out := len(found.history) - len(steps):
            spans.insert(0, Span(self._spans[0].began))
            steps.insert(0, f"({left_out} earlier steps: `--report report.html` has the whole run)")
        # The end of a server is one fault, whatever its clients make of it.
        down = [it for it in scene.programs[-1:] if it.port and not (it.running or it.stopped)]
        end = f"\nBy then {down[0].title} had ended." if down and not wrong.fault else ""
        seen = f"{wrong.seen}{end}\nBefore the wrong step: {self._wording.describe(found.state)}."
        failure = (Unsafe if wrong.harm else Failed)(
            wrong.expected,
            scene.with_exceptions(seen),
            certain=wrong.certain,
            picture=self._wording.picture(found.state, found.history) if is_answered else None,
            steps=steps,
            harm=wrong.harm,
        )
        fault = "it has ended" if down and wrong.fault is not None else wrong.fault
        if fault and not GAP.search(failure.seen):
            failure.fault = _fault(fault, failure.seen)
        failure.may_be_late = not wrong.certain and self._walk._delays.matter(self._pids())
        failure.trace = scene.trace.events(failure=(GRADER, wrong.expected))
        failure.spans = dict(enumerate(spans, 1))
        return failure


def _worth_a_retry(why: str) -> Unobservable:
    unobservable = Unobservable(why)
    unobservable.certain = False
    return unobservable


def _gravity(failure: Failed) -> tuple[bool, bool, bool]:
    """Rank the failures of one rule. A fault that another check may pay for hides no other."""
    return isinstance(failure, Unsafe), not failure.fault, failure.certain


def _fault(name: str, seen: str) -> str:
    """Return what is the same in all failures by one fault: where it raises, or else its name."""
    places = re.findall(r'([^/\\"]+", line \d+)', seen)
    return places[-1] if places else re.sub(r"\d+", "", name.partition("\n")[0])


def _joined(first: _Found, later: _Found) -> _Found:
    """Return the first of two failures, with the steps and the harm of the later if it has one."""
    if not later.wrong.harm:
        return first
    seen = f"{first.wrong.seen}, and then {later.wrong.seen}"
    wrong = replace(first.wrong, seen=seen, certain=True, harm=later.wrong.harm, then=None)
    return _Found(later.history, first.state, wrong)


def _as_obstacle(failure: Failed) -> Failed:
    """Return a failure as that of a check that it has blocked, where it caps nothing."""
    copy = Failed(failure.expected, failure.seen)
    vars(copy).update(vars(failure), harm="", fault="", faults=(), excusable=False)
    first, _, rest = failure.seen.partition("\n")
    copy.seen = "\n".join(filter(None, [first, _BLOCKED, rest]))
    return copy
