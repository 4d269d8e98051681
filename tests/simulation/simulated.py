"""Run one script in the simulation, and print what it prints: python simulated.py SCRIPT [SEED]"""

import shutil
import sys
import tempfile
import traceback
from pathlib import Path

from labtools.simulation.network import Router
from labtools.simulation.process import Observer
from labtools.simulation.program import Program
from labtools.simulation.world import World


class Terminal(Observer):
    def __init__(self):
        self.lines = []
        self.has_exited = False

    def printed(self, process, line, is_error):
        if not is_error:
            self.lines.append(line)

    def raised(self, task, error, is_fatal):
        if task is task.process.main:
            self.lines += "".join(traceback.format_exception(error)).splitlines()

    def exited(self, process, place):
        self.has_exited = True
        process.around.scheduler.stop()


def simulate(script, folder, seed=0, seconds=1000):
    """Return the lines that a script prints in a folder, and last why it has not ended."""
    folder = folder.resolve()
    copy = Path(shutil.copy(script, folder))
    terminal = Terminal()
    world = World(Program(folder, [copy], copy.name, script.parent), folder, Router(), terminal)
    with world.entered():
        world.start(world.add("program", str(seed), []))
        world.scheduler.run(seconds)
    return terminal.lines + ([] if terminal.has_exited else [world.refusal or "it still runs"])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as spare:
        print(*simulate(Path(sys.argv[1]), Path(spare), *sys.argv[2:]), sep="\n")
