"""The model and the world of lab 5, against a ring in memory."""

import pytest

from labtools.author import Rule, Unobservable, Unsafe, Wrong
from labtools.grading.checks.lab05 import concurrency, rules, traffic, walks
from labtools.grading.checks.lab05.model import Chord, State
from labtools.grading.checks.lab05.steps import Answer, Ask, Join, Key, Seen
from labtools.grading.checks.lab05.topology import Topology
from labtools.grading.checks.lab05.walks import JOINS, KEYS, LEAVES
from tests.grading.memory_chord import Ring, changed, walk
from tests.support.marks import seeds

EXAMPLE = Topology(5, (24, 26, 2, 16, 31, 25))
KEY = Key(9, 0)


def test_the_example_of_the_task_has_its_fingers_and_its_route():
    assert (EXAMPLE.fingers(2), EXAMPLE.fingers(24)) == ([16, 24], [25, 26, 31, 2, 16])
    assert (EXAMPLE.next_hops(24, 3)[0], EXAMPLE.next_hops(2, 3)) == (2, [16])
    assert EXAMPLE.arc(2) == [0, 1, 2] and len(Topology(5, (24,)).arc(24)) == 32


@pytest.mark.parametrize("seed", seeds(10))
@pytest.mark.parametrize("read", ["get", "find"])
def test_a_right_ring_keeps_every_rule_and_each_is_tried(read, seed):
    plans = KEYS, JOINS, LEAVES, walks.FULL, walks.ALONE, walks.REFUSED_TEXT
    done = [walk(Ring, plan, seed, read) for plan in plans]
    assert not [failure.expected for each in done for failure in each.broken.values()]
    every = [rule for rule in vars(rules).values() if isinstance(rule, Rule)]
    assert not [rule for rule in every if not any(each.tried[rule] for each in done[:4])]


@pytest.mark.parametrize("plan", [walks.FULL, LEAVES])
def test_the_small_rings_have_a_node_at_each_end(plan):
    assert {0, 2**plan.m - 1} <= {*Ring(plan.m, plan.nodes).texts}


@pytest.mark.parametrize("seed", seeds(3))
@pytest.mark.parametrize(
    "plan, old, new, rule, is_harmful",
    [
        (KEYS, "dict.fromkeys(found)", "found", rules.ONCE, False),
        (walks.FULL, "return self.predecessor(node)", "return node", rules.PREDECESSOR, False),
        (KEYS, "before[-1] if before else", "before[0] if before else", rules.ROUTES, False),
        (KEYS, "[node], key.id", "[node], (key.id + 7) % 32", rules.SAVES, False),
        (KEYS, "del texts[key]", "pass", rules.REMOVES, True),
        (KEYS, "if key in texts:", "if False:", rules.REFUSES, True),
        (
            KEYS,
            "if key in texts:",
            "if key in texts and not texts.update({key: text}):",
            rules.REFUSES,
            True,
        ),
        (KEYS, "if key in texts:", "if key.id in [it.id for it in texts]:", rules.SHARES, False),
        (
            KEYS,
            "texts = self.texts[node]",
            "texts, key = self.texts[node], key.id",
            rules.SHARES,
            True,
        ),
        (
            KEYS,
            "elif key not in texts:",
            'elif key not in texts and command == "remove":',
            rules.MISSES,
            True,
        ),
        (
            KEYS,
            "return True, node,",
            'return True, node + (command == "find"),',
            rules.FINDS,
            False,
        ),
        (
            KEYS,
            "return True, node,",
            'return True, node + (command == "remove"),',
            rules.REMOVES,
            False,
        ),
        (
            KEYS,
            "[node], key.id",
            '[node], node if command == "find" else key.id',
            rules.FINDS,
            True,
        ),
        (JOINS, "old.pop(key)", "old[key]", rules.STAYS_GONE, True),
        (JOINS, "old.pop(key)", "old.pop(key)[:1]", rules.FETCHES, True),
        (JOINS, "key.id, new, heir)", "key.id, new - 1, heir)", rules.FETCHES, True),
        (JOINS, "key.id, new, heir)", "key.id, new, heir - 1)", rules.JOIN_KEEPS, True),
        (LEAVES, "if self.texts:", "if self.texts and node:", rules.HANDS_OVER, True),
        (LEAVES, "].update(texts)", "] = texts", rules.LEAVE_KEEPS, True),
    ],
)
def test_a_bug_breaks_its_rule_and_no_other(plan, old, new, rule, is_harmful, seed):
    broken = walk(changed(old, new), plan, seed).broken
    if is_harmful:
        broken.pop(rules.ONE_DICTIONARY, None)  # The first harm excuses its check.
    assert [*broken] == [rule] and isinstance(broken[rule], Unsafe) == is_harmful
    assert len(broken[rule].steps) <= 9


@pytest.mark.parametrize("plan", [JOINS, LEAVES])
@pytest.mark.parametrize("old, new", [("del texts[key]", "pass"), ("True, node,", "True, 99,")])
def test_a_fault_of_the_dictionary_is_not_blamed_on_a_join_or_a_leave(plan, old, new):
    done = walk(changed(old, new), plan)
    assert not done.broken and done.tried[rules.FETCHES] + done.tried[rules.HANDS_OVER]


