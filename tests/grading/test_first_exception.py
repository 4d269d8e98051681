"""Of a program's exceptions, the report shows the first, since later ones are often its effects."""

import pytest

from tests.grading.failing import planted
from tests.grading.samples import put

pytestmark = pytest.mark.slow
CHECKS = """
from labtools.author import *

lab = Lab("orders", programs={"server": "server.py"})

@check(points=1)
def obeys(scene):
    server = scene.run("server")
    for word in WORDS.split():
        server.ask(word, "done", "done")
    require(False, "a total", "none", certain=True)
"""
SERVER = """import logging, threading, traceback
logging.basicConfig()
totals = {}
def cause():
    totals["sum"] = 1 / 0
def effect():
    return totals["sum"]
def waits():
    try:
        raise TimeoutError("timed out")
    except TimeoutError:
        traceback.print_exc()
def is_reset():
    raise ConnectionResetError("by the peer")
def chained():
    try:
        int("x")
    except ValueError:
        return undefined
class Slow(Exception):
    def __str__(self):
        (logger := threading.Thread(target=logging.error, args=["in between"])).start()
        logger.join(0.2)
        return "whole"
def handled():
    try:
        open("settings.ini")
    except OSError:
        logging.exception("no settings")
def interleaved():
    raise Slow
while word := input():
    (thread := threading.Thread(target=globals()[word])).start()
    thread.join()
    print("done")
"""


@pytest.mark.parametrize(
    "words, first, has_later",
    [
        ("cause effect effect", 'totals["sum"] = 1 / 0\n      ZeroDivisionError', True),
        ("waits cause effect", 'totals["sum"] = 1 / 0\n      ZeroDivisionError', True),
        ("is_reset effect", '("by the peer")\n      ConnectionResetError', True),
        ("effect effect", 'return totals["sum"]\n      KeyError', False),
        ("handled", 'open("settings.ini")\n      FileNotFoundError', False),
        ("handled effect", "KeyError: 'sum'\n  Earlier, handled() in server.py raised File", False),
        ("chained", "return undefined\n      NameError", False),
        ("interleaved", "raise Slow\n      Slow: whole", False),
    ],
)
def test_the_first_exception_has_the_stack_trace_and_the_last_one_a_line(
    folders, tmp_path, unhurried, words, first, has_later
):
    put(tmp_path, {"lab/checks.py": CHECKS.replace("WORDS", repr(words)), "work/server.py": SERVER})
    out = unhurried(*folders)
    later = "Later, effect() in server.py raised KeyError: 'sum':\n      7  return totals"
    assert first in out
    assert (later in out, "Later" in out) == (has_later, has_later)


@pytest.mark.parametrize(
    "seen, marked, heading",
    [
        ('"none"', "> 3. type in the server: waits", "server, at its first exception, in step 2:"),
        ("server.tail()", "> 2. type in the server: cause", "server, at its first exception:"),
    ],
    ids=["a wrong answer", "only the exception"],
)
def test_the_mark_is_at_the_exception_only_if_nothing_else_was_seen(
    folders, tmp_path, unhurried, seen, marked, heading
):
    checks = CHECKS.replace("WORDS", '"cause waits"').replace('"none"', seen)
    put(tmp_path, {"lab/checks.py": checks, "work/server.py": SERVER})
    out = unhurried(*folders)
    assert marked in out and f"Stack trace of {heading}" in out


def test_a_handler_that_fails_after_a_thread_does_not_hide_it(tmp_path, unhurried):
    right = "self.values.pop(entry.key, None)"
    work = planted(tmp_path, "6c", "server.py", right, "del self.values[entry.key]")
    source = (work / "server.py").read_text("utf-8")
    source = source.replace("index in self.results", "self.commit_index >= index")
    put(work, {"server.py": source})
    out = unhurried("6c", work, "--only", "swaps_only_the_expected_value")
    assert "in execute  del self.values[entry.key]" in out and "Later, write()" in out
