"""Excuses, invariants and caps: from the outcomes of checks to a lab's points."""

import itertools
import json
from dataclasses import replace

import pytest

from labtools.author import check
from labtools.catalog import ROOT
from labtools.datatypes import results
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import Outcome
from labtools.grading.engine.scoring import Tally
from labtools.grading.engine.tries import concluded
from labtools.grading.reports import words
from labtools.grading.submissions import DEFAULT_RUBRIC, Unusable, read_rubric

OK = Outcome("passed")
FAILED = Outcome("failed", "an ack", "none")
OWN = replace(FAILED, excusable=False)
IN_A_GAP = Outcome("failed", "an ack", "NotImplementedError: milestone 2")
BREAKS = Outcome("passed", violations={"rule": Outcome("unsafe", "one leader", "two")})


def declared(**fields):
    return check(points=1, **fields)(lambda scene: None).declared


CHECKS = {
    "save": declared(),
    "find": declared(excused_by="save"),
    "move": declared(excused_by="find"),
    "list": declared(excused_by=("save", "find")),
    "rule": declared(invariants=[print]),
}


def row(name, points=25, **fields):
    return results.Test(1, name, points, name, "", **fields)


def tallied(outcomes, **rows):
    """Return the lab's result, which must be the same in whatever order the tests end."""
    tests = [rows.get(name, row(name)) for name in outcomes]
    labs = []
    for order in itertools.permutations(tests):
        tally = Tally(CHECKS, tests)
        final = []
        for test in order:
            final += tally.add(test, replace(outcomes[test.test]))
        assert len(final) == len(tests)
        labs.append(results.LabResult(1, "", "", [tally.results[name] for name in outcomes]))
    assert all(lab == labs[0] for lab in labs)
    return labs[0]


@pytest.mark.parametrize(
    "cap, others, status",
    [(70, [], "excused"), (30, [], "unsafe"), (70, [OWN, replace(OWN, status="unsafe")], "unsafe")],
)
def test_no_excuse_lifts_a_cap(cap, others, status):
    harm = Outcome("unsafe", failure=Failure(harm="a loss"))
    outcomes = {"save": harm, "find": replace(harm, others=others)}
    lab = tallied(outcomes, save=row("save", cap=70), find=row("find", cap=cap))
    assert lab.results[1].status == status


@pytest.mark.parametrize(
    "outcomes, status",
    [
        ({"save": FAILED, "find": FAILED}, "excused by save"),
        ({"save": FAILED, "find": FAILED, "move": FAILED}, "excused by save"),
        ({"save": FAILED, "find": OK}, "passed"),
        ({"save": OK, "find": FAILED}, "failed"),
        ({"find": FAILED}, "failed"),
        ({"save": Outcome("unjudged"), "find": FAILED}, "failed"),
        ({"save": IN_A_GAP, "find": FAILED}, "failed"),
        ({"save": FAILED, "find": IN_A_GAP}, "failed"),
        ({"save": FAILED, "find": replace(FAILED, excusable=False)}, "failed"),
        ({"save": FAILED, "find": Outcome("unsafe")}, "failed: safety was violated"),
    ],
)
def test_a_failure_is_excused_only_by_a_check_that_has_paid(outcomes, status):
    last = tallied(outcomes).results[-1]
    assert (words.status(last), last.score) == (status, 0 if "failed" in status else 25)


@pytest.mark.parametrize(
    "harm, cap, status", [("a loss", 70, "excused"), ("a loss", None, "unsafe"), ("", 70, "unsafe")]
)
def test_a_violation_is_excused_only_with_a_harm_and_by_one_that_has_capped(harm, cap, status):
    unsafe = Outcome("unsafe", failure=Failure(harm=harm))
    lab = tallied(dict.fromkeys(["save", "find"], unsafe), save=row("save", cap=cap))
    assert lab.results[1].status == status


def test_a_check_without_points_excuses_nothing():
    assert tallied({"save": FAILED, "find": FAILED}, save=row("save", 0)).score == 0


