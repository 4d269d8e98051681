"""`labs check` runs a student's examples first, and names the function that is wrong."""

import re

import pytest

from labtools.catalog import OPTIONAL, REPLICATION, REQUIRED, label
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.grading import submissions
from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.runner.machine import Machine
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric
from tests.grading.failing import planted
from tests.grading.samples import put
from tests.support.edits import change_once

pytestmark = pytest.mark.slow
RUBRIC = read_rubric(DEFAULT_RUBRIC)
HALF = 'def half(n):\n    """\n    >>> half(4)\n    2\n    """\n    {}\n'


@pytest.fixture(scope="module")
def real_machine():
    with Machine() as machine:
        yield machine


@pytest.fixture
def examples_in(real_machine):
    def run(folder, lab=1):
        grader = Grader(real_machine, Options([lab], RUBRIC))
        return grader.run_examples(submissions.find_lab(folder, lab))

    return run


@pytest.mark.parametrize("lab", [*REQUIRED, *OPTIONAL], ids=label)
def test_no_example_fails_at_any_milestone_of_right_work(examples_in, tmp_path, lab):
    last = max(test.milestone for test in RUBRIC if test.lab == lab)
    for milestone in range(last + 1):
        folder = tmp_path / str(milestone)
        write_missing(starter(lab, milestone), folder)
        outcome = examples_in(folder, lab)
        assert (outcome.status, outcome.examples, outcome.notes) == ("passed", [], []), milestone


def on_asyncio(folder, lab, script, names):
    """Return a copy of a plain solution in which these functions are async."""
    work = planted(folder, lab, script, "import sys\n", "import sys\n\n")
    for name in names:
        change_once(work / script, f"def {name}(", f"async def {name}(")
    return work


def test_examples_wait_for_async_methods_and_feed_them_a_stream(examples_in, tmp_path):
    work = on_asyncio(tmp_path, 4, "server.py", ["reverse", "split", "isprime"])
    change_once(work / "server.py", "for request in requests:", "async for request in requests:")
    assert not examples_in(work, 4).examples
    change_once(work / "server.py", "text.split(request.delim)", "text.split()")
    (example,) = examples_in(work, 4).examples
    assert example.seen == "(4, ['one,', ',', 'two', '2'])"
    assert example.text[-1].endswith(">>> reply.number, list(reply.parts)")


def test_an_example_whose_mock_cannot_be_awaited_is_left_out(examples_in, tmp_path):
    work = on_asyncio(tmp_path, 5, "Node.py", ["poll"])
    change_once(work / "Node.py", "reply = self.registry.pop", "reply = await self.registry.pop")
    assert not examples_in(work, 5).examples


def test_an_example_may_run_its_coroutine_itself(examples_in, tmp_path):
    server = HALF.format("return n // 2").replace("half(4)", "asyncio.run(half(4))")
    outcome = examples_in(put(tmp_path, {"server.py": f"import asyncio\nasync {server}"}))
    assert (outcome.examples, outcome.notes) == ([], [])


def test_a_function_is_judged_while_it_has_a_gap_of_a_later_milestone(examples_in, tmp_path):
    write_missing(starter(5, 4), tmp_path)
    change_once(tmp_path / "Node.py", "self.texts.pop(key) for", "self.texts[key] for")
    assert [example.name for example in examples_in(tmp_path, 5).examples] == ["hand_over"]


def test_a_wrong_function_comes_before_its_callers(examples_in, tmp_path):
    work = planted(tmp_path, 5, "Registry.py", "(node.id - k) %", "(node.id - k - 1) %")
    first, *others = examples_in(work, 5).examples
    assert first.name == "successor" and "populate_finger_table" in [e.name for e in others]
    source = (work / "Registry.py").read_text().split("\n")
    assert source[first.line - 1].strip() == first.text[-1]
    assert all(source[number - 1] == line for number, line, _ in first.code)
    assert not any(">>>" in line for _, line, _ in first.code)


