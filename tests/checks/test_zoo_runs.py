"""The zoo's programs that run for every commit: each lab's plain solution, and one of its bugs."""

import pytest

from tests.checks.zoo import specimens
from tests.support.releases import unpacked
from tests.tools.commands import python

pytestmark = pytest.mark.slow
ALONE_IN_CI = [pytest.mark.ci, pytest.mark.alone]  # A busy machine would starve these labs' timers.
# None of these bugs is a matter of timing, which a busy machine could hide.
BUGS = {
    "1": "appends duplicates",
    "2": "squares of primes are prime",
    "3": "a gcd may be negative",
    "4": "ignores the delimiter",
    "5": "data is not moved on leave",
    "6": "votes twice in a term",
    "6b": "keeps a conflicting entry",
    "6c": "a vote for server 0 is loaded as none",
}


def check_verdict(lab, title, *options):
    done = python("-m", "tests.checks.zoo", lab, "-k", title, *options)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.in_a_row  # Where other tests do run beside them, these at least take turns.
@pytest.mark.parametrize(
    "lab",
    [
        *(pytest.param(lab, marks=pytest.mark.ci) for lab in ("2", "3")),
        *(pytest.param(lab, marks=ALONE_IN_CI) for lab in ("5", "6b", "6c")),
        *("1", "4"),  # For every commit, .ci/install runs all checks of these.
        "6",  # For every commit, the tutorial's third chapter runs all these checks.
    ],
)
def test_a_plain_solution_passes_every_check(lab):
    check_verdict(lab, "plain solution")


@pytest.mark.ci
@pytest.mark.parametrize("lab", BUGS)
def test_a_bug_fails_its_check_and_spares_unrelated_ones(lab):
    unpacked(specimens.BASE, "Makefile")  # The bugs are edits of releases: skip without those.
    check_verdict(lab, f"bug: {BUGS[lab]}")


@pytest.mark.ci
def test_a_server_whose_saving_breaks_after_a_repair_fails_the_check_of_repairs():
    check_verdict("6c", "case: after a repair", "--only", "replaced_entries_stay_replaced")


@pytest.mark.ci
@pytest.mark.alone
def test_the_full_solution_passes_the_check_that_chooses_the_next_leader():
    check_verdict("6b", "full solution", "--only", "values_survive_the_leader")


@pytest.mark.in_a_row
@pytest.mark.parametrize("lab", ["6", pytest.param("6b", marks=ALONE_IN_CI), "6c"])
def test_a_server_that_greets_its_peers_before_it_asks_for_votes_keeps_its_points(lab):
    unpacked("5be9efe4", "Makefile")  # The habit is an edit of that release: skip without it.
    check_verdict(lab, "habit: a candidate greets each peer")
