"""A failure leads to the student's own line: by prints, and by a traced run."""

import json
import re
from dataclasses import replace
from textwrap import indent

import pytest

from labtools.datatypes.failures import Excerpt
from labtools.datatypes.jobs import Outcome
from labtools.datatypes.results import as_json, from_json
from labtools.grading import reports
from labtools.grading.engine import grade
from labtools.grading.loader import known
from labtools.harness.steps import Steps
from labtools.semester.storage.formats.results import upgrade
from tests.grading.failing import ASYNCIO, CHECKS, THREADS, failed
from tests.grading.samples import put
from tests.grading.scripted import ScriptedMachine, python

LINES = """\
What server.py ran for step 4:  # with request=(text='')
    8  {0}def Get(self, request, context):
    9      breakpoint()
   10      {1}.sleep(0.1)
   11      if not values:  # no
  ...
   13      return store_pb2.Text(text=values["<k>"])  # returns (text='old')
`values` comes from Put(), in step 3:  # with request=(text='new')
    6  values.setdefault("<k>", request.text)  # now {{'<k>': 'old'}}
"""
CODE = Excerpt("a.py", 1, ["secret"], step=1, lines=[1], few=[1])


def traced(**fields):
    return failed(code=[CODE], **fields)


@pytest.fixture
def graded(folders, tmp_path):
    """Grade with these outcomes of the first and the second run."""
    put(tmp_path, {"lab/checks.py": CHECKS.partition("@scenario_of")[0]})
    lab = known.load(tmp_path / "lab")

    def run(*outcomes, is_only_one=False, **options):
        machine = ScriptedMachine(overwrites=list(outcomes))
        options = grade.Options([lab.id], lab.rubric(), {lab.id: "."}, **options)
        (result,) = grade.Grader(machine, options).grade(tmp_path / "work", is_only_one)
        return result, [job.is_traced for job in machine.jobs["overwrites"]]

    return run


@pytest.mark.slow
@pytest.mark.parametrize(
    "server, words",
    [
        (ASYNCIO, ("async ", "await asyncio")),
        (THREADS, ("", "time")),
    ],
    ids=["asyncio", "threads"],
)
def test_a_wrong_reply_shows_prints_and_lines_in_a_teachers_lab(folders, tmp_path, server, words):
    put(tmp_path, {"work/server.py": server})
    text = tmp_path / "report.md"
    page = tmp_path / "report.html"
    options = "-x", "--only", "overwrites", "--report", text, "--report", page
    out = python("labtools", "check", *folders, *options).stdout
    for report, margin in (out, "  "), (text.read_text(), "    "):
        assert re.search(r"2\. .*\n +\| got old\n +3\. .*\n +\| got new\n +> 4\. ", report)
        assert indent(LINES.format(*words), margin) in report and report.count("| got old") == 1
        assert "The breakpoint() at server.py:9 was ignored" in report
    shown, _, folded = page.read_text().partition("More of your code")
    assert re.findall(r"<span> +(\d+)  ", shown) == ["8", "9", "10", "11", "13", "6"]
    assert shown.index('class="diagram') < shown.index("def Get") and "def Put" in folded
    assert "  12              return request<" in folded and "<k>" not in shown + folded


@pytest.mark.parametrize(
    "second, step",
    [
        (traced(), 1),
        (traced(steps=["poll", "Get"]), 0),
        (Outcome("passed"), None),
        (replace(traced(), status="unsafe"), 1),
        (traced(expected="another thing"), None),
    ],
)
def test_the_second_run_changes_only_the_lines_and_only_if_it_is_alike(graded, second, step):
    lab, runs = graded(failed(), second)
    (own,) = lab.results
    untraced_lab, _ = graded(failed(), hurried=True)
    (plain,) = untraced_lab.results
    assert runs == [False, True] and replace(own, failure=plain.failure) == plain
    wanted_steps = [] if step is None else [step]
    assert [excerpt.step for excerpt in own.failure.code] == wanted_steps
    assert ("did not come again" in reports.markdown("", [lab])) == (step is None)


def test_other_keys_do_not_make_the_second_run_another(graded):
    first, second = (f"get of the key {key} returns the saved text" for key in ("abcde", "vwxyz"))
    assert graded(failed(first), traced(expected=second))[0].results[0].failure.code


