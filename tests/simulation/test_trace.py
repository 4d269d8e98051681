"""The trace of a small script: what its lines have set, their causes, and its races."""

import pytest

from labtools.simulation.explaining import excerpts, races, ranking
from labtools.simulation.explaining.causes import Causes
from labtools.simulation.explaining.steps import ORDER, Trace
from labtools.simulation.world.network import Router
from labtools.simulation.world.process import Observer
from labtools.simulation.world.program import Program
from labtools.simulation.world.world import World

COUNTER = """
import threading, time
count = 0
def add():
    global count
    {first}
    slow = True
    {second}
def other():
    global count
    time.sleep(0.05)
    count = count + 10
threading.Thread(target=other).start()
thread = threading.Thread(target=add)
thread.start()
thread.join()
result = count
"""


class Tracer(Observer):
    """Pauses a thread before each statement that names `slow`."""

    def __init__(self):
        self.trace = Trace()

    def started(self, activity):
        self.trace.see_start(activity)

    def statement(self, task, statement):
        step = self.trace.reach(task, statement)
        if "slow" in statement.source.names:
            task.hold(0.1)
        self.trace.add(step, task.scheduler.now)


def traced(source, folder):
    script = folder / "script.py"
    script.write_text(source)
    tracer = Tracer()
    world = World(
        Program(folder, [script], script.name, folder), folder.resolve(), Router(), tracer
    )
    with world.entered():
        process = world.add("program", "seed", [])
        tracer.trace.follow(process)
        world.start(process)
        world.scheduler.run(10)
    tracer.trace.finish()
    return tracer.trace


def races_in(trace):
    return races.find(trace, Causes(trace, dict.fromkeys(trace.steps, 1), "count"))


def test_a_step_leads_back_to_the_last_change_of_what_it_reads(tmp_path):
    source = """
def observe(new):
    global term
    if new > 3: term = new
def other():
    global name
    name = "other"
def answer():
    if term < 0:
        return None
    return term
observe(4)
observe(5)
other()
answer()
"""
    trace = traced(source, tmp_path)
    steps = sorted(ranking.ranked(Causes(trace, {trace.steps[-1]: 0}, "")), key=ORDER)
    assert [row.strip() for row in excerpts.listing(steps, 100)] == [
        "0.000 s, the main thread:",
        "4  if new > 3: term = new  (in observe)  # yes",
        "4  if new > 3: term = new  # now 5",
        "9  if term < 0:  (in answer)  # no",
        "11  return term",
    ]


def test_a_line_gets_no_value_from_before_its_own_write(tmp_path):
    source = """
def inner():
    global term
    term = 2
    return 2
term = 1
term = inner()
"""
    first, outer, *_ = traced(source, tmp_path).steps
    assert (first.values, outer.values) == ({"term": "1"}, {})


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_a_trace_keeps_no_file_open(tmp_path):
    source = """
def save():
    file = open("state", "w")
    file.write("saved")
save()
text = open("state").read()
"""
    assert traced(source, tmp_path).steps[-1].values == {"text": "'saved'"}


def test_a_change_between_a_read_and_a_write_is_a_race(tmp_path):
    source = COUNTER.format(first="old = count", second="count = old + 1")
    (race,) = races_in(traced(source, tmp_path))
    texts = [[step.statement.source.text for step in part][-1] for part in race.parts]
    assert texts == ["old = count", "count = count + 10", "count = old + 1"]


def test_a_thread_that_is_only_late_is_in_no_race(tmp_path):
    source = COUNTER.format(first="step = 1", second="count = count + step")
    assert not races_in(traced(source, tmp_path))
