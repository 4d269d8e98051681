"""A teacher's script gives the results of earlier releases, but for the allowed differences."""

import re

import pytest

from labtools.catalog import ROOT
from tests.grading.scripts import graders
from tests.grading.scripts.comparing import upgraded_first, violation
from tests.grading.scripts.differences import DIFFERENCES
from tests.grading.scripts.drawing import draw
from tests.grading.scripts.examples import COURSE, EXAMPLES
from tests.grading.scripts.graders import RELEASES, TODAY, V1_10, V1_11
from tests.support.marks import next_stage, some_in_ci

pytestmark = pytest.mark.in_a_row
SEEDS = some_in_ci([*range(30), 120], 14, 21)
ROWS = [(row.title, release) for row in DIFFERENCES for release in row.releases]


@pytest.fixture(scope="module")
def trees():
    with graders.started() as started:
        yield started


def require_same_results(script, release, today):
    if found := violation(script, release, today):
        pytest.fail(found, pytrace=False)


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize("seed", SEEDS)
def test_a_script_gives_the_results_of_a_release(trees, seed, release):
    require_same_results(upgraded_first(draw(seed)), trees[release], trees[TODAY])


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize("seed", SEEDS)
def test_an_upgrade_halfway_changes_no_result(trees, seed, release):
    require_same_results(draw(seed), trees[release], trees[TODAY])


@next_stage
@pytest.mark.parametrize("title, release", ROWS)
def test_the_example_of_a_row_passes_with_that_row_and_fails_without(trees, title, release):
    script = COURSE + EXAMPLES[title]
    require_same_results(script, trees[release], trees[TODAY])
    other_rows = [row for row in DIFFERENCES if row.title != title]
    assert violation(script, trees[release], trees[TODAY], other_rows)


@next_stage
@pytest.mark.parametrize(
    "title, fault",
    [
        ("A replaced row stays replaced", "ann, lab 1, points: ['27 of 70 points'] became ['26 "),
        ("A script goes on at a guess", "exit status: 0 became 2"),
        ("Rows of two files add up", '"Needs review" lacks'),
        ("A download keeps its own options", "gradebook.csv: Lab 1: ['60'] became ['30']"),
    ],
    ids=["upgrade", "stop", "review", "resit"],
)
def test_the_comparison_finds_the_faults_of_1_11(trees, title, fault):
    script = COURSE + EXAMPLES[title]
    assert fault in violation(script, trees[V1_10], today=trees[V1_11])


def test_the_manual_lists_the_differences_on_which_a_teacher_must_act():
    manual = (ROOT / "docs/upgrading.md").read_text("utf-8")
    _, _, rest = manual.partition("\n### Scripts\n")
    section, _, _ = rest.partition("\n#")
    first_column = re.findall(r"(?m)^\| (.*?) \|", section)
    assert first_column[1:] == [row.title for row in DIFFERENCES if row.needs_action]
