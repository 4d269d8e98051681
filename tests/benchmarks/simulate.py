"""`labs simulate` on the plain solutions, beside the same servers in real time.

One worker runs the first seeds of a search, with all their faults and with the judges. The real
servers have no fault, no client and no judge. Lab 6c is slower than the others, because its servers
are restarted and write real files.

The steps of `--watch` are timed as the page makes them: a request that moves, and one for the new
view. The time that a browser needs to draw is not included. A step back only shows a recorded
state, but an action after it replays the run from its start.

The last rows print the tables of search.py.
"""

import contextlib
import functools
import statistics
import time
from collections.abc import Iterator

import psutil

from labtools.catalog import plain_folder
from labtools.common.ports import free_port
from labtools.common.processes import spawning
from labtools.simulation.commands.options import SECONDS
from labtools.simulation.commands.preparing import prepare
from labtools.simulation.search.runner import Runner
from labtools.simulation.search.search import Search
from labtools.simulation.search.workers import Workers
from labtools.simulation.world.chance import Seed
from tests.benchmarks import search as search_of_bugs
from tests.benchmarks.measure import Goal, Row, one_core
from tests.benchmarks.processes import folder, watching
from tests.simulation.stepped import stepping
from tests.support.plain import compiled
from tests.support.processes import running

GOALS = {"6": 50, "6b": 30, "6c": None}  # virtual seconds in a second
SEEDS = 100
REAL_TIME = 5  # s
MINUTE = 60  # virtual s before the steps
LONGEST_STEP = 200  # ms
MOVES = {
    "a step forward": {"to": "next"},
    "a step back": {"to": "back"},
    "a skip of idle heartbeats": {"to": "next", "skips": True},
}


def rows(stack: contextlib.ExitStack) -> Iterator[Row]:
    for lab, least in GOALS.items():
        contestants = {
            "simulated": functools.partial(simulated_speed, lab),
            "real servers": functools.partial(real_speed, lab),
        }
        goals = []
        if least:
            contestants[f"goal of {least}"] = functools.partial(float, least)
            goals.append(Goal(f"goal of {least}", 1))
        what = f"seconds of a cluster of lab {lab} for each second of one core"
        yield Row("simulate", what, "s", "higher", contestants, goals)
    contestants = {
        f"after {seeds} seeds": functools.partial(memory, seeds) for seeds in (10 * SEEDS, SEEDS)
    }
    goals = [Goal(f"after {SEEDS} seeds", 1.05)]
    yield Row("simulate", "memory of a worker for lab 6c", "MB", "lower", contestants, goals, 1)
    goal = f"goal of {LONGEST_STEP}"
    for what, move in MOVES.items():
        contestants = {
            "labs simulate --watch": functools.partial(step_time, move),
            goal: functools.partial(float, LONGEST_STEP),
        }
        title = f"{what} in lab 6b, after a minute"
        yield Row("simulate", title, "ms", "lower", contestants, [Goal(goal, 1)])
    contestants = {"labs simulate --watch": replay_time}
    yield Row("simulate", "the replay for an action after a step back", "ms", "lower", contestants)
    for seconds, share in search_of_bugs.GOALS.items():
        goal = f"goal of {share}"
        contestants = {
            "labs simulate": functools.partial(share_of_bugs, search_of_bugs.OUR_TABLE, seconds),
            goal: functools.partial(float, share),
        }
        title = f"bugs of the table that are found within {seconds} s"
        yield Row("simulate", title, "%", "higher", contestants, [Goal(goal, 1)], 1)
    contestants = {
        table: functools.partial(share_of_bugs, table, SECONDS) for table in search_of_bugs.TABLES
    }
    title = f"bugs that are found within {SECONDS} s, by the kind of program"
    yield Row("simulate", title, "%", "higher", contestants, [], 1)


def share_of_bugs(table: str, seconds: float) -> float:
    return search_of_bugs.share_within(seconds, search_of_bugs.whole_table(table))


@contextlib.contextmanager
def after_a_minute() -> Iterator:
    with spawning() as spawn, stepping(spawn) as step:
        run = step(plain_folder("6b"))
        for number in range(MINUTE):
            run.do("go", seconds=1)
            run.write(0, "key", f"value{number}")
        yield run


def milliseconds(run, action: str, **request) -> float:
    began = time.perf_counter()
    run.do(action, **request)
    run.do("view")
    return 1000 * (time.perf_counter() - began)


def step_time(move: dict) -> float:
    with after_a_minute() as run:
        return statistics.median(milliseconds(run, "go", **move) for _ in range(20))


def replay_time() -> float:
    with after_a_minute() as run:
        run.do("go", to="back")
        return milliseconds(run, "press", button="time out", lane="server 1")


@contextlib.contextmanager
def searching(lab: str) -> Iterator[Search]:
    with folder() as spare:
        prepared = prepare(plain_folder(lab), spare)
        with Workers(1, spare, functools.partial(Runner, prepared)) as workers:
            yield Search(workers, prepared)


def run_seeds(search: Search, seeds: int) -> float:
    """Return the virtual seconds of so many runs."""
    return sum(search.play(search.plan(Seed(seed))).seconds for seed in range(1, seeds + 1))


def simulated_speed(lab: str) -> float:
    with one_core(), searching(lab) as search:
        began = time.monotonic()
        return run_seeds(search, SEEDS) / (time.monotonic() - began)


def memory(seeds: int) -> float:
    with searching("6c") as search:
        run_seeds(search, seeds)
        return max(child.memory_info().rss for child in psutil.Process().children()) / 1e6


def real_speed(lab: str) -> float:
    with folder() as spare, contextlib.ExitStack() as stack:
        copy = compiled(lab, spare)
        lines = [f"{number} 127.0.0.1 {free_port()}" for number in range(3)]
        (copy / "config.conf").write_text("\n".join(lines))
        script = copy / "server.py"
        servers = [stack.enter_context(running(script, number, cwd=copy)) for number in range(3)]
        for server in servers:
            server.expect("Term: [1-9]")
        before = processor_time()
        with watching(servers):
            time.sleep(REAL_TIME)
        return REAL_TIME / (processor_time() - before)


def processor_time() -> float:
    return sum(sum(child.cpu_times()[:2]) for child in psutil.Process().children())
