"""Start the worker behind a `labtools.testing.Cluster`, and pass actions to it.

The program runs only in that worker, so the process of the test stays as it is.
"""

import argparse
import contextlib
import tempfile
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from operator import methodcaller
from pathlib import Path
from typing import Any

from labtools.common import temporary
from labtools.common.words import no_folder
from labtools.lab_folder import NotRunnable
from labtools.simulation.cluster.lab import SIZES, USUAL_SIZE
from labtools.simulation.commands import options
from labtools.simulation.commands.preparing import prepare
from labtools.simulation.judging import ignoring
from labtools.simulation.judging.run import Plan
from labtools.simulation.scripting.player import Player
from labtools.simulation.scripting.playing import Caveats
from labtools.simulation.scripting.snapshots import Snapshot
from labtools.simulation.search.search import CannotSimulate, Search
from labtools.simulation.search.workers import JobFailed, WorkerEnded, Workers
from labtools.simulation.stepping.frames import Action, Impossible
from labtools.simulation.world.chance import Seed


class Failed(Exception):
    """The test has failed. The text says why."""


class Driver:
    """`snapshot` is there from `start` on."""

    def __init__(self, workers: Workers, search: Search) -> None:
        self.lab = search.lab
        self.lab_name = search.habits.lab
        self.snapshot: Snapshot
        self._workers = workers
        self._search = search
        self._end = ""  # why the run cannot go on

    def plan(self, size: int | None, seed: str | None, faults: str | None) -> Plan:
        """Return the plan for these arguments of `Cluster`; raise ValueError if they do not fit."""
        if seed is not None:
            if size is not None:
                raise ValueError("each seed has its own number of servers, so leave `servers` out")
            return self._search.plan(*_run_of(seed, faults))
        if faults is not None:
            raise ValueError("`faults` needs the `seed` of its run")
        size = USUAL_SIZE if size is None else size
        if size not in SIZES:
            raise ValueError(f"a cluster has {SIZES[0]} to {SIZES[-1]} servers, not {size!r}")
        if size not in self._search.habits.sizes:
            raise ValueError(f"{size} servers need a program that reads config.conf")
        return self._search.plan_without_faults(size)

    def start(self, plan: Plan) -> None:
        self.snapshot = self._job(methodcaller("start", plan))

    def do(self, action: Action) -> None:
        """Raise Impossible if the action cannot be done, which changes nothing."""
        result = self._job(methodcaller("do", action))
        if isinstance(result, Impossible):
            raise result
        self.snapshot = result

    def judge(self) -> None:
        """Raise Failed if a rule is broken, and RuntimeError if the program cannot be simulated."""
        if rule := self.snapshot.rule:
            rows = self._job(methodcaller("explain"))
            self._end = "the run has ended at its first broken rule"
            raise Failed("\n".join([f"FAIL  {rule}", "", *rows]))
        if self.snapshot.refusal:
            self._end = f"cannot simulate this program: {self.snapshot.refusal}"
            raise RuntimeError(self._end)

    def caveats(self) -> Caveats:
        """A run that cannot go on has none, since it has already raised an exception."""
        if self._end:
            return Caveats([], [])
        return self._job(methodcaller("caveats"))

    def _job(self, job: Callable[[Any], object]) -> Any:
        if self._end:
            raise RuntimeError(self._end)
        self._end = "the run was interrupted"  # After Ctrl-C, the job's answer is still to come.
        try:
            result = self._workers.do(job)
        except WorkerEnded as ended:
            self._end = f"cannot simulate this program: {self.lab.why_ended(ended.stack)}"
        except JobFailed as error:
            self._end = f"this is a bug of labs, not of yours:\n{error}"
        else:
            self._end = ""
            return result
        raise RuntimeError(self._end)


def _run_of(seed: str, faults: str | None = None) -> tuple[Seed, list[str] | int | None]:
    try:
        return options.run_of(str(seed), faults)
    except argparse.ArgumentTypeError as error:
        raise ValueError(str(error)) from None


@contextlib.contextmanager
def driving(
    folder: Path, name: str | None = None, ignored: Iterable[str] = (), seed: str | None = None
) -> Iterator[Driver]:
    """A context with a worker for a lab. Raise ValueError or RuntimeError if there can be none.

    Args:
        name: of the lab, such as "6b", if the user has given it.
        ignored: the names of rules, as for `--ignore`.
        seed: of the test's run, if it has one.
    """
    is_fitted = seed is not None and _run_of(seed)[0].is_fitted
    ignored = [ignoring.check_name(rule) for rule in ignored]
    if name not in (None, *options.LABS):
        raise ValueError(f"`lab` is one of {options.LABS}, not {name!r}")
    if not folder.is_dir():
        raise ValueError(f"{no_folder(folder)}; name the one with your server.py")
    root = temporary.root_for_programs()
    with contextlib.ExitStack() as stack:
        spare = stack.enter_context(
            tempfile.TemporaryDirectory(dir=root, ignore_cleanup_errors=True)
        )
        try:
            lab = prepare(folder, Path(spare), name, is_fitted)
            workers = stack.enter_context(Workers(1, Path(spare), partial(Player, lab)))
            search = Search(workers, lab, ignored)
        except (NotRunnable, CannotSimulate) as error:
            raise RuntimeError(f"cannot simulate this program: {error}") from None
        yield Driver(workers, search)
