"""A check with several scenarios, a lab's walk, and results that come while a batch goes on."""

import functools
import threading
from dataclasses import replace

import pytest

from labtools.author import Failed, Unsafe, check, each_row, expect, scenario_of, setting_up
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import WALK, Outcome
from labtools.grading import submissions
from labtools.grading.engine import grade
from labtools.grading.loader import known
from labtools.grading.reports.words import progress, to_repeat
from labtools.grading.runner.machine import Machine
from labtools.harness.scenarios import RowCount
from tests.checks.memory_raft import empty_scene
from tests.grading.samples import put
from tests.grading.scripted import ScriptedMachine

CHECKS = """
from labtools.author import *

lab = Lab("several", programs={"server": "server.py"}, walk=lambda scene: None)

@check(points=1, milestone=1, batch="both")
def basic(scene):
    expect(1, 1)

@check(points=2, milestone=1, batch="both")
def endless(scene):
    pass_time(200)

@check(points=4, milestone=1, outcome="a loss", excused_by=basic)
def rule(scene):
    starts = scene.known(list)
    starts.append(scene)
    scene.remark(f"start {len(starts)}")
    if len(starts) < 3:
        raise Spoiled("no timer", "a timer")

@scenario_of(rule)
def second(scene):
    scene.remark("from the second")

@scenario_of(rule, milestone=2)
def third(scene):
    raise Failed("the third", "nothing", certain=True)
"""
LATE = Outcome("failed", "late", delayed=True)
OWN = Outcome("failed", "own", certain=True, excusable=False)
SET_UP = Outcome("failed", "set-up", certain=True, failure=Failure(causes=["basic"]))
UNSAFE = Outcome("unsafe", "harm", certain=True, excusable=False)
FOUND = replace(UNSAFE, failure=Failure(causes=["rule"]))


class ByScenario(ScriptedMachine):
    def run(self, job, *turn, **hooks):
        return super().run(replace(job, test=f"{job.test}{job.scenario or ''}"), *turn)


@pytest.fixture
def graded(tmp_path):
    put(tmp_path, {"lab/checks.py": CHECKS, "work/server.py": "print()"})
    lab = known.load(tmp_path / "lab")
    work = tmp_path / "work"

    def run(machine, listener=None, chosen=slice(None), **options):
        grader = grade.Grader(machine, grade.Options([lab.id], lab.rubric(), **options), listener)
        found = submissions.find_lab(work, lab.id)
        return grader.grade_lab(lab.id, found, work, lab.rubric()[chosen])

    return run


@pytest.mark.parametrize(
    "outcomes, status, expected",
    [
        ({"rule": [OWN], "rule2": [UNSAFE]}, "unsafe", "harm"),
        ({"rule": [SET_UP], "basic": [OWN]}, "excused", "set-up"),
        ({"rule": [SET_UP]}, "failed", "set-up"),
        ({"rule": [SET_UP], "rule1": [OWN], "basic": [OWN]}, "failed", "own"),
    ],
)
def test_the_most_severe_scenario_decides(graded, outcomes, status, expected):
    result = graded(ByScenario(**outcomes)).results[-1]
    assert (result.status, result.expected) == (status, expected)


def test_only_the_late_scenario_is_repeated_and_none_of_a_later_milestone_runs(graded):
    machine = ByScenario(rule1=[LATE])
    assert graded(machine, milestone=1).score == 7
    assert [len(machine.jobs[name]) for name in ("rule", "rule1", "rule2")] == [1, 2, 0]


@pytest.mark.parametrize("hunts, seed", [(False, 0), (True, 5)])
def test_a_walk_costs_no_points_and_only_a_hunt_varies_it(graded, hunts, seed):
    machine = ByScenario(**{WALK: [FOUND]})
    lab = graded(machine, seed=5, hunts=hunts)
    assert lab.score == lab.most and machine.jobs[WALK][0].seed == seed
    assert to_repeat(lab, lab.finding) == f"labs check several --repeat 1 --seed {seed}"


def test_the_walk_counts_neither_beside_a_failure_nor_for_a_part_of_the_lab(graded):
    assert graded(ByScenario(basic=[OWN], **{WALK: [FOUND]})).score == 6
    machine = ByScenario(**{WALK: [FOUND]})
    part = graded(machine, chosen=slice(2, 3))
    assert part.score == 4 and not part.finding and not machine.jobs.get(WALK)


@pytest.mark.slow
def test_each_result_comes_while_a_batch_still_runs_and_a_spoiled_scenario_begins_again(graded):
    class Stopper(grade.Listener):
        first = threading.Semaphore()

        def judged(self, result):
            if not self.first.acquire(blocking=False):
                machine.stop("two results are enough")

    with Machine(4) as machine:
        basic, endless, rule = graded(machine, Stopper()).results
    assert (basic.status, endless.status) == ("passed", "unjudged")
    assert rule.expected == "the third"
    assert sorted(rule.remarks) == ["from the second", "start 1", "start 2", "start 3"]
    assert progress(rule) == "2 of 3 test cases pass"


def test_a_set_up_does_no_harm_and_the_innermost_names_its_excuses():
    with pytest.raises(Failed) as raised, setting_up("outer"), setting_up("inner"):
        raise Unsafe("a vote", "none", harm="two leaders")
    failed = raised.value
    assert (type(failed), failed.harm, failed.notes.set_up_by) == (Failed, "", ["inner"])
    assert failed.expected == "to set this check up, a vote" and failed.certain


