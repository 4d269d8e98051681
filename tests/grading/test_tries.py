"""From the tries of a test to its points."""

import pytest

from labtools.catalog import plain_folder
from labtools.datatypes import results
from labtools.datatypes.jobs import Findings, Outcome
from labtools.grading import submissions
from labtools.grading.engine import grade
from labtools.grading.reports.words import first_step
from labtools.records import trace
from tests.grading.scripted import ScriptedMachine, lab1

UNDELAYED = Outcome("failed", "an ack", "none")
DELAYED = Outcome("failed", "an ack", "none", delayed=True)
CERTAIN = Outcome("failed", "an ack", "none", delayed=True, certain=True)
IN_A_GAP = Outcome("failed", "an ack", "NotImplementedError: milestone 1")
DELAYED_PASS = Outcome("passed", delayed=True)
CUT_OFF = Outcome("unjudged", seen="too late", certain=True)


def row(name, points=5, **fields):
    return results.Test(1, name, points, name, "", **fields)


def graded(machine, *rows, folder=None, **options):
    grader = grade.Grader(machine, grade.Options([1], list(rows), **options))
    return grader.grade(folder or plain_folder(1))[0]


@pytest.mark.parametrize(
    "outcomes, status, score, alone",
    [
        ([], "passed", 5, [False]),
        ([UNDELAYED], "unsteady", 5, [False, False]),
        ([CERTAIN], "failed", 0, [False]),
        ([IN_A_GAP], "failed", 0, [False]),
        ([DELAYED, DELAYED], "passed", 5, [False, False, True]),
        ([DELAYED, DELAYED, DELAYED], "failed", 0, [False, False, True]),
        ([DELAYED, UNDELAYED, DELAYED], "failed", 0, [False, False, False]),
        ([DELAYED_PASS, CERTAIN], "failed", 0, [False, False]),
        ([DELAYED_PASS, DELAYED, DELAYED], "unsteady", 5, [False, False, True]),
        (
            [DELAYED_PASS, DELAYED_PASS, UNDELAYED, DELAYED_PASS],
            "unsteady",
            5,
            [False, False, True, True],
        ),
        (
            [DELAYED_PASS, DELAYED_PASS, UNDELAYED, UNDELAYED],
            "failed",
            0,
            [False, False, True, True],
        ),
        ([DELAYED_PASS, DELAYED, UNDELAYED], "failed", 0, [False, False, True]),
        ([UNDELAYED, DELAYED_PASS], "unsteady", 5, [False, False, True]),
        ([UNDELAYED, DELAYED, DELAYED_PASS], "failed", 0, [False, False, False]),
        ([DELAYED, CUT_OFF], "unjudged", 0, [False, False]),
    ],
)
def test_a_failure_that_may_come_from_load_is_judged_again_alone(outcomes, status, score, alone):
    machine = ScriptedMachine(a=list(outcomes))
    [result] = graded(machine, row("a")).results
    assert (result.status, result.score, result.tries) == (status, score, len(alone))
    assert machine.alone["a"] == alone
    assert len({job.seed for job in machine.jobs["a"]}) == 1


@pytest.mark.parametrize("certain", [False, True])
@pytest.mark.parametrize("milestone, status", [(2, "passed"), (4, "failed"), (5, "failed")])
def test_a_try_that_ends_in_the_gap_of_a_later_milestone_is_repeated(milestone, status, certain):
    seen = "NotImplementedError: milestone 4"
    machine = ScriptedMachine(a=[Outcome("failed", "an ack", seen, delayed=True, certain=certain)])
    [result] = graded(machine, row("a", milestone=milestone)).results
    assert result.status == status


@pytest.mark.parametrize(
    "milestone, step",
    [
        (2, 'make "a" pass (milestone 2 in the task)'),
        (4, 'fill in the gaps marked "TODO milestone 4"'),
    ],
)
def test_the_first_step_is_not_the_gap_of_a_later_milestone(milestone, step):
    machine = ScriptedMachine(a=[Outcome("failed", "", "NotImplementedError: milestone 4")] * 3)
    assert first_step(graded(machine, row("a", milestone=milestone))) == step


