"""A lazy import gives a process its own modules, at the moment at which Python would load them."""

import subprocess
import sys
import textwrap

import pytest

from labtools.catalog import ROOT
from labtools.simulation.world.modules.clocks import EPOCH
from tests.simulation.simulated import simulate, started

PACKAGE = {
    "raft/__init__.py": """
        print("loads raft")
        lazy from . import log
        lazy from .vote import vote
    """,
    "raft/log.py": "print('loads log'); from . import log as itself; FIRST = 1",
    "raft/vote.py": "def vote(): return 'granted'",
    "raft/node.py": """
        print("loads node")
        lazy import raft.net.peer as peer
        class Node:
            def greet(self):
                return peer.GREETING
    """,
    "raft/net/peer.py": """
        print("loads peer")
        from raft.node import Node
        lazy from ..log import FIRST
        GREETING = f"hello {FIRST}"
    """,
    "raft/net/slow.py": "from slow import VALUE",
    "slow.py": "import time; print('loads slow'); time.sleep(0.05); VALUE = 1",
    "broken.py": "print('loads broken'); {}[0]",
}
IN_THREADS = """
    import threading
    {}
    values = []
    threads = [threading.Thread(target=lambda: values.append({})) for _ in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print(values)
"""
PROGRAMS = {
    "unused": """
        lazy import broken, absent, absent.part, raft.absent
        lazy from os import absent_function
        print("nothing is loaded")
    """,
    "cycle": "from raft.node import Node; print('imported'); print(Node().greet())",
    "package": "lazy from raft import log, vote\nprint('declared'); print(log.FIRST, vote())",
    "siblings": """
        lazy import raft.node
        lazy import raft.net.peer
        import raft
        print(raft.node.Node.__name__)
        print(raft.net.peer.GREETING)
    """,
    "libraries": """
        lazy import logging.handlers
        lazy import concurrent.futures, xml.dom.minidom as dom
        import logging
        print(logging.handlers.QueueHandler.__name__, dom.__name__)
        print(concurrent.futures.ThreadPoolExecutor().submit(abs, -1).result())
    """,
    "listed": """
        __lazy_modules__ = ["broken", "raft.node"]
        import broken
        from raft.node import Node
        print("declared")
        print(Node.__name__)
    """,
    "errors": """
        lazy import broken, absent
        lazy from slow import ABSENT
        for use in lambda: broken, lambda: broken, lambda: absent, lambda: ABSENT:
            try:
                use()
            except Exception as error:
                print(type(error).__name__)
    """,
    "module in threads": IN_THREADS.format("lazy import slow", "slow.VALUE"),
    "alias in threads": IN_THREADS.format("lazy import raft.net.slow as part", "part.VALUE"),
    "part in threads": IN_THREADS.format("lazy import raft.net.slow", "raft.net.slow.VALUE"),
    "name in threads": IN_THREADS.format("lazy from slow import VALUE as ONE", "ONE"),
}


def write(folder, files):
    for name, source in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(textwrap.dedent(source))


@pytest.mark.slow
@pytest.mark.parametrize("name", PROGRAMS)
def test_modules_are_loaded_as_python_loads_them(script, name):
    main, folder = script(PROGRAMS[name])
    write(folder, PACKAGE)
    command = [sys.executable, "-B", "-c", main.read_text()]
    real = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    assert real.returncode == 0, real.stderr
    assert simulate(main, folder) == real.stdout.splitlines()


@pytest.mark.parametrize(
    ("statement", "now"),
    [
        ("lazy import time", "time.time()"),
        ("lazy import time as clock", "clock.time()"),
        ("lazy from time import sleep, time as read", "read()"),
        ("__lazy_modules__ = ['time']\nfrom time import time", "time()"),
        ("lazy from datetime import datetime", "datetime.now().timestamp()"),
        ("lazy from logging import makeLogRecord", "makeLogRecord({}).created"),
        ("lazy import asyncio.base_events as events", "events.time.time()"),
        ("lazy from clock import time", "time()"),
        ("from clock import *", "time()"),
        ("import clock", "clock.time()"),
    ],
)
def test_each_form_gets_the_simulated_clock(script, statement, now):
    source = f"{statement}\nprint(round({now}))"
    lines = simulate(*script(source, clock="lazy from time import time"))
    assert lines == [str(round(EPOCH))]


def test_a_process_takes_no_name_from_another_one(script):
    source = """
        lazy from state import votes
        import time
        votes.append(1)
        print(votes)
        time.sleep(9)
    """
    with started(*script(source, state="votes = []")) as (world, _, terminal):
        world.scheduler.run(1)
        world.start(world.add("second", "1", []))
        world.scheduler.run(2)
    assert terminal.lines == ["[1]", "[1]"]


@pytest.mark.slow
def test_a_lazy_import_of_real_code_gives_a_program_no_real_submodule(script):
    main, folder = script("""
        import multiprocessing
        from logging import handlers
        print(round(handlers.time.time()))
        multiprocessing.pool.ThreadPool()
    """)
    host = f"""
        lazy import logging.handlers, multiprocessing.pool
        from pathlib import Path
        from tests.simulation.simulated import simulate
        print(*simulate(Path({str(main)!r}), Path({str(folder)!r})))
    """
    command = [sys.executable, "-c", textwrap.dedent(host)]
    printed = subprocess.check_output(command, cwd=ROOT, text=True)
    assert printed.startswith(f"{round(EPOCH)} main.py:4 uses multiprocessing.pool.ThreadPool")


def test_what_is_refused_is_also_refused_if_it_is_lazy(output):
    [refusal] = output("lazy from subprocess import run\nrun('true')")
    assert refusal.startswith("main.py:2 uses subprocess.run")
