"""Which rules of the simulation count as seen by the checks."""

from dataclasses import replace

import pytest

from labtools.catalog import REPLICATION
from labtools.checks.lab06.elections import three_of_five_are_enough
from labtools.checks.lab06b.driver.store import BY_INDEX
from labtools.datatypes import results, seen_rules
from labtools.datatypes.failures import Failure, Kind
from labtools.datatypes.jobs import Outcome
from labtools.datatypes.results import LabResult
from labtools.datatypes.simulations import SIMULATED_LABS
from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.engine.scoring import Tally, without_unsafe_parts
from labtools.grading.loader import known
from labtools.grading.runner.machine import Machine
from labtools.records.trace import Event
from labtools.rules.violations import Requirement
from labtools.simulation.judging import ignoring
from tests.simulation.bugs import with_bugs

VOTES = "one_vote_in_a_term"
ELECTS = "one_leader_is_elected"
ALL_ELECTIONS = "elections_keep_their_rules"


def result(check, status, case="", others=(), points=5, part="", visibility="visible", **failure):
    test = results.Test(6, check, points, check, "", part, visibility)
    outcome = Outcome(status, failure=Failure(**failure), others=list(others), case=case)
    [judged] = Tally({}, [test]).add(test, outcome)
    return judged


def lab_with(*rows):
    return LabResult(6, "", results=list(rows))


def crash(error, program, function):
    stacks = [f"Stack trace of {program}, in step 2:", "    server.py:9 in outer  inner()"]
    stacks.append(f"  > server.py:47 in {function}  leader = nodes[leader_id]")
    return result("all_know_the_leader", "failed", kind=Kind.CRASH, error=error, stacks=stacks)


@pytest.mark.parametrize("table", [seen_rules.IF_UNSAFE, seen_rules.IF_FAILED])
def test_each_test_case_exists_and_each_name_is_of_one_rule(table):
    cases = {three_of_five_are_enough.__name__}  # a row of a table in lab 6b
    for lab in SIMULATED_LABS:
        for name, check in known.get(lab).checks.items():
            numbers = range(len(check.scenarios) + 1)
            cases |= {name, *(check.steps(number).__name__ for number in numbers)}
    assert table.keys() <= cases
    for names in table.values():
        assert all(len(ignoring._rules_named(name)) == 1 for name in names)


@pytest.mark.parametrize(
    "row, ignored",
    [
        (result(VOTES, "unsafe"), ["votes once"]),
        (result(VOTES, "unsafe", "one_vote_after_stepping_down"), ["votes once"]),
        (result(VOTES, "unsafe", points=0), ["votes once"]),
        (result(VOTES, "unsafe", set_up_by=[ELECTS]), []),
        (result(VOTES, "failed"), []),
        (result(VOTES, "unjudged"), []),
        (result(ELECTS, "failed"), ["elects a leader"]),
        (result(ELECTS, "failed", set_up_by=[VOTES]), []),
        (result(ELECTS, "failed", kind=Kind.GAP), []),
        (result(ELECTS, "unsteady"), []),
        (result("majority_is_enough", "failed", "the_only_server_is_a_majority"), []),
        (result(ALL_ELECTIONS, "failed", "votes_reset_the_timer"), []),
        (
            result(ALL_ELECTIONS, "unsafe", others=[Outcome("failed", case="leader_stays")]),
            ["votes once", "heartbeats go on"],
        ),
        (replace(result(VOTES, "passed"), remarks=[BY_INDEX]), ["last term first"]),
        (crash("KeyError: -1", "client 2", "ask"), []),
        (crash('x"$(ls)": -1', "server 1", "ask"), []),
    ],
)
def test_only_what_a_check_has_itself_seen_is_ignored(row, ignored):
    assert seen_rules.to_ignore(lab_with(row)) == ignored


@pytest.mark.parametrize(
    "error, function, in_the_simulation",
    [
        ("KeyError: -1", "ask", "KeyError in ask"),
        ("queue.Empty", "<lambda>", "Empty in <lambda>"),
        ("grpc._channel._InactiveRpcError: ...", "run", "RpcError in run"),
    ],
)
def test_an_exception_counts_only_in_its_own_function(error, function, in_the_simulation):
    lab = lab_with(crash(error, "server 1", function))
    assert seen_rules.is_seen(lab, f"No exception escapes: {in_the_simulation}")
    assert not seen_rules.is_seen(lab, "No exception escapes: KeyError in ask_again")


@pytest.mark.parametrize("version", [8, results.VERSION])
def test_a_check_that_only_pays_with_its_part_has_seen_nothing(version):
    violation = result(VOTES, "unsafe", part="elections")
    violation.trace = [Event(0, "fact", "server 1", "a second vote")]
    other = result("old_terms_are_refused", "passed", part="elections")
    rows = without_unsafe_parts([violation, other])
    assert [row.status for row in rows] == ["unsafe", "unsafe"]
    assert seen_rules.to_ignore(replace(lab_with(*rows), version=version)) == ["votes once"]


def test_a_hidden_check_is_not_given_away_but_has_seen_its_rule():
    lab = lab_with(result(VOTES, "unsafe", visibility="hidden"))
    assert seen_rules.to_ignore(lab) == []
    assert seen_rules.is_seen(lab, Requirement.ONE_VOTE.text)
    assert not seen_rules.is_seen(lab, Requirement.MAJORITY.text)


@pytest.mark.slow
def test_lab_6b_s_check_of_all_election_rules_tells_which_one_is_broken(tmp_path):
    folder = with_bugs(tmp_path, REPLICATION, "counts a vote of an earlier election")
    rubric = [results.Test(REPLICATION, ALL_ELECTIONS, 4, "", "")]
    options = Options([REPLICATION], rubric, mapped={REPLICATION: "."}, hurried=True)
    with Machine() as machine:
        [lab] = Grader(machine, options).grade(folder)
    assert seen_rules.is_seen(lab, Requirement.MAJORITY.text)
    assert not seen_rules.is_seen(lab, Requirement.ONE_VOTE.text)
