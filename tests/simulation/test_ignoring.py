"""`labs simulate --ignore`: a search finds the next bug, and no consequence of the first."""

import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from labtools.catalog import REPLICATION
from labtools.rules.violations import Requirement
from labtools.simulation.commands.options import parse_args
from labtools.simulation.judging.findings import Finding, Health
from labtools.simulation.judging.ignoring import Ignoring
from labtools.testing import Cluster
from tests.simulation.bugs import OWN_VOTE_IS_ENOUGH, SECOND_VOTE, with_bugs
from tests.simulation.planted import options_in, simulate, story

EARLY_TRUE = "returns True before the commit"
EARLY_COMMIT = "commits without a majority"
KEY_ERROR = "No exception escapes: KeyError in GetLeader"


def finding(rule):
    if isinstance(rule, str):
        return Finding(rule, "", "")
    return Finding(rule.text, "", "", requirement=rule if isinstance(rule, Requirement) else None)


def is_ignored(name, rule, lab="6c"):
    return Ignoring([name], lab).passes_over(finding(rule))


@pytest.mark.parametrize("rule", [*Requirement, *Health, KEY_ERROR])
def test_a_rule_can_be_named_as_its_finding_prints_it(rule):
    assert is_ignored(finding(rule).rule, rule)
    assert not Ignoring([], "6c").passes_over(finding(rule))


@pytest.mark.parametrize(
    "name, rule, is_meant",
    [
        ("Votes  Once", Requirement.ONE_VOTE, True),
        ("votes-once", Requirement.ONE_VOTE, True),
        ("r4", Requirement.ONE_VOTE, True),
        ("R4 of lab 6", Requirement.COMMIT_BY_MAJORITY, False),
        ("R1", Requirement.ONE_LEADER, False),
        ("exception", KEY_ERROR, True),
        ("KeyError", KEY_ERROR, True),
        ("KeyError in GetVal", KEY_ERROR, False),
        ("exception: KeyError", KEY_ERROR, True),
        ("exception: KeyError in Get", KEY_ERROR, False),
        ("exception: IndexError", KEY_ERROR, False),
    ],
)
def test_whole_words_name_a_rule(name, rule, is_meant):
    assert is_ignored(name, rule) == is_meant


def test_a_number_names_no_rule_of_a_later_lab():
    assert is_ignored("R4", KEY_ERROR, "6c")  # A lost copy of an entry can raise one.
    assert not is_ignored("R4", KEY_ERROR, "6")


@pytest.mark.parametrize(
    "broken, still_judged, no_longer_judged",
    [
        (Requirement.ONE_VOTE, Requirement.MAJORITY, Requirement.COMMIT_BY_MAJORITY),
        (Requirement.COMMIT_BY_MAJORITY, Requirement.ONE_VOTE, KEY_ERROR),
        (Requirement.KEEP_CONFIRMED, Requirement.STEP_DOWN, Health.ELECTS),
    ],
)
def test_once_an_ignored_rule_is_broken_the_run_judges_only_what_does_not_rest_on_it(
    broken, still_judged, no_longer_judged
):
    ignoring = Ignoring([broken.text], "6b")
    assert not ignoring.passes_over(finding(no_longer_judged))
    assert ignoring.passes_over(finding(broken))
    assert not ignoring.passes_over(finding(still_judged))
    assert ignoring.passes_over(finding(no_longer_judged))


def test_after_an_ignored_exception_the_run_judges_nothing():
    ignoring = Ignoring([KEY_ERROR], "6")
    assert ignoring.passes_over(finding(KEY_ERROR))
    assert ignoring.passes_over(finding(Requirement.ONE_VOTE))


def test_an_exception_in_a_query_harms_no_term_but_may_leave_a_lock_held():
    ignoring = Ignoring([KEY_ERROR], "6")
    handler = SimpleNamespace(serves=SimpleNamespace(method="GetLeader"))
    assert ignoring.passes_over(replace(finding(KEY_ERROR), activity=handler))
    assert not ignoring.passes_over(finding(Requirement.ONE_VOTE))
    assert ignoring.passes_over(finding(Health.NO_DEADLOCK))