def test_values_of_another_input_say_so(graded):
    with_values = failed(steps=["Get(b)"], code=[replace(CODE, values={1: "now 'b'"})])
    for first, is_said in (failed(steps=["Get(a)"]), True), (failed(steps=["Get(b)"]), False):
        lab, _ = graded(first, with_values)
        for report in reports.terminal(lab, 1), reports.html("ann", [lab]):
            assert ("second run, where that step was: Get(b)" in report) == is_said


@pytest.mark.parametrize("hasty_seen, runs", [("old", 1), ("no answer yet", 2)])
def test_a_timeout_is_traced_in_haste_unless_that_fails_in_another_way(graded, hasty_seen, runs):
    hasty = replace(failed(code=[replace(CODE, file="hasty.py")]), seen=hasty_seen)
    lab, are_traced = graded(failed(kind="timeout"), hasty, traced())
    assert are_traced == [False] + [True] * runs
    assert lab.results[0].failure.code[0].file == ("hasty.py" if runs == 1 else "a.py")


@pytest.mark.parametrize("seconds, hurried", [(0, True), (20, False)])
def test_a_report_says_so_if_there_was_no_time_for_a_second_run(graded, seconds, hurried):
    lab, runs = graded(replace(failed(), seconds=seconds), hurried=hurried)
    assert runs == [False] and "no time to trace" in reports.terminal(lab, 1)


def test_what_a_hidden_check_has_seen_is_in_no_report(graded):
    lab, _ = graded(failed(), traced())
    (own,) = lab.results
    assert reports.markdown("ann", [lab]).count("secret") == 2
    hidden = replace(own, test=replace(own.test, test="other", visibility="hidden"))
    lab.results = [replace(own, status="unsafe", witness="other"), hidden]
    tests = reports.gradescope([lab])["tests"]
    shown = [test for test in tests if test["visibility"] == "visible"]
    assert "secret" not in f"{shown}{reports.markdown('ann', [lab])}{reports.html('ann', [lab])}"


def test_results_open_with_their_lines_also_from_format_6(graded):
    lab, _ = graded(failed(), traced())
    stored = json.loads(json.dumps(as_json([lab])))
    assert from_json(stored) == [lab]
    (row,) = stored["labs"][0]["results"]
    del row["failure"]
    function = {"file": "a.py", "name": "f", "first": 7, "text": ["one = 1", "two = 2", "unused"]}
    ran = {"file": "a.py", "number": 8}
    origin = {"file": "a.py", "number": 7}
    row["lines"] = {"ran": [ran], "origins": [origin], "functions": [function]}
    row.update(steps=["Put"], printed=[["said"]], stacks=["a frame"], harm="a loss")
    stored["labs"][0]["version"] = 6
    upgrade(stored["labs"][0])
    (older,) = from_json(stored)
    kept = "1. Put", "| said", "a frame", "8  two = 2", "7  one = 1"
    assert all(text in reports.markdown("ann", [older]) for text in kept)
    assert older.results[0].failure.harm == "a loss" and "unused" in reports.html("ann", [older])


def test_prints_stay_with_a_step_that_is_reworded_and_a_flood_is_cut():
    steps = Steps(print, lambda: None)
    for step in "start", "flood", "call":
        steps.append(step)
        for _ in range(1000 if step == "flood" else 1):
            steps.hear("server", step)
    steps[-1] += " -> True"
    spans = steps.spans(["foreign", *steps[1:]])
    assert list(spans) == [2, 3] and list(spans[3].printed) == [("server", "call")]
    assert (spans[2].count, len(spans[2].printed)) == (1000, 20)


def test_the_polls_of_a_wait_are_no_steps_of_their_own():
    steps = Steps(print, lambda: None)
    with steps.polling("wait"):
        reword = steps.begin("poll")
        reword("poll -> False")
    steps.append("call")
    assert steps == ["wait", "call"]
    assert [span.has_polls for span in steps.spans(steps).values()] == [True, False]


def test_gradescope_gets_the_lines_in_spite_of_its_deadline(graded):
    lab, _ = graded(failed(stacks=["a frame"]), traced(), hurried=True, is_only_one=True)
    (entry,) = reports.gradescope([lab])["tests"]
    assert "a frame" in entry["output"] and "1  secret" in entry["output"]
