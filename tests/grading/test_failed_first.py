"""`labs check` shows soon what failed in the run before, and gives the same marks as without."""

import contextlib
import sys
import threading
from dataclasses import replace

import pytest

from labtools.author import Failed, each_row, expect
from labtools.common.waiting import wait_until
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import Outcome
from labtools.grading import submissions
from labtools.grading.commands import check_lab, cli, last_failures
from labtools.grading.engine.grade import Grader, Listener, Options
from labtools.grading.engine.scenarios import Scenarios
from labtools.grading.loader import known
from labtools.grading.runner.machine import Machine
from labtools.harness.row_paths import RowPaths
from labtools.harness.verdicts import LeftOut
from labtools.semester.commands import grade_class
from tests.grading.samples import put
from tests.grading.scripted import ScriptedMachine

CHECKS = """
from labtools.author import *

lab = Lab("again", programs={"server": "server.py"})

@check(points=1, milestone=1, batch="both")
def opens(scene):
    expect(1, 1)

@check(points=2, milestone=1, batch="both")
def follows(scene):
    expect(1, 1)

@check(points=4, milestone=1, excused_by=opens)
def rule(scene):
    expect(1, 1)

@scenario_of(rule)
def needs_its_first_row(scene):
    taken = []

    def take(row):
        taken.append(row)
        expect(taken[0], "a")

    each_row(scene, "abc", take)

@scenario_of(rule, milestone=2)
def draws_its_inputs(scene):
    def take(row):
        number = scene.random.random()
        if row == "c":
            raise Failed("no c", str(number), certain=True)

    each_row(scene, "abc", take)
"""
OWN = Outcome("failed", "own", certain=True, excusable=False)
IN_ROW_3 = replace(OWN, failed_rows=["3."])
LATE = Outcome("failed", "late")
PATIENCE = 60  # s; only a test that fails waits so long


class Scripted(ScriptedMachine):
    """Takes outcomes by check and scenario, as in `rule2`. A function in place of one is called."""

    def __init__(self, **outcomes):
        super().__init__(**outcomes)
        self.ranks = {}
        self.previews = []
        self.has_stopped = threading.Event()

    def stop(self, why):
        self.stopped = why
        self.has_stopped.set()

    def run(self, job, rank, alone, owner, tell=None, **hooks):
        if job.expects_failure and not tell:
            self.previews.append((job.batch or [job.test], job.scenario, job.rows))
            return Outcome("passed")
        name = f"{job.test}{job.scenario or ''}"
        self.ranks[name] = rank
        outcome = super().run(replace(job, test=name), rank, alone, owner)
        return outcome(tell) if callable(outcome) else outcome


@pytest.fixture
def work(tmp_path):
    put(tmp_path, {"lab/checks.py": CHECKS, "work/server.py": "print()"})
    return (tmp_path / "work").resolve()


@pytest.fixture
def lab(work):
    return known.load(work.parent / "lab")


@pytest.fixture
def checked(work, monkeypatch):
    """Return a function that runs `labs check` on a machine, and returns its exit status."""

    def check(machine, *more):
        monkeypatch.setattr(cli, "this_machine", lambda args: contextlib.nullcontext(machine))
        return check_lab.main([str(work.parent / "lab"), str(work), *more])

    return check


@pytest.fixture
def terminal(monkeypatch):
    """Let `labs check` take its output for a terminal, since only that shows a preview."""
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)


def tables(scene, taken, wrong=()):
    """Take a table, and then one whose rows each have a table."""

    def take(row):
        taken.append(row)
        expect(row in wrong, False)

    each_row(scene, "xy", take)
    each_row(scene, "abc", lambda outer: each_row(scene, [f"{outer}1", f"{outer}2"], take))
    taken.append("the end")


def test_a_failed_row_is_known_by_its_place_in_each_table_that_it_is_in(scene):
    with pytest.raises(Failed):
        tables(scene, [], wrong=["a1", "c2"])
    assert scene.known(RowPaths).failed == ["3.1.", "5.2."]


@pytest.mark.parametrize(
    "chosen, wrong, ending, rows",
    [
        (["2."], [], LeftOut, "y"),
        (["3.1.", "5.2."], [], LeftOut, "x y a1 c2"),
        (["3.1.", "5.2."], ["a1"], Failed, "x y a1"),
        (["4.", "9."], [], LeftOut, "x y b1 b2"),
    ],
)
def test_a_preview_skips_rows_only_in_the_table_that_has_failed(scene, chosen, wrong, ending, rows):
    scene.known(RowPaths).chosen = chosen
    taken = []
    with pytest.raises(ending):
        tables(scene, taken, wrong)
    assert taken == rows.split()


class PreviewFirst(Machine):
    """Holds back the tries that count, until the listener has heard of a failure."""

    def __init__(self):
        super().__init__(4)
        self.has_shown = threading.Event()

    def run(self, job, *turn, **hooks):
        if job.test == "rule" and not job.rows:
            assert self.has_shown.wait(PATIENCE)
        return super().run(job, *turn, **hooks)


