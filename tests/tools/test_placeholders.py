"""A placeholder in an AppendEntries is told from the entries, or else the logs are not judged."""

import pytest

from labtools.records.batch import CLIENT
from labtools.rules.violations import Requirement
from tests.tools.judged import Cluster

SIGNED = [
    (f"uint64 {field}", f"int64 {field}")
    for field in ("prev_log_index", "last_log_index", "leader_commit", "term = 1;\n  string key")
]
TEXTS = "repeated Entry entries", "repeated string entries"
X = {"term": 1, "key": "x", "value": "1"}
FORMS = [{}, {"key": "dummy"}, {"term": -1}, {"term": -1, "key": "none", "value": "0"}]


def led(*edits, term=1, empty=(0, 0)):
    """Return a cluster in which server 0 leads, and a client has asked it for x=1."""
    cluster = Cluster(3, *SIGNED, *edits)
    cluster.elect(0, [1], term, end=empty)
    cluster.set_x = cluster.begin("SetVal", CLIENT, 0, key="x", value="1")
    return cluster


def replicate(cluster, log, previous, last, term=1):
    """Commit and read x, and let a follower stand. `last` is the program's index for x."""
    first = cluster.append(0, 1, term, after=(previous, 0), entries=log, commit=min(previous, 0))
    cluster.answer(cluster.set_x, success=True)
    cluster.append(0, 1, term, after=(previous, 0), entries=log, commit=last)
    cluster.answer(cluster.begin("GetVal", CLIENT, 1, key="x"), success=True, value="1")
    cluster.elect(1, [0], term + 1, end=(last, term))
    return first


def broken(cluster):
    return [violation.requirement for violation in cluster.violations]


def is_judged(cluster):
    return not any("placeholder" in note for note in cluster.judge.notes(cluster.now))


@pytest.mark.parametrize("empty", [0, -1])
@pytest.mark.parametrize("placeholder", FORMS, ids=str)
def test_a_placeholder_in_the_place_of_the_first_entry_breaks_only_r3(placeholder, empty):
    cluster = led(empty=(empty, 0))
    request = replicate(cluster, [placeholder, X], previous=empty, last=empty + 1)
    assert broken(cluster) == [Requirement.SEND_ENTRIES]
    assert cluster.found()[2:] == ("server 0", request)
    term = placeholder.get("term", 0)
    assert f"term {term} as entry {empty + 1}" in cluster.violations[0].seen


def test_a_placeholder_in_json_is_read_too():
    cluster = led(TEXTS)
    replicate(cluster, ['{"term": 0}', '{"term": 1, "key": "x", "value": "1"}'], 0, last=1)
    assert broken(cluster) == [Requirement.SEND_ENTRIES]


def test_a_blank_entry_is_wrong_only_when_an_entry_follows_it():
    cluster = led()
    cluster.append(0, 1, 1, entries=[{}])
    assert not cluster.violations
    cluster.append(0, 1, 1, entries=[{}, X])
    assert broken(cluster) == [Requirement.SEND_ENTRIES]


@pytest.mark.parametrize("first_commit", [0, -1])
@pytest.mark.parametrize("placeholder", FORMS, ids=str)
def test_a_placeholder_at_index_0_is_left_out_and_the_log_is_judged(placeholder, first_commit):
    cluster = led()
    cluster.send(0, 2, 1, after=(-1, 0), entries=[placeholder, X], commit=first_commit)
    replicate(cluster, [placeholder, X], previous=-1, last=1)
    assert not cluster.violations
    cluster.ask_for_vote(0, 2, term=3)
    assert "has had entry 1 of term 1" in cluster.violations[0].seen


def test_a_placeholder_that_comes_alone_shows_how_commits_count():
    cluster = led()
    cluster.append(0, 1, 1, after=(-1, 0), entries=[{}], commit=-1)
    cluster.append(0, 1, 1, entries=[X], commit=-1)
    cluster.send(0, 1, 1, after=(1, 1), entries=[{"term": 1}], commit=1)
    assert not cluster.violations


@pytest.mark.parametrize(("previous", "is_wrong"), [(-1, False), (0, True)])
def test_a_placeholder_may_first_come_in_a_repair(previous, is_wrong):
    cluster = led()
    cluster.append(0, 2, 1, entries=[X])
    replicate(cluster, [{}, X], previous, last=1)
    assert broken(cluster) == [Requirement.SEND_ENTRIES] * is_wrong


def test_the_session_of_a_write_is_not_given_to_the_entry_after_it():
    cluster = led()
    session = {"key": "y", "client_id": 7, "sequence": 1}
    write = cluster.begin("SetVal", CLIENT, 0, **session)
    log = [{}, {"term": 1, **session}, X]
    cluster.send(0, 2, 1, after=(-1, 0), entries=log, is_lost=True)
    cluster.append(0, 1, 1, entries=log[1:2])
    cluster.answer(write, success=True)
    assert not cluster.violations


@pytest.mark.parametrize("last", [1, 2])
def test_a_placeholder_that_counts_as_entry_1_is_not_accused(last):
    cluster = led(empty=(1, 0))
    replicate(cluster, [{}, X], previous=0, last=last)
    assert not cluster.violations and not is_judged(cluster)


@pytest.mark.parametrize("log", [[{}], []], ids=["with an empty entry", "without"])
def test_a_leader_of_term_0_is_not_accused(log):
    cluster = led(term=0)
    replicate(cluster, [*log, {**X, "term": 0}], previous=0, last=1, term=0)
    assert not cluster.violations


def test_a_placeholder_of_the_first_leader_s_term_shows_no_loss():
    cluster = led(empty=(0, 1))
    cluster.append(0, 1, 1, after=(0, 1), entries=[{"term": 1}, X])
    cluster.elect(1, [0], term=2, end=(1, 1))
    assert not cluster.violations


@pytest.mark.parametrize(
    ("placeholder", "empty"), [("", 0), ("0 none", 0), ("-1", 0), ("none", 0), ("0 1", 1)]
)
def test_a_placeholder_whose_term_has_no_name_shows_no_loss(placeholder, empty):
    cluster = led(TEXTS, empty=(empty, 0))
    replicate(cluster, [placeholder, "1 x 1"], previous=0, last=empty + 1)
    assert not cluster.violations and not is_judged(cluster)


@pytest.mark.parametrize(("text", "empty"), [("1 noop", 0), ("1 0 noop", -1)])
def test_an_empty_entry_whose_term_has_no_name_is_still_judged(text, empty):
    cluster = led(TEXTS, empty=(empty, 0))
    replicate(cluster, [text, "1 x 1"], previous=empty, last=empty + 2)
    assert not cluster.violations and is_judged(cluster)


def test_a_client_s_write_without_a_term_is_no_placeholder():
    cluster = led()
    cluster.append(0, 1, 1, entries=[{"key": "x", "value": "1"}, {"term": 1}])
    assert not cluster.violations and is_judged(cluster)


def test_confirmed_reads_are_still_held_to_the_writes():
    cluster = led(empty=(1, 0))
    replicate(cluster, [{}, X], previous=0, last=2)
    cluster.answer(cluster.begin("GetVal", CLIENT, 1, key="x"), confirmed=True)
    assert broken(cluster) == [Requirement.LINEARIZABLE]