@pytest.mark.parametrize("cap, score", [(None, 95), (70, 70), (0, 0), (100, 95)])
def test_a_violation_in_any_check_costs_the_check_of_its_rule_and_caps_the_lab(cap, score):
    rule = row("rule", 5, cap=cap, outcome="two leaders")
    lab = tallied({"save": BREAKS, "rule": OK}, save=row("save", 95), rule=rule)
    assert [result.status for result in lab.results] == ["passed", "unsafe"]
    assert lab.score == score
    assert lab.results[1].seen == "two (in the check: save)"
    assert ("have seen two leaders" in words.capped(lab)) == (cap is not None)


def test_a_violation_of_a_rule_that_is_not_in_the_rubric_is_a_remark():
    lab = tallied({"save": BREAKS})
    assert lab.score == 25 and "one leader" in lab.results[0].remarks[0]


def test_no_retry_forgives_a_violation():
    outcome = concluded(replace(OK), [replace(BREAKS, status="failed", delayed=True)])
    assert list(outcome.violations) == ["rule"]


@pytest.mark.parametrize("last, final", [("failed", "failed"), ("unjudged", "passed")])
def test_only_a_certain_failure_takes_back_a_pass_that_was_in_doubt(last, final):
    doubtful = replace(OK, delayed=True)
    assert concluded(replace(OK, status=last, certain=True), [doubtful]).status == final


def test_tenths_add_up():
    lab = tallied({"save": OK, "find": OK}, save=row("save", 0.7), find=row("find", 0.1))
    assert (lab.score, lab.most) == (0.8, 0.8)


def test_only_a_rubric_that_names_a_cap_has_one(tmp_path):
    capping = next(test for test in read_rubric(DEFAULT_RUBRIC) if test.cap)
    assert capping.cap == 70
    assert {test.cap for test in read_rubric(ROOT / "tests/grading/rubric_of_format_1.json")} == {
        None
    }
    for cell, cap in ("", None), ("0", 0), ("50 %", 50):
        (tmp_path / "r.csv").write_text(
            f"lab,test,points,cap\n{capping.lab},{capping.test},5,{cell}"
        )
        assert read_rubric(tmp_path / "r.csv") == [replace(capping, points=5, cap=cap)]


def test_a_row_that_says_nothing_of_harm_has_the_cap_that_the_rubric_gives_its_harm(tmp_path):
    rubric = read_rubric(DEFAULT_RUBRIC)
    first, *others = [test for test in rubric if test.outcome == "a corrupt file"]
    rows = [{"lab": 1, "test": test.test, "points": 5} for test in (first, *others[:2])]
    rows[0] |= {"outcome": first.outcome, "cap": 50}
    rows[2] |= {"outcome": first.outcome}
    (tmp_path / "r.json").write_text(json.dumps(rows))
    assert [test.cap for test in read_rubric(tmp_path / "r.json")] == [50, 50, None]


@pytest.mark.parametrize("more, complaint", [([{}], "twice"), ([{"cap": 120}], "0 to 100")])
def test_a_mistake_in_a_rubric_is_named(tmp_path, more, complaint):
    first = {"lab": 1, "test": "file_is_saved", "points": 1}
    rows = [first | more[0], first]
    (tmp_path / "r.json").write_text(json.dumps(rows))
    with pytest.raises(Unusable, match=complaint):
        read_rubric(tmp_path / "r.json")


@pytest.mark.parametrize("counts, status", [((0, 0), "unjudged"), ((1, 0), "passed")])
def test_a_check_whose_invariant_had_nothing_to_judge_anywhere_is_not_judged(counts, status):
    save, rule = (replace(OK, counts={"rule": {"One leader.": count}}) for count in counts)
    result = tallied({"save": save, "rule": rule}).results[1]
    assert (result.status, result.counts) == (status, {"One leader.": sum(counts)})
    assert result.score == (25 if status == "passed" else 0)


def test_the_points_before_the_cap_stand_beside_the_mark():
    lab = tallied({"save": BREAKS, "rule": OK}, save=row("save", 95), rule=row("rule", 5, cap=70))
    assert words.headline(lab, lab.score) == "Lab 1: 70 of 100 points, 95 before the cap"


@pytest.mark.parametrize("causes, status", [([], "excused"), (["save"], "failed")])
def test_a_failure_that_names_its_causes_is_excused_by_no_other(causes, status):
    lab = tallied(
        {"save": OK, "find": FAILED, "list": replace(FAILED, failure=Failure(causes=causes))}
    )
    assert lab.results[-1].status == status
