"""Trace a small script, without a cluster."""

from labtools.simulation.explaining.steps import Trace
from labtools.simulation.world.network import Router
from labtools.simulation.world.process import Observer
from labtools.simulation.world.program import Program
from labtools.simulation.world.world import World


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
        self.trace.resume(step, task.scheduler.now)


def traced(source, folder):
    script = folder / "script.py"
    script.write_text(source)
    tracer = Tracer()
    world = World(
        Program(folder, [script], script.name, folder), folder.resolve(), Router(), tracer
    )
    with world.entered():
        process = world.add("program", "seed", [])
        process.watch_all()
        tracer.trace.follow(process)
        tracer.trace.listening.add(process)
        world.start(process)
        world.scheduler.run(10)
    tracer.trace.finish([])
    return tracer.trace


def texts_of(steps):
    return [step.statement.text for step in steps]


def values_of(step):
    return list(step.values.values())