def test_after_a_failed_gate_nothing_is_tried():
    machine = ScriptedMachine(gate=[CERTAIN])
    lab = graded(machine, row("a"))
    assert "Expected: an ack" in lab.fault
    assert (lab.results[0].status, list(machine.jobs)) == ("blocked", ["gate"])


def test_every_test_gets_what_the_gate_has_learned():
    machine = ScriptedMachine(gate=[Outcome("passed", findings=Findings({"form": 2}))])
    graded(machine, row("a"))
    assert machine.jobs["a"][0].findings.learned == {"form": 2}


def test_a_violation_of_safety_costs_its_part_and_no_more():
    machine = ScriptedMachine(a=[Outcome("unsafe", "one leader", "two", certain=True)])
    lab = graded(machine, row("a", part="votes"), row("b", part="votes"), row("c"))
    assert [result.score for result in lab.results] == [0, 0, 5]
    assert lab.results[1].seen == "two (in the check: a)"


@pytest.mark.parametrize(
    "failure, remark",
    [
        (UNDELAYED, 'Not met: "a". Expected: an ack. Seen: none'),
        (IN_A_GAP, '"a" can be tried when the gaps are filled.'),
    ],
)
def test_a_test_without_points_makes_a_remark(failure, remark):
    [result] = graded(ScriptedMachine(a=[failure] * 3), row("a", 0)).results
    assert (result.status, result.remarks) == ("remarked", [remark])


def test_without_solutions_a_test_that_needs_them_is_left_to_the_teacher(monkeypatch):
    monkeypatch.setattr(grade, "HAS_SOLUTIONS", False)
    lab = graded(ScriptedMachine(), row("a", reference=True), row("b"))
    assert (lab.results[0].status, lab.score, lab.most, lab.judged) == ("teacher", 5, 5, True)


def test_the_same_programs_get_the_same_seed_wherever_they_lie(tmp_path):
    folders = lab1(tmp_path / "a"), lab1(tmp_path / "b"), lab1(tmp_path / "c", "# edited")
    first, second, edited = (grade.seed_of(submissions.find_lab(path, 1)) for path in folders)
    assert first == second != edited
    assert graded(ScriptedMachine(), seed=0).seed == 0


@pytest.mark.parametrize(
    "choice, complaint",
    [
        ({"mapped": {1: "week 2"}}, "no folder week 2"),
        ({"commands": {1: {"server": ["srv.py"]}}}, "has no srv.py"),
    ],
)
def test_what_the_teacher_names_has_to_be_there(choice, complaint):
    lab = graded(ScriptedMachine(), row("a"), **choice)
    assert not lab.judged and complaint in lab.fault


def test_a_long_trace_keeps_its_start_and_its_end():
    recorded = trace.Trace()
    count = trace.FIRST + trace.LAST + 7
    for k in range(count):
        recorded.message("a", "b", str(k))
    texts = [event.text for event in recorded.events()]
    assert (texts[0], texts[trace.FIRST], texts[-1]) == ("0", "7 events left out", str(count - 1))


@pytest.mark.parametrize("later", [[], ["of the next run"]])
def test_evidence_from_before_a_walk_s_restart_is_still_shown(later):
    recorded = trace.Trace()
    evidence = [recorded.message("a", "b", "proof")]
    recorded.clear()
    for text in later:
        recorded.message("a", "b", text)
    assert [event.text for event in recorded.events(evidence)] == ["proof", *later]


def test_a_batch_runs_once_and_again_only_for_its_checks_that_may_yet_pass(monkeypatch):
    names = ["start_is_acked", "data_is_acked", "file_is_saved"]
    monkeypatch.setattr(grade, "_batch_of", lambda test: "server")
    first = Outcome(
        "passed", batch=dict(zip(names, [Outcome("passed"), CERTAIN, UNDELAYED], strict=True))
    )
    machine = ScriptedMachine(server=[first])
    lab = graded(machine, *map(row, names))
    assert [(result.status, result.tries) for result in lab.results] == [
        ("passed", 1),
        ("failed", 1),
        ("unsteady", 2),
    ]
    assert [job.batch for job in machine.jobs["server"]] == [names, names[2:]]
