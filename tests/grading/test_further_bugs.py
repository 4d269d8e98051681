"""A further bug never raises a mark, so the walks of our labs only report what they find."""

import random
from dataclasses import replace
from pathlib import Path

import pytest

from labtools.catalog import DURABILITY, REPLICATION, plain_folder
from labtools.datatypes import results
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import WALK, Outcome
from labtools.grading import reports, submissions
from labtools.grading.engine import grade
from labtools.grading.loader import known
from labtools.grading.marks import Sheet
from labtools.semester.reports.review import needs_review
from tests.grading.scripted import ScriptedMachine
from tests.support.seeds import seeds

FAILED = Outcome("failed", "a line", "none", certain=True)
HARM = Failure(harm="two leaders", steps=["Vote(2)"])
UNSAFE = Outcome("unsafe", "one vote", "two", certain=True, failure=HARM)
PRINTS = "server_prints_the_required_lines"
VOTES = "one_vote_in_a_term"


def graded(lab, outcomes):
    machine = ScriptedMachine(**{name: [outcome] for name, outcome in outcomes.items()})
    folder = plain_folder(lab)
    grader = grade.Grader(machine, grade.Options([lab], known.get(lab).rubric()))
    return grader.grade_lab(lab, submissions.find_lab(folder, lab), folder)


def to_review(lab):
    sheet = Sheet.of(submissions.Submission("ann", Path()), [lab])
    return " ".join(one.text for _, reasons in needs_review([sheet]) for one in reasons)


@pytest.mark.parametrize("seed", seeds(10))
@pytest.mark.parametrize("lab", [1, 6, REPLICATION, DURABILITY])
def test_a_further_bug_never_raises_the_mark(lab, seed):
    """A bug shows in the walk, or fails a check and some set-ups that take the same step."""
    rng = random.Random(seed)
    names = list(known.get(lab).checks)
    found = replace(UNSAFE, failure=replace(HARM, causes=[rng.choice(names)]))
    bugs = [{WALK: found}]
    for name in rng.sample(names, 5):
        failed_set_up = replace(FAILED, failure=Failure(set_up_by=[name]))
        stopped = dict.fromkeys(rng.sample(names, 2), failed_set_up)
        bugs.append(stopped | {name: rng.choice([FAILED, FAILED, UNSAFE])})
    marks = []
    outcomes = {}
    for bug in bugs:
        outcomes = bug | outcomes
        marks.append(graded(lab, outcomes).score)
    assert marks == sorted(marks, reverse=True) and marks[0] == 100 > marks[-1]


def test_an_excuse_that_can_have_raised_the_mark_is_listed_for_review():
    cheap = graded(6, {PRINTS: FAILED, VOTES: replace(FAILED, failure=Failure(set_up_by=[PRINTS]))})
    costly = graded(6, {VOTES: FAILED, PRINTS: replace(FAILED, failure=Failure(set_up_by=[VOTES]))})
    assert (cheap.score, costly.score) == (97, 93)
    name = known.get(6).checks[PRINTS].name
    worth = "is worth 3 points but excuses checks worth 7 points, so it may hide other bugs"
    assert f'the failed check "{name}" {worth}' in to_review(cheap)
    assert not to_review(costly)


def test_of_two_checks_whose_set_ups_name_each_other_one_pays():
    both = replace(FAILED, failure=Failure(set_up_by=[PRINTS, VOTES]))
    assert graded(6, {PRINTS: both, VOTES: both}).score == 97


@pytest.mark.parametrize("others, score", [({}, 100), ({PRINTS: FAILED}, 97)])
def test_a_finding_is_stored_shown_and_listed_for_review(others, score):
    [lab] = results.from_json(results.as_json([graded(6, {WALK: UNSAFE, **others})]))
    assert lab.score == score and "a bug that permits two leaders" in to_review(lab)
    for text in reports.terminal(lab), reports.markdown("", [lab]), reports.html("", [lab]):
        assert "Vote(2)" in text and "--repeat" in text
    lab.results[0].test.visibility = "hidden"
    assert "one vote" not in reports.html("", [lab])


def test_a_finding_that_a_check_has_charged_is_left_out():
    assert not graded(6, {WALK: FAILED, PRINTS: FAILED}).finding
