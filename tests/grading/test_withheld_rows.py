"""What Gradescope shows at once tells nothing of the rows that it shows later, or never."""

from dataclasses import replace

import pytest

from labtools.grading import reports
from labtools.grading.engine.scoring import without_unsafe_parts
from tests.grading.samples import lab, result


def row(name, status, visibility="visible", rubric=None, **fields):
    made = result(name, status, visibility, **fields)
    return replace(made, test=replace(made.test, **rubric or {}))


def secret(status, visibility="after_due_date", **fields):
    rubric = {"cap": 10, "outcome": "a corrupt file", "part": "safety"}
    return row("secret", status, visibility, rubric, **fields)


def shown(*rows, **fields):
    graded = lab(*without_unsafe_parts(list(rows)), **fields)
    data = reports.gradescope([graded])
    assert data["score"] == sum(test["score"] for test in data["tests"]) == graded.score
    return data["output"], [test for test in data["tests"] if test["visibility"] == "visible"]


@pytest.mark.parametrize("status", ["failed", "unsafe", "unjudged", "excused"])
@pytest.mark.parametrize(
    "other",
    [
        row("acks", "passed"),
        row("acks", "unsafe", rubric={"part": "safety"}, seen="two leaders"),
        row("acks", "unsafe", rubric={"cap": 20, "outcome": "a lost file"}),
    ],
    ids=["alone", "in its part", "with a cap"],
)
def test_what_is_visible_is_the_same_however_a_withheld_check_ends(status, other):
    rows = other, row("saves", "passed", rubric={"part": "safety"})
    lost = secret(status, seen="secret", remarks=["secret"])
    assert shown(*rows, lost, notes=["secret"]) == shown(*rows, secret("passed"))


def test_a_failure_that_a_withheld_check_excuses_is_shown_as_a_failure():
    excused = row("acks", "excused", seen="no ack", excused_by="secret")
    failed = row("acks", "failed", seen="no ack")
    assert shown(excused, secret("failed")) == shown(failed, secret("passed"))


def test_a_rule_that_is_broken_in_a_withheld_check_does_not_name_it():
    broken = row("acks", "unsafe", seen="two (in the check: It secret)", witness="secret")
    _, [test] = shown(broken, secret("passed"))
    assert test["score"] == 0 and "secret" not in str(test) and "hidden" not in str(test)


def test_the_points_of_withheld_rows_are_in_no_visible_total():
    blocked = row("acks", "blocked")
    capping = row("acks", "unsafe", rubric={"cap": 70})
    assert shown(blocked, secret("blocked"), fault="no") == shown(blocked, fault="no")
    assert shown(capping, secret("passed")) == shown(capping, secret("passed"), secret("passed"))
    assert "The whole lab gets at most 70% of its points" in shown(capping, secret("passed"))[0]


@pytest.mark.parametrize("later", ["after_due_date", "after_published", "hidden"])
def test_the_cap_is_shown_with_the_last_of_the_withheld_rows(later):
    rows = row("acks", "passed"), secret("unsafe"), row("saves", "passed", later)
    last = reports.gradescope([lab(*rows)])["tests"][-1]
    assert (last["visibility"], last["score"]) == (later, -17)
    assert "a corrupt file" in last["output"] and "3 of 30 points, 20 before" in last["output"]