def test_two_wrong_answers_that_read_alike_are_two_faults():
    ring = changed("texts = self.texts[node]", "return True, node, text")
    broken = walk(ring, KEYS, read="find").broken
    assert not broken[rules.MISSES].fault and not broken[rules.REFUSES].fault


@pytest.mark.parametrize(
    "old, new, rule",
    [
        ("return True, node,", "return True, 99,", rules.ROUTES),
        ("if key in texts:", "if True:", rules.SHARES),
        ("if key in texts:", "if True:", rules.MISSES),
    ],
)
def test_a_rule_has_not_held_if_another_bug_keeps_it_from_being_broken(old, new, rule):
    assert not walk(changed(old, new), KEYS).has_tried(rule)


@pytest.mark.parametrize("plan, harm", [(KEYS, ""), (walks.EXAMPLE, rules.EXAMPLE_FAILS)])
def test_a_refused_save_is_a_harm_only_in_the_example_of_the_task(plan, harm):
    assert walk(changed("if key in texts:", "if True:"), plan).broken[rules.SAVES].harm == harm


def answer(command, success, time=0, text="one", took=0.1, **more):
    step, times = Ask(command, KEY, 16), {"called": time, "returned": time + took}
    return Answer(step, "key", success, text, frozenset([16]), (16,), **times, **more)


def after(*seen):
    state = State(EXAMPLE)
    for each in seen:
        step, each = (each.step, Seen([each])) if isinstance(each, Answer) else each
        state = Chord().after(state, step, each)
    return state


@pytest.mark.parametrize(
    "more, harm", [({}, rules.LOST), ({"is_proof": False}, ""), ({"is_doubtful": True}, "")]
)
def test_a_missing_key_is_a_harm_only_if_the_answer_proves_it(more, harm):
    with pytest.raises(Wrong) as raised:
        after(answer("save", True), answer("find", False, **more))
    assert (raised.value.harm, raised.value.certain) == (harm, bool(harm))


def test_a_key_that_is_missing_after_a_join_is_a_harm_once_that_comes_again():
    gone = Answer(Ask("find", KEY, 10), "key", False, is_proof=False)
    with pytest.raises(Wrong) as raised:
        after(answer("save", True), answer("find", True), (Join(0), Seen(ids=[10])), gone)
    assert (raised.value.harm, raised.value.certain) == (rules.LOST, False)


def test_a_run_that_has_not_waited_for_the_polls_accuses_no_program():
    with pytest.raises(Unobservable):
        after(
            answer("save", True),
            (Ask("find", KEY, 16), Seen([answer("find", False)], skipped_the_proof=True)),
        )


def test_a_replay_cannot_leave_out_a_join():
    with pytest.raises(Unobservable):
        after((Join(1), Seen(ids=[19])))


@pytest.mark.parametrize("came, is_lost", [({}, False), ({KEY: "one"}, False), ({KEY: ""}, True)])
def test_without_get_a_text_is_lost_only_if_the_handoff_shows_it(came, is_lost):
    there = Answer(Ask("find", KEY, 10), "key", True, ids=frozenset([10]))
    seen = answer("save", True), answer("find", True), (Join(0), Seen(ids=[10], texts=came)), there
    try:
        after(*seen)
    except Wrong as wrong:
        assert is_lost and wrong.harm == rules.LOST
    else:
        assert not is_lost


@pytest.mark.parametrize(
    "handoff, texts",
    [
        ("a one b two", {"a": "one", "b": "two"}),
        ("a b one two", {"a": "one", "b": "two"}),
        ("a two b one", {"a": "two", "b": "one"}),
        ("a refused b two", {"a": "refused", "b": "two"}),
        ("2 127.0.0.1:13001 a  b ", {"a": "", "b": ""}),
        ("a x\ufffd\x03\x00 b x\ufffd\x04\x01", {}),
        ("some blob", {}),
        ("", {}),
    ],
)
def test_texts_are_read_in_a_handoff_or_else_not_judged(handoff, texts):
    sent = {"a": ["one", "refused"], "b": ["two"]}
    assert traffic.carried_texts(handoff, handoff, {"a": "a", "b": "b"}, sent) == texts


@pytest.mark.parametrize(
    "answers, is_possible",
    [
        ([answer("save", True, took=2), answer("find", False, 1), answer("find", True, 1.5)], True),
        ([answer("save", None), answer("find", False, 1), answer("find", True, 2)], True),
        ([answer("save", True), answer("find", False, 1, is_doubtful=True)], True),
        ([answer("save", True), answer("save", True, 0.05, "two")], False),
        ([answer("save", True), answer("get", True, 1, "two")], False),
        ([answer("save", True), answer("remove", True, 1), answer("find", True, 2)], False),
    ],
)
def test_concurrent_answers_must_be_those_of_one_dictionary(answers, is_possible):
    assert (not list(concurrency.contradictions(answers))) == is_possible
