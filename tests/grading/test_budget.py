"""The order in which checks get their turn on a machine."""

import contextlib
import sys
import threading
from types import SimpleNamespace

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from labtools.grading.runner import budget
from labtools.grading.runner.budget import Budget, Turn
from tests.grading.samples import put
from tests.grading.scripted import scores

ANN = (1,)
BOB = (2,)
CY = (3,)
# One check is always in doubt, so its last try runs alone. The others only wait.
CHECKS = '''
import time
from labtools.author import Lab, check, scenario_of

lab = Lab("slow", programs={"server": "server.py"})

@check(points=10)
def doubtful(scene):
    """It is in doubt."""
    scene.is_in_doubt = True

@check(points=10)
def waits(scene):
    """It waits."""
    time.sleep(float((scene.folder / "server.py").read_text()))

for _ in range(4):
    scenario_of(waits)(lambda scene: waits(scene))
'''


@pytest.fixture
def turns(monkeypatch):
    """Return a function that lets a test wait in a budget of one core and at most three tests."""
    monkeypatch.setattr(budget, "cores", lambda: 1)
    monkeypatch.setattr(budget, "time", SimpleNamespace(monotonic=lambda: wait.now))
    monkeypatch.setattr(budget, "OtherLoad", lambda closed: None)

    def wait(**fields):
        turn = Turn(**fields)
        done = threading.Event()

        def run():
            with shared.turn(turn):
                done.wait()

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        wait_until(lambda: turn in shared._waiting or turn.granted.is_set())
        shared._admit()
        turn.end = lambda: (done.set(), thread.join())
        stack.callback(done.set)
        return turn

    wait.idle = 0
    wait.now = 0
    with (
        contextlib.closing(Budget(3, lambda: wait.idle)) as shared,
        contextlib.ExitStack() as stack,
    ):
        yield wait


def started(*turns):
    return [turn.granted.is_set() for turn in turns]


def test_more_tests_start_only_while_a_processor_is_idle_and_the_lowest_rank_first(turns):
    tests = turns(), turns(), turns(rank=(2,)), turns(rank=(1,))
    assert started(*tests) == [True, True, False, False]
    turns.idle = 5
    wait_until(tests[3].granted.is_set)
    assert started(*tests) == [True, True, False, True]


def test_an_urgent_run_starts_at_once_and_others_then_need_an_idle_processor(turns):
    first, second, waiting = turns(rank=ANN), turns(rank=ANN), turns(rank=ANN)
    urgent = turns(rank=(-1,), is_urgent=True)
    assert started(urgent, waiting) == [True, False]
    first.end()
    second.end()
    assert started(waiting) == [False]
    urgent.end()
    assert started(waiting) == [True]


@pytest.mark.parametrize(
    "first, second",
    [
        ({}, {"alone": True}),
        ({"alone": True}, {}),
        ({"party": "ann"}, {"party": "bob"}),
        ({"fixed_port": True}, {"fixed_port": True}),
    ],
)
def test_tests_that_could_disturb_each_other_take_turns(turns, first, second):
    running = turns(**first)
    waiting = turns(**second)
    assert started(running, waiting) == [True, False]
    running.end()
    assert started(waiting) == [True]


def learn(turns, **seconds):
    """Let a check of each of these kinds run for so long."""
    for kind, duration in seconds.items():
        turn = turns(kind=kind)
        turns.now += duration
        turn.end()


def test_only_what_ends_in_time_goes_before_an_earlier_student_s_check_that_runs_alone(turns):
    learn(turns, long=10, short=2)
    running = turns(rank=ANN, kind="long")
    retry = turns(rank=ANN, alone=True)
    turns.now += 5
    long = turns(rank=BOB, kind="long")
    unknown = turns(rank=BOB, kind="new")
    short = turns(rank=BOB, kind="short")
    assert started(retry, long, unknown, short) == [False, False, False, True]
    short.end()
    running.end()
    assert started(retry, long, unknown) == [True, False, False]
    retry.end()
    assert started(long, unknown) == [True, True]


def test_checks_that_begin_together_end_together_but_let_no_further_ones_in(turns):
    learn(turns, long=10)
    running = turns(rank=ANN, kind="long")
    retry = turns(rank=ANN, alone=True)
    turns.now += 1
    beside = turns(rank=BOB, kind="long")
    running.end()
    turns.now += 1
    later = turns(rank=BOB, kind="long")
    assert started(retry, beside, later) == [False, True, False]


def test_a_check_that_hangs_does_not_keep_the_machine_idle(turns):
    learn(turns, usual=5)
    turns(rank=ANN, kind="usual")
    turns(rank=ANN, alone=True)
    turns.now += 6
    later = turns(rank=BOB, kind="usual")
    assert started(later) == [False]
    turns.now += 30
    wait_until(later.granted.is_set)


def test_the_next_student_is_not_held_back_but_none_after_that_one_is_done(turns):
    learn(turns, long=10, short=1)
    first = turns(rank=BOB, kind="short")
    retry = turns(rank=ANN, alone=True)
    second = turns(rank=BOB, kind="long")
    turns.now += 5
    third = turns(rank=CY, kind="long")
    first.end()
    assert started(retry, second, third) == [False, True, False]
    second.end()
    assert started(retry, third) == [True, False]


@pytest.mark.parametrize("rank", [ANN, BOB])
def test_a_check_that_runs_alone_holds_up_neither_its_own_student_nor_an_earlier_one(turns, rank):
    learn(turns, long=10, short=1)
    turns(rank=BOB, kind="short")
    retry = turns(rank=BOB, alone=True)
    assert started(retry, turns(rank=rank, kind="long")) == [False, True]


def test_an_earlier_student_goes_before_a_later_one_s_check_that_runs_alone(turns):
    running = turns(rank=ANN, alone=True)
    later = turns(rank=BOB, alone=True)
    earlier = turns(rank=ANN)
    running.end()
    assert started(earlier, later) == [True, False]


def test_a_party_that_has_the_machine_goes_on_at_full_speed(turns):
    learn(turns, long=10, short=1)
    turns(rank=BOB, party="bob", kind="short")
    turns(rank=ANN, party="ann", alone=True)
    assert started(turns(rank=BOB, party="bob", kind="long")) == [True]


def test_an_interrupted_class_keeps_the_marks_of_its_first_students(spawn, tmp_path):
    seconds = {"a": 2, "b": 2, "c": 2, "d": 2, "e": 2, "f": 200}
    works = {f"subs/{name}/slow/server.py": f"{wait}\n" for name, wait in seconds.items()}
    put(tmp_path, {"slow/checks.py": CHECKS} | works)
    options = "--labs", tmp_path / "slow", "--jobs", 4, "--no-sandbox"
    words = map(str, ("-m", "labtools", "grade", tmp_path / "subs", tmp_path / "out", *options))
    grader = spawn(sys.executable, *words, interpreter=(), cwd=ROOT)
    wait_until(lambda: "2 of 6" in grader.err, "two marks are printed", 150)
    grader.interrupt()
    assert grader.wait() == 130
    assert scores(tmp_path / "out").items() >= {"a": 20, "b": 20}.items()
