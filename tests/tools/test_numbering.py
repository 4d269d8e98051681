"""A wrong previous index is reported in the place of a harm that has not happened."""

import pytest

from labtools.records.batch import CLIENT
from labtools.rules.violations import Requirement
from tests.tools.judged import Cluster


def led():
    """Return a cluster in which server 0 has committed x=1 with server 1."""
    cluster = Cluster()
    cluster.elect(0, [1], term=1)
    cluster.write(0, "x", "1")
    return cluster


def write(cluster, key, after, commit):
    call = cluster.begin("SetVal", CLIENT, 0, key=key, value="1")
    entry = {"term": 1, "key": key, "value": "1"}
    cluster.append(0, 1, 1, after=after, entries=[entry], commit=commit)
    cluster.answer(call, success=True)


def broken(cluster):
    return [violation.requirement for violation in cluster.violations]


@pytest.mark.parametrize("previous_term", [0, 1])
def test_two_writes_after_one_previous_index_break_only_r3(previous_term):
    cluster = led()
    cluster.append(0, 2, 1, entries=[{"term": 1, "key": "x", "value": "1"}], commit=1)
    write(cluster, "y", after=(0, previous_term), commit=1)
    assert broken(cluster) == [Requirement.PREVIOUS_INDEX]
    assert "entry 1 of term 1 (x=1) and entry 1 of term 1 (y=1)" in cluster.violations[0].seen
    assert "is lost" not in " ".join(cluster.judge.notes(cluster.now))


def test_a_wrong_index_alone_is_not_reported():
    cluster = led()
    write(cluster, "y", after=(0, 1), commit=0)
    assert not cluster.violations


def test_a_new_leader_s_entry_inside_its_own_log_breaks_only_r3():
    cluster = led()
    cluster.elect(1, [0], term=2, end=(1, 1))
    cluster.append(1, 0, 2, after=(0, 1), entries=[{"term": 2}], commit=1)
    assert broken(cluster) == [Requirement.PREVIOUS_INDEX]


@pytest.mark.parametrize(
    ("indexes", "requirement"),
    [([0], Requirement.PREVIOUS_INDEX), ([0, 1], Requirement.KEEP_COMMITTED)],
)
def test_a_heartbeat_that_falls_short_counts_until_a_right_one_follows(indexes, requirement):
    cluster = led()
    for index in indexes:
        cluster.append(0, 1, 1, after=(index, 1))
    cluster.ask_for_vote(1, 0, term=2, end=(0, 1))
    assert broken(cluster) == [requirement]


def test_an_index_that_is_skipped_after_the_first_entry_breaks_only_r3():
    cluster = led()
    write(cluster, "y", after=(2, 1), commit=1)
    cluster.ask_for_vote(1, 0, term=2, end=(2, 1))
    assert broken(cluster) == [Requirement.PREVIOUS_INDEX]


def test_a_leader_that_has_numbered_correctly_really_replaces_an_entry():
    cluster = led()
    write(cluster, "y", after=(1, 1), commit=1)
    cluster.append(0, 1, 1, after=(2, 1), commit=2)
    write(cluster, "z", after=(1, 1), commit=2)
    assert broken(cluster) == [Requirement.KEEP_COMMITTED]


@pytest.mark.parametrize("last_term", [0, 1])
def test_a_candidate_that_names_the_term_of_its_lost_entry_may_only_count_wrongly(last_term):
    cluster = led()
    cluster.ask_for_vote(1, 0, term=2, end=(0, last_term))
    assert ("1 too low" in cluster.violations[0].seen) == bool(last_term)


def test_a_program_that_counts_correctly_without_faults_really_replaces_its_first_entry():
    cluster = led()
    cluster.judge.numbering.expect("")
    cluster.append(0, 1, 1, after=(1, 1), commit=1)
    write(cluster, "y", after=(0, 0), commit=1)
    assert broken(cluster) == [Requirement.KEEP_COMMITTED]
