"""Stored results get the marks of a new run by another rubric, or else ask for that run."""

import random
from copy import deepcopy
from dataclasses import replace
from types import SimpleNamespace

import pytest

from labtools.datatypes import results
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import Outcome
from labtools.datatypes.results import LabResult
from labtools.grading.engine.rescoring import rescored
from labtools.grading.engine.scoring import Tally, without_unsafe_parts
from labtools.harness.scenarios import relying_on

NAMES = "abcde"
CHECKS = {name: SimpleNamespace(test=name, excused_by=[], invariants=[]) for name in NAMES}


def some_test_cases(chance, name):
    """Return two test cases of a check: how each ends, and the checks that it needs."""
    cases = []
    for may_rely in False, True:
        other = chance.choice([other for other in NAMES if other != name])
        status = chance.choice(["passed"] * 8 + ["failed", "failed", "unsafe"])
        needs = [other] if may_rely and chance.random() < 0.3 else []
        set_up_by = needs or chance.choice([None, None, [other]])
        failure = Failure(harm="a loss", set_up_by=set_up_by) if status != "passed" else Failure()
        cases.append((Outcome(status, seen=name, failure=failure), needs))
    return cases


def run(program, rubric):
    """Grade a program that always behaves the same."""
    paid = {test.test for test in rubric if test.points}
    tally = Tally(CHECKS, rubric)
    for test in rubric:
        cases = deepcopy(program[test.test])
        taken = [outcome for outcome, needs in cases if paid.issuperset(needs)]
        outcome, *others = [one for one in taken if one.status != "passed"] or taken[:1]
        relied_on = [name for _, needs in cases for name in needs]
        tally.add(test, replace(outcome, others=others, relied_on=relied_on))
    rows = without_unsafe_parts([tally.results[test.test] for test in rubric])
    return LabResult(1, "", results=rows, relied_on=tally.relied_on())


def some_row(chance, name):
    points = chance.choice([0, 3, 5, 8, 13])
    part = chance.choice([""] * 5 + ["safety"])
    return results.Test(1, name, points, name, "", part, cap=chance.choice([None, 50, 70, 70]))


def corrected(chance, rubric):
    """Return a rubric with one row less, or with another value in one row."""
    place = chance.randrange(len(rubric))
    field = chance.choice(["points", "points", "cap", "part", None])
    row = rubric[place]
    rows = [replace(row, **{field: getattr(some_row(chance, ""), field)})] if field else []
    return rubric[:place] + rows + rubric[place + 1 :]


def figures(lab):
    return lab.score, lab.most, [(result.status, result.score) for result in lab.results]


@pytest.mark.parametrize("runs", [500, pytest.param(4000, marks=pytest.mark.slow)])
def test_rescoring_gives_what_a_new_run_would_and_mostly_needs_none(runs):
    answered = 0
    for seed in range(runs):
        chance = random.Random(seed)
        program = {name: some_test_cases(chance, name) for name in NAMES}
        rubric = [some_row(chance, name) for name in NAMES]
        stored = run(program, rubric)
        weights = [replace(test, points=test.points * chance.randint(1, 3)) for test in rubric]
        assert figures(rescored(stored, weights)) == figures(run(program, weights)), seed
        other = corrected(chance, rubric)
        if result := rescored(stored, other):
            assert figures(result) == figures(run(program, other)), seed
            answered += 1
    assert answered > runs * 3 / 4


def test_a_check_that_has_not_run_needs_a_run():
    chance = random.Random(0)
    program = {name: some_test_cases(chance, name) for name in NAMES}
    rubric = [some_row(chance, name) for name in NAMES]
    assert rescored(run(program, rubric[1:]), rubric) is None


def test_a_scene_notes_the_checks_that_a_test_case_relies_on(scene):
    with relying_on(scene, "other"):
        pass
    assert scene._relied_on == {"other"}
