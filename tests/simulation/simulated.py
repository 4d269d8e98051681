"""Run one script in the simulation, without faults."""

import contextlib
import shutil
import traceback
from pathlib import Path

from labtools.simulation.world.network import Router
from labtools.simulation.world.process import Observer
from labtools.simulation.world.program import Program
from labtools.simulation.world.world import World


class Terminal(Observer):
    """Keeps the stdout of a process, and the exception that ends its main thread."""

    def __init__(self):
        self.lines = []
        self.has_exited = False
        self.save_count = 0

    def saves(self, task):
        self.save_count += 1

    def printed(self, process, line, is_error):
        if not is_error:
            self.lines.append(line)

    def raised(self, task, error, is_fatal, ago=0):
        if is_fatal and task is task.process.main:
            self.lines += "".join(traceback.format_exception(error)).splitlines()

    def exited(self, process, place):
        self.has_exited = True
        process.around.scheduler.stop()


@contextlib.contextmanager
def started(script, folder, seed=0):
    """Yield the world, the process and the terminal of a script, whose disk is the folder data."""
    folder = folder.resolve()
    copy = Path(shutil.copyfile(script, folder / script.name))
    (folder / "data").mkdir()
    terminal = Terminal()
    world = World(
        Program(folder, sorted(folder.rglob("*.py")), copy.name, script.parent),
        folder,
        Router(),
        terminal,
    )
    with world.entered():
        process = world.add("program", str(seed), [], folder / "data")
        world.start(process)
        yield world, process, terminal
    world.descriptors.close()


def simulate(script, folder, seed=0, seconds=1000):
    """Return the lines that a script prints in a folder, and last why it has not ended."""
    with started(script, folder, seed) as (world, _, terminal):
        world.scheduler.run(seconds)
    if terminal.has_exited:
        return terminal.lines
    return [*terminal.lines, world.refusal or "it still runs"]