@pytest.mark.parametrize(
    "body, seen",
    [
        ("return n", "4"),
        ("print('x' * 999, end=''); return 12", "12"),
        ("return None", ""),
        ("raise ValueError([n] * 999_999)", r"ValueError: \[[4, ]{,500}\nat server.py:6 .*"),
        ("return n // 0", "ZeroDivisionError: .*\nat server.py:6  return n // 0"),
        ("exit(3)", "SystemExit: 3\nat server.py:6  exit.3."),
        ("input()", "EOFError: .*\nat server.py:6  input.."),
        ("while True: pass", "no result within 1 s\nat server.py:6  while True: pass"),
        ("__import__('time').sleep(99)", "no result within 1 s\nat server.py:6 .*"),
    ],
)
def test_a_failure_says_what_the_example_gave(examples_in, tmp_path, body, seen):
    (example,) = examples_in(put(tmp_path, {"server.py": HALF.format(body)})).examples
    assert (example.name, example.line, example.expected) == ("half", 3, "2")
    assert re.fullmatch(seen, example.seen)


@pytest.mark.parametrize(
    "body",
    [
        "print('halving', n); return 2",
        "print(n, end=' '); return 2",
        "__import__('os').write(1, b'noise'); return 2",
        'raise NotImplementedError("milestone 1")',
        "# TODO milestone 1: halve it.\n    pass",
    ],
)
def test_neither_output_nor_an_open_gap_is_a_failure(examples_in, tmp_path, body):
    outcome = examples_in(put(tmp_path, {"server.py": HALF.format(body)}))
    assert (outcome.examples, outcome.notes) == ([], [])


@pytest.mark.parametrize(
    "server, used",
    [
        ("import halves", "halves.py"),
        ("import maths  # not server_old\nimport halves", "halves.py"),
        ("import halves\nNAME = 'server.py'", "halves.py"),
        ("def main():\n    from halves import half", "halves.py"),
        ("from lib import (\n    thirds,\n)", "lib/thirds.py"),
        ("import sys; sys.path.append('lib'); import thirds", "lib/thirds.py"),
    ],
)
def test_only_files_of_the_programs_that_have_examples_are_imported(
    examples_in, tmp_path, server, used
):
    names = "halves.py", "lib/thirds.py", "server_old.py", "old/halves.py", "old/server.py"
    files = dict.fromkeys(names, HALF.format("return n"))
    files |= {"server.py": server, "client.py": 'input(">>> ")', "notes.py": "import server_old"}
    outcome = examples_in(put(tmp_path, files))
    assert ([example.file for example in outcome.examples], outcome.notes) == ([used], [])


@pytest.mark.parametrize("name", ["code", "cmd", "pdb", "difflib", "asyncio"])
def test_an_unused_file_may_have_the_name_of_a_standard_module(examples_in, tmp_path, name):
    server = HALF.format("return n").replace(">>> ", ">>> import unittest.mock; ")
    outcome = examples_in(put(tmp_path, {"server.py": server, f"{name}.py": "exit('notes')"}))
    assert ([example.seen for example in outcome.examples], outcome.notes) == (["4"], [])


def test_a_module_of_the_program_hides_the_standard_one_of_its_name(examples_in, tmp_path):
    server = "from code import half\n" + HALF.format("return half(n)").replace("half", "cut", 2)
    outcome = examples_in(put(tmp_path, {"server.py": server, "code.py": HALF.format("return 2")}))
    assert (outcome.examples, outcome.notes) == ([], [])


@pytest.mark.parametrize(
    "start",
    [
        "multiprocessing.Process(target=time.sleep, args=[99]).start()",
        "subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(99)'])",
    ],
)
def test_a_process_that_the_import_starts_is_not_waited_for(examples_in, tmp_path, start):
    server = f"import multiprocessing, subprocess, sys, time\n{start}\n{HALF.format('return n')}"
    outcome = examples_in(put(tmp_path, {"server.py": server}))
    assert ([example.seen for example in outcome.examples], outcome.notes) == (["4"], [])


