"""A report marks the step that went wrong, or none, and calls no reply a timeout."""

import re
import time
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from labtools.author import Call, Failed, Unsafe, each_row, require, setting_up
from labtools.datatypes.failures import Failure
from labtools.grading import reports
from labtools.grading.reports import words
from labtools.grading.runner import judge
from labtools.harness import blame
from tests.grading.failing import THREADS, planted
from tests.grading.samples import lab, put, result
from tests.support.edits import change


def call_of(rpc, sender="grader"):
    return Call(SimpleNamespace(name=rpc), sender=sender, began=time.perf_counter())


def fails_under_a_fault(scene):
    scene.network.hold(bool)
    scene.note_step("call Get")
    require(False, "a value", "none")


def cleans_up(scene):
    try:
        fails_under_a_fault(scene)
    finally:
        scene.network.heal()
        scene.note_step("call Close")


def cleans_up_in_a_set_up(scene):
    with setting_up():
        cleans_up(scene)


def cleans_up_in_a_table(scene):
    each_row(scene, [scene], cleans_up)


def fails_after_a_fault(scene):
    scene.note_step("call Get")
    scene.network.hold(bool).lift()
    raise Failed("a leader", "none", steps=scene.tried)


def judges_at_the_end(scene, rpc="Get"):
    scene.note_step("call Get")
    call = call_of(rpc)
    scene.note_step("call Close")
    raise Unsafe("a new value", "an old one", evidence=[call])


def sees_a_call_of_no_step(scene):
    judges_at_the_end(scene, "Heartbeat")


@pytest.mark.parametrize(
    "check, marked",
    [
        (fails_under_a_fault, ["call Get"]),
        (cleans_up, ["call Get"]),
        (cleans_up_in_a_set_up, ["call Get"]),
        (cleans_up_in_a_table, ["call Get"]),
        (judges_at_the_end, ["call Get"]),
        (fails_after_a_fault, []),
        (sees_a_call_of_no_step, []),
    ],
)
def test_neither_the_graders_own_step_nor_a_later_one_is_marked(scene, check, marked):
    failed = result("gets", "failed", failure=judge.verdict(scene, check).failure)
    for brief in True, False:
        text = reports.explain(failed, brief)
        assert [row[5:] for row in text.splitlines() if row.startswith(">")] == marked
        assert "call Get" in text
    assert ('class="wrong"' in reports.html("ann", [lab(failed)])) == bool(marked)


@pytest.mark.parametrize("name, lane", [("node 16", "b"), ("node 1", "a"), ("node 160", "")])
def test_a_step_names_the_program_to_show(scene, monkeypatch, name, lane):
    scene.note_step(f"press Ctrl-C in {name}")
    scene.trace.rename("a", "node 1")
    scene.trace.rename("b", "node 16")
    programs = [SimpleNamespace(lane=letter, stopped=False) for letter in "ab"]
    with monkeypatch.context() as patch:
        patch.setattr(scene, "programs", programs)
        assert blame.named_program(scene, Failed("it ends", "it does not")) == lane


@pytest.mark.parametrize("seen, told", [("True 16", "True 16"), ("none", "none (timed out)")])
def test_a_slow_step_has_timed_out_only_if_nothing_came(seen, told):
    assert words.told(result("gets", "failed", seen=seen, failure=Failure("timeout"))) == told


@pytest.mark.slow
def test_a_slow_wrong_reply_gets_lines_and_no_stack_trace(folders, tmp_path, unhurried):
    put(tmp_path, {"work/server.py": THREADS.replace("(0.1)", "(1)")})
    out = unhurried(*folders)
    assert "def Get" in out and "timed out" not in out and "Stack trace" not in out


@pytest.mark.slow
def test_a_connect_that_hangs_is_marked(unhurried, tmp_path):
    right = " registry.get_chord_info(pb.Empty(), TIMEOUT)"
    wrong = " registry.get_chord_info(pb.Empty())"
    out = unhurried(5, planted(tmp_path, 5, "Client.py", right, wrong), "--only", "client_tells")
    marked = [row for row in out.splitlines() if row.startswith("  >")]
    assert "type in the client: connect" in marked[-1] and wrong in out


@pytest.mark.slow
def test_a_wrong_answer_shows_no_lines_of_the_other_worker(unhurried, tmp_path):
    work = planted(tmp_path, 3, "gcd.py", 'f"gcd for', 'f"gcd of')
    out = unhurried(3, work, "--only", "answers_have_the_given_words")
    assert "What gcd.py ran" in out and "prime.py ran" not in out and "in prime.py" not in out


