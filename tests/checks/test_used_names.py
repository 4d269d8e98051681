"""Lab 2's R7 counts only the code that the server uses."""

import subprocess
import sys

import pytest

from labtools.checks.lab02.used_names import names_used_by, uses_multiprocessing_queue, uses_thread

IMPORTS = "import multiprocessing\n"
MAKES = f"{IMPORTS}def make():\n    return multiprocessing.Queue()\n"
RUNS = f"{IMPORTS}print(multiprocessing.Queue())\n"
IN_MAIN = f"{MAKES}if __name__ == '__main__':\n    make()\n"


def names(folder, server, others):
    for name, source in {"server.py": server, **others}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(source)
    return names_used_by(folder, folder / "server.py")


@pytest.mark.parametrize(
    "server, others",
    [
        (IN_MAIN, {}),
        (f"{IMPORTS}Q = multiprocessing.Queue\njobs = Q()", {}),
        (f"{IMPORTS}jobs = multiprocessing.Manager().Queue()\njobs.get()", {}),
        (f"{IMPORTS}with multiprocessing.Manager() as m:\n    serve(m.Queue())", {}),
        ("import multiprocessing as mp\nc = mp.get_context('spawn')\nserve(c.Queue())", {}),
        ("from multiprocessing.queues import Queue\nclass Own(Queue): pass\nOwn()", {}),
        (f"{IMPORTS}class S:\n  def f(s): s.q = multiprocessing.Queue(); s.q.get()\nS()", {}),
        ("import pool\npool.make()", {"pool.py": MAKES}),
        ("from pool import make as new\nnew()", {"pool.py": MAKES}),
        ("from pool import *\nmake()", {"pool.py": MAKES}),
        ("from pool import Queue\nQueue()", {"pool.py": "from multiprocessing import Queue"}),
        ("from pool import mp\nmp.Queue()", {"pool.py": "import multiprocessing as mp"}),
        ("from a import make\nmake()", {"a/__init__.py": "from .b import make", "a/b.py": MAKES}),
        ("import sys\nsys.path.append('lib')\nimport pool", {"lib/pool.py": RUNS}),
        ("import importlib\nimportlib.import_module('pool').make()", {"pool.py": MAKES}),
        ("import runpy\nrunpy.run_path('real.py', run_name='__main__')", {"real.py": IN_MAIN}),
    ],
)
def test_a_queue_counts_however_the_server_gets_it(tmp_path, server, others):
    assert uses_multiprocessing_queue(names(tmp_path, server, others))


@pytest.mark.parametrize(
    "server, others",
    [
        ("", {"draft.py": RUNS}),
        ("", {"client.py": RUNS}),
        ("import pool", {"pool.py": "", "old/pool.py": RUNS}),
        ("from pool import make", {"pool.py": MAKES}),
        ("import pool", {"pool.py": IN_MAIN}),
        ("import pool\npool.x", {"pool.py": "from server import *\nfrom pool import x"}),
        (MAKES, {}),
        (f"{IMPORTS}# multiprocessing.Queue()\nprint('multiprocessing.Queue()')", {}),
        (f"{IMPORTS}def work(jobs: multiprocessing.Queue): pass\nwork(1)", {}),
        (f"{IMPORTS}import queue\njobs: multiprocessing.Queue = queue.Queue()\njobs.get()", {}),
        (f"{IMPORTS}unused = multiprocessing.Queue()", {}),
        (f"{IMPORTS}from queue import Queue\nmultiprocessing.get_context()\nserve(Queue())", {}),
    ],
)
def test_a_queue_that_the_server_does_not_use_does_not_count(tmp_path, server, others):
    assert not uses_multiprocessing_queue(names(tmp_path, server, others))


def test_the_threads_of_the_client_are_not_those_of_the_server(tmp_path):
    starts = "import threading\nthreading.Thread().start()"
    assert not uses_thread(names(tmp_path, "", {"client.py": starts}))
    assert uses_thread(names(tmp_path, starts, {}))


@pytest.mark.slow
def test_our_parsing_prints_no_warning_about_a_source():
    parsing = "from labtools.common.parsing import tree_of; assert tree_of(input()).body"
    command = [sys.executable, "-c", parsing]
    ran = subprocess.run(command, input=r'DIGITS = "\d+"', capture_output=True, text=True)
    assert (ran.returncode, ran.stderr) == (0, "")