@pytest.mark.parametrize("loop", ["while True: rest()", "time.sleep(99)"])
def test_an_example_that_is_stuck_names_the_function_that_does_not_return(
    examples_in, tmp_path, loop
):
    waits = f"import time\ndef rest():\n    time.sleep(0.1)\ndef wait():\n    {loop}\n"
    server = "import waits\n" + HALF.format("waits.wait()")
    (example,) = examples_in(put(tmp_path, {"server.py": server, "waits.py": waits})).examples
    assert (example.name, example.file, example.line) == ("wait", "waits.py", 5)
    assert [number for number, _, _ in example.code] == [4, 5]
    assert example.is_stuck and "is at server.py:4" in example.seen


@pytest.mark.parametrize("guard", ["", "if __name__ == '__main__': pass"])
def test_the_note_names_a_main_guard_that_is_missing(examples_in, tmp_path, guard):
    server = f"{HALF.format('pass')}import sys; sys.argv[1]\n{guard}"
    (note,) = examples_in(put(tmp_path, {"server.py": server})).notes
    assert "IndexError" in note and "server.py:7" in note
    assert ("__main__" in note) == (not guard)


def test_an_optional_gap_may_stay_open(examples_in, tmp_path):
    body = "# TODO milestone 1: if you like, print it.\n    pass\n    return n"
    assert examples_in(put(tmp_path, {"server.py": HALF.format(body)})).examples


@pytest.mark.parametrize(
    "source, why",
    [
        (HALF.format("pass") + "import sys; sys.exit('usage')", "SystemExit: usage"),
        (HALF.format("pass").replace("    2", "  2"), "inconsistent leading whitespace"),
        (HALF.format("pass") + "raise KeyError([0] * 999_999)", "KeyError: [0, 0"),
        (HALF.format("pass") + "while 1: 0", "more than 5 s"),
    ],
)
def test_examples_that_cannot_run_get_a_note(examples_in, tmp_path, source, why):
    outcome = examples_in(put(tmp_path, {"server.py": source}))
    (note,) = outcome.notes
    assert "server.py were not run" in note and why in note and not outcome.examples
    assert len(note) < 1000


def test_a_decorated_function_in_a_package_is_found(examples_in, tmp_path):
    module = "from functools import cache\nfrom . import other\n@cache\n" + HALF.format("return n")
    files = {"server.py": "import maths.halves", "maths/__init__.py": "", "maths/other.py": ""}
    (example,) = examples_in(put(tmp_path, files | {"maths/halves.py": module})).examples
    assert (example.file, example.line, example.name) == ("maths/halves.py", 6, "half")


def test_a_leader_may_wait_for_its_own_entry_until_its_timeout(examples_in, tmp_path):
    condition = "lambda: self.commit_index >= index"
    longer = f"{condition} and self.log[index].term == term"
    work = planted(tmp_path, REPLICATION, "server.py", condition, longer)
    assert examples_in(work, REPLICATION).examples == []


def test_examples_run_on_a_copy(examples_in, tmp_path):
    put(tmp_path, {"server.py": HALF.format("open('server.py', 'w')")})
    assert examples_in(tmp_path).examples and "half" in (tmp_path / "server.py").read_text()


def test_an_example_knows_its_part_of_the_task(examples_in, tmp_path):
    work = planted(tmp_path, 1, "client.py", "return ack", "return seqno + 1")
    (example,) = examples_in(work).examples
    assert set(example.milestones) == {4} and example.requirements == ["R13"]


def test_a_wrong_function_belongs_to_the_milestones_of_its_callers(examples_in, tmp_path):
    work = planted(tmp_path, 5, "Node.py", " if a < b else k > a or k <= b", " if a > b else False")
    first, *_ = examples_in(work, 5).examples
    assert first.name == "between" and first.milestones[:2] == [3, 4]