@pytest.mark.parametrize("most, shown, failed", [(0, 3, 3), (2, 3, 3), (1, 1, 2)])
def test_a_table_counts_its_rows_and_shows_the_steps_of_the_most_severe(most, shown, failed):
    scene = empty_scene()
    scene.known = functools.cache(lambda kind: kind())
    count = scene.known(RowCount)
    scene.tried = ["start"]

    def take(row):
        scene.tried.append(f"row {row}")
        expect(row == 1, False)  # A wrong answer never ends a table.
        if row == 2:
            raise Failed("an ack", "none")
        if row == 3:
            raise Unsafe("an ack", "none")

    with pytest.raises(Failed) as raised:
        each_row(scene, range(5), take, most)
    assert raised.value.steps == ["start", f"row {shown}"]
    assert count.with_verdict("failed") == {"all": 5, "passed": 1, "failed": failed}


@pytest.mark.parametrize("owner", ["a name", check(points=1, batch="a")(lambda scene: None)])
def test_a_scenario_needs_a_check_with_a_scene_of_its_own(owner):
    with pytest.raises(TypeError, match="scenario_of takes"):
        scenario_of(owner)


RELYING = """
from labtools.author import *

lab = Lab("relying", programs={"server": "server.py"})

def works(scene, feature):
    require(feature not in (scene.folder / "server.py").read_text(), feature, "no", certain=True)

@check(points=1)
def deletes(scene):
    works(scene, "delete")

@check(points=2)
def lists(scene):
    works(scene, "list")

@check(points=4)
def retries(scene):
    def take(row):
        with relying_on(scene, *row[1:]):
            works(scene, row[0])
            works(scene, f"retry_{row[0][0]}")

    each_row(scene, [("delete", deletes), ("list", lists), ("set",)], take, most_failures=1)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "bugs, dropped, status, shown",
    [
        ("delete", "", "excused", "delete"),
        ("delete list", "", "excused", "delete"),
        ("delete retry_l", "", "failed", "retry_l"),
        ("delete retry_s", "", "failed", "retry_s"),
        ("retry_d", "", "failed", "retry_d"),
        ("delete", "deletes", "passed", ""),
    ],
)
def test_a_row_that_relies_on_another_check_is_excused_or_left_out_and_the_others_decide(
    tmp_path, bugs, dropped, status, shown
):
    put(tmp_path, {"lab/checks.py": RELYING, "work/server.py": f"# {bugs}"})
    lab = known.load(tmp_path / "lab")
    work = tmp_path / "work"
    options = grade.Options([lab.id], [row for row in lab.rubric() if row.test != dropped])
    with Machine(4) as machine:
        result = grade.Grader(machine, options).grade(work)[0].results[-1]
    assert (result.status, result.expected) == (status, shown)
    assert result.scenarios["all"] == (2 if dropped else 3)


LEFT_OUT = """
from labtools.author import *

lab = Lab("left", programs={"server": "server.py PORT"})

@check(points=1)
def deletes(scene):
    pass

def needs_deletes(scene):
    with relying_on(scene, deletes):
        require(False, "a delete", "none", certain=True)

@check(points=2)
def at_once(scene):
    needs_deletes(scene)

@check(points=2, batch="one")
def after_a_set_up(scene):
    scene.serve_tcp("server")
    with setting_up():
        scene.note_step("write")
        expect(1, 1)
    needs_deletes(scene)

@check(points=2, batch="one")
def after_a_step(scene):
    scene.note_step("read")
    needs_deletes(scene)

@check(points=2)
def after_a_comparison(scene):
    expect(1, 1)
    needs_deletes(scene)

@check(points=2)
def after_its_output(scene):
    scene.serve_tcp("server").expect("up")
    needs_deletes(scene)

@check(points=2)
def after_a_wait(scene):
    if not wait(lambda: True):
        raise Failed("a fact", "none")
    needs_deletes(scene)

@check(points=2)
def in_every_row(scene):
    each_row(scene, [1, 2], lambda row: needs_deletes(scene))

@scenario_of(in_every_row)
def and_in_its_other_scenario(scene):
    needs_deletes(scene)

@check(points=2)
def in_one_row(scene):
    each_row(scene, [1, 2], lambda row: row == 1 or needs_deletes(scene))

@check(points=2)
def in_one_scenario(scene):
    needs_deletes(scene)

@scenario_of(in_one_scenario)
def but_not_in_this(scene):
    pass

@check(points=0)
def without_points(scene):
    needs_deletes(scene)
"""
LISTENS = (
    "import socket, sys; sock = socket.create_server(('127.0.0.1', int(sys.argv[1]))); input('up')"
)


@pytest.mark.slow
def test_a_check_that_has_tested_nothing_is_not_judged(tmp_path):
    put(tmp_path, {"lab/checks.py": LEFT_OUT, "work/server.py": LISTENS})
    lab = known.load(tmp_path / "lab")
    options = grade.Options([lab.id], lab.rubric()[1:])
    with Machine(4) as machine:
        (graded,) = grade.Grader(machine, options).grade(tmp_path / "work")
    assert {result.test.test: result.status for result in graded.results} == {
        "at_once": "unjudged",
        "after_a_set_up": "unjudged",
        "after_a_step": "passed",
        "after_a_comparison": "passed",
        "after_its_output": "passed",
        "after_a_wait": "passed",
        "in_every_row": "unjudged",
        "in_one_row": "passed",
        "in_one_scenario": "passed",
        "without_points": "remarked",
    }
    assert graded.score == 12 and "each of its test cases needs deletes" in graded.results[0].seen