@pytest.mark.slow
def test_a_preview_shows_its_failure_first_and_changes_no_input_and_no_verdict(lab, work):
    def graded(milestone, cases):
        heard = []

        class Hears(Listener):
            is_live = True

            def tried(self, result, scenario):
                if result.test.test == "rule":
                    heard.append((scenario, result.status))
                    machine.has_shown.set()

        options = Options([lab.id], lab.rubric(), milestone=milestone, failed_cases=cases)
        grader = Grader(machine, options, Hears())
        found = submissions.find_lab(work, lab.id)
        [result] = grader.grade_lab(lab.id, found, work, lab.rubric()[2:]).results
        machine.has_shown.clear()
        return result, heard[0], grader.failed_cases

    with PreviewFirst() as machine:
        machine.has_shown.set()
        usual, _, cases = graded(0, {})
        again, first, _ = graded(0, cases)
        assert cases == {("rule", 2): ["3."]} and first == (2, "failed")
        assert (again.seen, again.scenarios) == (usual.seen, usual.scenarios)

        right, first, cases = graded(1, {("rule", 1): ["2."]})  # Taken alone, that row fails.
        assert (first, right.status, right.tries, cases) == ((1, "failed"), "passed", 1, {})


def test_a_scenario_that_has_failed_goes_first_and_keeps_its_retries(checked, lab, work):
    checked(Scripted(rule2=[OWN]))
    machine = Scripted(rule2=[LATE])
    assert checked(machine, "--only", "rule") == 0
    assert machine.ranks["rule2"] < machine.ranks["rule"] < machine.ranks["rule1"]
    assert not last_failures.failed_cases(work, lab.id) and not machine.previews


@pytest.mark.parametrize(
    "outcomes, preview",
    [
        ({"rule2": [IN_ROW_3]}, (["rule"], 2, ["3."])),
        ({"follows": [OWN]}, (["follows"], 0, [])),
        ({"follows": [OWN], "rule": [replace(OWN, failed_rows=["1."])]}, (["follows"], 0, [])),
    ],
)
def test_only_what_comes_late_in_its_table_or_batch_gets_a_preview(
    checked, terminal, outcomes, preview
):
    checked(Scripted(**outcomes))
    machine = Scripted()
    assert checked(machine) == 0
    wait_until(lambda: machine.previews)
    assert machine.previews == [preview]


def test_a_pipe_gets_no_preview(checked):
    checked(Scripted(rule2=[IN_ROW_3]))
    machine = Scripted()
    assert checked(machine) == 0 and not machine.previews


def test_x_stops_when_a_scenario_fails_again_and_keeps_what_has_not_run(checked, lab, work, capsys):
    def until_stopped(tell):
        assert machine.has_stopped.wait(PATIENCE)
        return Outcome("unjudged", seen=machine.stopped, certain=True)

    checked(Scripted(rule2=[IN_ROW_3], follows=[OWN]))
    machine = Scripted(rule2=[IN_ROW_3], rule1=[until_stopped])
    capsys.readouterr()
    assert checked(machine, "-x", "--only", "rule") == 1
    out = capsys.readouterr().out
    assert "some test cases have not run" in out and "0 of 4 points" in out
    assert "test cases pass" not in out
    assert last_failures.failed_cases(work, lab.id) == {("rule", 2): ["3."], ("follows", 0): []}


@pytest.mark.parametrize(
    "outcome, failed_before, is_lost",
    [
        (OWN, [2], True),
        (OWN, [1, 2], False),  # Scenario 1 may show a worse failure.
        (Outcome("passed"), [2], False),
        (replace(OWN, excusable=True), [2], False),
    ],
)
def test_x_ends_a_check_early_only_at_a_failure_that_no_other_check_can_pay_for(
    lab, outcome, failed_before, is_lost
):
    scenarios = Scenarios(lab.checks["rule"], 0)
    scenarios.add(2, outcome)
    assert scenarios.is_lost_early(failed_before) == is_lost


def test_ctrl_c_keeps_the_rows_that_have_failed_so_far_and_those_of_last_time(checked, lab, work):
    def interrupted(tell):
        tell(replace(OWN, failed_rows=["2."]))
        raise KeyboardInterrupt

    checked(Scripted(rule2=[IN_ROW_3]))
    assert checked(Scripted(rule2=[interrupted])) == 130
    assert last_failures.failed_cases(work, lab.id) == {("rule", 2): ["2.", "3."]}


def test_the_most_urgent_failure_is_kept_first_and_an_excused_one_is_not_kept(checked, lab, work):
    crash = replace(OWN, failure=Failure("crash"))
    checked(Scripted(opens=[OWN], follows=[crash], rule=[replace(OWN, excusable=True)]))
    assert list(last_failures.failed_cases(work, lab.id)) == [("follows", 0), ("opens", 0)]


@pytest.mark.parametrize(
    "content",
    [b"", b"\xff\x00", b"rule", b"rule:x:1.", b"rule:1:..,,7", b"gone:0:2.", b"rule:9:2."]
    + [b"rule:2:2.", pytest.param(b"rule:" + b"9" * 5000 + b":", id="a huge number")],
)
def test_a_damaged_or_outdated_cache_does_no_harm(checked, lab, work, content):
    path = last_failures.cache_path(work, lab.id, "cases")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    machine = Scripted()
    assert checked(machine, "--milestone", "1") == 0
    assert set(machine.ranks) == {"gate", "both", "opens", "follows", "rule", "rule1"}


def test_a_class_is_graded_without_the_cache(machine, subs, rubric, tmp_path, monkeypatch):
    opened = []
    monkeypatch.setattr(last_failures, "cache_path", lambda *key: opened.append(key))
    assert grade_class.main([str(subs), str(tmp_path / "out"), "--rubric", str(rubric)]) == 0
    assert machine.jobs and not opened
