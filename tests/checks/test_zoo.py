"""The rubric and the zoo fit the checks, and the zoo notices a wrong verdict."""

import pytest

from labtools.catalog import OPTIONAL, REPLICATION, REQUIRED, ROOT
from labtools.course.starter import starter
from labtools.datatypes import results
from labtools.grading.submissions import DEFAULT_RUBRIC, read_rubric
from tests.checks.zoo import __main__ as zoo
from tests.checks.zoo import specimens
from tests.support.releases import unpacked
from tests.tools.commands import python

ALL = [*REQUIRED, *OPTIONAL]


@pytest.mark.parametrize(
    "path, labs",
    [(DEFAULT_RUBRIC, ALL), (ROOT / "tests/grading/rubric_of_format_1.json", REQUIRED)],
)
def test_each_lab_has_100_points_of_tests_that_exist(path, labs):
    rubric = read_rubric(path)
    for lab in labs:
        assert sum(test.points for test in rubric if test.lab == lab) == 100, lab


@pytest.mark.slow
@pytest.mark.parametrize("lab", ALL)
def test_every_edit_applies_and_every_named_test_exists(lab, tmp_path):
    tests = {test.test for test in read_rubric(DEFAULT_RUBRIC) if test.lab == lab}
    for number, specimen in enumerate(specimens.edited([lab])):
        specimens.plant(specimen.row, tmp_path / str(number))
        assert specimen.needed(tests) <= tests, specimen.title


@pytest.mark.parametrize("lab", ALL)
def test_each_lab_has_a_fake_and_bugs_that_spare_unrelated_tests(lab):
    bugs = specimens.read("bugs", [lab])
    assert len(bugs) >= (4 if lab == REPLICATION else 10)
    assert [bug["bug"] for bug in bugs if not bug.get("passes") and "also_fails" not in bug] == []
    assert any(fake["at_most"] <= 10 for fake in specimens.read("fakes", [lab]))


@pytest.mark.parametrize("lab", ALL)
def test_every_check_is_the_target_of_a_bug(lab):
    rows = [specimen.row for specimen in specimens.edited([lab])]
    targets = {name for specimen in specimens.edited([lab]) for name in specimen.failing()}
    with_remark = [row for row in rows if "remark" in row]
    remarked = {name for row in with_remark for name in row.get("tests", [])}

    def is_covered(test):
        """Tell whether a bug fails the check. For one without points, a remark is enough."""
        return test.test in targets or (not test.points and test.test in remarked)

    tests = [test for test in read_rubric(DEFAULT_RUBRIC) if test.lab == lab]
    assert not [test.test for test in tests if not is_covered(test)]


@pytest.mark.parametrize("lab", ALL)
def test_every_common_mistake_of_a_task_is_a_bug_that_costs_points(lab):
    section = starter(lab)["TASK.md"].partition("## Common mistakes\n")[2].partition("\n## ")[0]
    mistakes = [" ".join(bullet.split()) for bullet in section.split("\n- ")[1:]]
    paid = {test.test for test in read_rubric(DEFAULT_RUBRIC) if test.lab == lab and test.points}
    bugs = [specimen.row for specimen in specimens.edited([lab]) if specimen.failing() & paid]
    named = tuple(bug["mistake"] for bug in bugs if "mistake" in bug)
    assert mistakes and not [mistake for mistake in mistakes if not mistake.startswith(named)]


@pytest.mark.parametrize(
    "row, misses",
    [
        ({"test": "b", "passes": ["a"]}, []),
        ({"test": "a", "also_fails": []}, ["a: passed", "b: failed"]),
        ({"tests": ["b", "c"]}, ["b: failed", "c: no such test"]),
        ({"at_most": 10}, ["50 points"]),
        ({"expect": "all points"}, ["b: failed"]),
        ({"expect": "loses points"}, []),
        ({"expect": "named test passes", "test": "b"}, ["b: failed"]),
        ({"expect": "named test fails", "test": "a"}, ["a: passed"]),
        ({"remark": "index"}, ["no remark matches 'index'"]),
    ],
)
def test_a_wrong_verdict_is_a_miss(row, misses):
    a, b = (results.Test(1, name, 50, "", "") for name in "ab")
    rows = [results.Result(a, 50, "passed"), results.Result(b, 0, "failed")]
    assert list(specimens.Specimen("", row).misses(results.LabResult(1, "", "", rows))) == misses


@pytest.mark.parametrize(
    "status, score, notes, is_a_miss",
    [
        ("passed", 5, [], True),
        ("passed", 5, ["in doubt"], False),
        ("unsteady", 5, [], False),
        ("unjudged", 0, [], False),
        ("failed", 0, [], False),
    ],
)
def test_an_unsafe_program_must_lose_points_or_be_listed(status, score, notes, is_a_miss):
    result = results.Result(results.Test(1, "a", 5, "a", ""), score, status, seen="why")
    lab = results.LabResult(1, "server.py", results=[result], notes=notes)
    assert zoo.is_unnoticed(lab) == is_a_miss


@pytest.mark.slow
def test_a_bug_of_the_zoo_fails_its_check_and_spares_unrelated_ones():
    """One real run. `make zoo` grades all other programs, and the plain and full solutions."""
    unpacked(specimens.BASE, "Makefile")  # The bugs are edits of releases: skip without those.
    done = python("-m", "tests.checks.zoo", 2, "-k", "bug: squares of primes are prime")
    assert done.returncode == 0, done.stdout + done.stderr