@pytest.mark.parametrize("rpc, follows", [("SetVal", True), ("AppendEntries", False)])
def test_an_early_true_for_an_entry_of_an_older_term_is_no_wrong_commit(rpc, follows):
    counted = replace(finding(Requirement.COMMIT_IN_OWN_TERM), call=SimpleNamespace(name=rpc))
    assert Ignoring(["returned True"], "6b").passes_over(counted) == follows


@pytest.mark.slow
def test_a_rule_that_the_lab_lacks_is_remarked():
    done = simulate("--runs", 1, "--ignore", "keeps its vote")
    assert "names no rule of lab 6." in done.stderr


@pytest.mark.parametrize("rule", [KEY_ERROR, Requirement.ONE_VOTE])
def test_the_first_line_of_a_finding_can_be_pasted(rule):
    [name] = parse_args(["--ignore", f"FAIL  {finding(rule).rule}, after 4 runs"]).ignore
    assert is_ignored(name, rule)


def test_forgotten_quotes_are_pointed_out(capsys):
    with pytest.raises(SystemExit, match="2"):
        parse_args(["lab6", "--ignore", "votes", "once"])
    assert "put quotes" in capsys.readouterr().err


def test_the_cause_of_an_ignored_rule_is_still_reported():
    assert not is_ignored("one leader", Requirement.ONE_VOTE)


@pytest.mark.parametrize("name", ["R99", "vote once", "", ": KeyError"])
def test_an_unknown_rule_is_an_error_that_lists_them_all(name, capsys):
    with pytest.raises(SystemExit, match="2"):
        parse_args(["--ignore", name])
    error = capsys.readouterr().err
    assert f"no rule has the words {name!r}" in error and Health.NO_DEADLOCK.text in error


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, bugs, ignored, found",
    [
        (6, [SECOND_VOTE, OWN_VOTE_IS_ENOUGH], Requirement.MAJORITY, Requirement.ONE_VOTE),
        (6, [SECOND_VOTE, OWN_VOTE_IS_ENOUGH], Requirement.ONE_VOTE, Requirement.MAJORITY),
        (
            REPLICATION,
            [EARLY_TRUE, EARLY_COMMIT],
            Requirement.COMMIT_BEFORE_TRUE,
            Requirement.COMMIT_BY_MAJORITY,
        ),
    ],
)
def test_a_search_finds_the_other_bug_and_its_command_repeats_it(
    tmp_path, lab, bugs, ignored, found
):
    folder = with_bugs(tmp_path, lab, *bugs)
    screen = simulate(folder, "--runs", 50, "--ignore", ignored.title).stdout
    assert screen.startswith(f"FAIL  {found.text}")
    assert options_in(screen)[-2:] == ["--ignore", ignored.title]
    assert story(simulate(folder, *options_in(screen)).stdout) == story(screen)


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, bug, ignored, symptom",
    [
        (6, SECOND_VOTE, "votes once", Requirement.ONE_LEADER),
        (REPLICATION, EARLY_COMMIT, "commit needs a majority", Requirement.KEEP_COMMITTED),
    ],
)
def test_what_only_follows_from_the_ignored_bug_is_no_finding(tmp_path, lab, bug, ignored, symptom):
    done = simulate(with_bugs(tmp_path, lab, bug), "--runs", 30, "--ignore", ignored)
    assert done.returncode == 0, done.stdout
    assert done.stderr.startswith("Ignoring: ") and "never judged" not in done.stdout
    remark = " ".join(done.stdout.partition("These rules were ignored:")[2].split())
    assert ignored in remark and symptom.text in remark
    assert re.search(r"has disturbed [1-9]\d* of 30 runs", remark)
    assert "After that bug, few or none of the other rules could be checked" in remark
    assert done.stdout.endswith(f"--start 31 --ignore '{ignored}'\n")


@pytest.mark.slow
def test_a_test_of_a_seed_can_ignore_a_rule_too(tmp_path):
    folder = with_bugs(tmp_path, 6, SECOND_VOTE)
    _, seed, _, faults = options_in(simulate(folder, "--runs", 50).stdout)
    fails = pytest.raises(AssertionError, match="votes once")
    with fails, Cluster(folder, seed=seed, faults=faults) as cluster:
        cluster.run(seconds=5)
    with Cluster(folder, seed=seed, faults=faults, ignore="votes once") as cluster:
        cluster.run(seconds=5)
        assert cluster.leader is not None