IGNORES_FURTHER_WORDS = {
    "prime": ("command, word =", "command, word, *_ ="),
    "gcd": ("map(int, words)", "map(int, words[:2])"),
}


@pytest.mark.slow
@pytest.mark.parametrize("worker, other", [("prime", "gcd"), ("gcd", "prime")])
def test_a_wrong_result_shows_its_worker_even_if_the_other_crashes(
    unhurried, tmp_path, worker, other
):
    right, wrong = IGNORES_FURTHER_WORDS[worker]
    work = planted(tmp_path, 3, f"{worker}.py", right, wrong)
    change(work / f"{other}.py", "suppress(ValueError)", "suppress()")
    out = unhurried(3, work, "--only", "other_lines_change_nothing")
    marked = [row for row in out.splitlines() if row.startswith("  >")]
    assert f"send to {worker}:" in marked[-1]
    assert f"What {worker}.py ran" in out and wrong in out
    assert f"in {other}.py" not in out and "Stack trace" not in out


@pytest.mark.slow
def test_a_workers_crash_among_all_programs_shows_no_lines_of_the_client(unhurried, tmp_path):
    work = planted(tmp_path, 3, "gcd.py", "    while b:", "    assert a < 1000\n    while b:")
    out = unhurried(3, work, "--only", "own_programs_answer_two_clients")
    assert "Stack trace of gcd" in out and "What client.py ran" not in out


@pytest.mark.slow
@pytest.mark.parametrize(
    "right, wrong, words",
    [
        ("=work, args=(connections, stopping)", "=work(connections, stopping)", "target=work(conn"),
        ("connection.sendall(", "(", "What server.py ran"),
        (
            "connections.put(listener.accept())",
            "with (pair := listener.accept())[0]: connections.put(pair)",
            "in server.py: OSError",
        ),
    ],
)
def test_a_silent_tcp_server_is_blamed_and_not_its_client(unhurried, tmp_path, right, wrong, words):
    work = planted(tmp_path, 2, "server.py", right, wrong)
    screen = unhurried(2, work, "--only", "client_prints_all").rpartition("In short:")[2]
    assert words in screen and "the server does not answer" in screen and "b''," not in screen


@pytest.mark.slow
@pytest.mark.parametrize(
    "script, right, check",
    [
        ("gcd.py", '"gcd")', "gcd_is_answered"),
        ("server.py", '"")', "server_passes_messages_on"),
        ("client.py", '"")', "client_sends_and_prints"),
    ],
)
def test_a_wrong_subscription_is_named_and_shown(unhurried, tmp_path, script, right, check):
    work = planted(tmp_path, 3, script, f"subscribe({right}", 'subscribe("news")')
    out = unhurried(3, work, "--only", check)
    assert 'subscribes only to "news"' in out and '.subscribe("news")' in out


@pytest.mark.slow
def test_a_check_that_has_left_a_worker_out_is_not_ok(unhurried, tmp_path):
    work = planted(tmp_path, 3, "gcd.py", 'subscribe("gcd")', 'subscribe("news")')
    out = unhurried(3, work, "--only", "own_programs_answer_two", "--only", "gcd_is_answered")
    assert "6/6  The four programs" in out and "ok " not in out[:200]
    assert "gcd.py does not answer yet" in out


@pytest.mark.slow
def test_a_node_that_calls_itself_for_ever_shows_why(unhurried, tmp_path):
    work = planted(tmp_path, 5, "Node.py", "k > a or k <= b", "k > a and k <= b")
    change(work / "Node.py", ">>> ", "")
    assert "k > a and k <= b  # returns False" in unhurried(5, work, "--only", "ring_of_one")


@pytest.mark.slow
def test_the_values_are_those_of_the_number_with_the_wrong_verdict(unhurried, tmp_path):
    work = planted(tmp_path, 2, "server.py", "math.isqrt(n) + 1", "math.isqrt(n)")
    out = unhurried(2, work, "--only", "other_numbers_are_right")
    first_wrong = re.search(r"another answer for \[(\d+)", out)[1]
    assert f"calls is_prime():  # with n={first_wrong}\n" in out
    assert not re.search(r"if not data:  # no\n +\d+ +return", out)


@pytest.mark.parametrize("was_told_to_end, blamed", [(True, "node 2"), (False, "")])
def test_a_program_that_has_left_can_be_blamed_but_not_one_that_was_killed(was_told_to_end, blamed):
    node = SimpleNamespace(lane="node 2", stopped=True, interrupted=was_told_to_end)
    scene = Mock(programs=[node], tried=["node 2 leaves"])
    scene.trace.name = str
    scene.steps.spans.return_value = {}
    assert blame.named_program(scene, Failed("its keys at the successor", "none")) == blamed
