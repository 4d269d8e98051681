"""The model and the scenarios of lab 5, against a ring in memory."""

from types import SimpleNamespace

import pytest

from labtools.author import Failed, Unsafe
from labtools.checks.lab05 import concurrency, fingers, handoffs, keys, model, traffic
from labtools.checks.lab05.steps import Answer, Ask, Key, Table
from labtools.checks.lab05.topology import Topology
from tests.checks.memory_chord import Ring, changed, failures

ROUTES = fingers.lookup_takes_the_farthest_finger
SAVES = keys.save_goes_to_the_owner
FINDS = keys.find_is_the_same_everywhere
REMOVES = keys.removed_key_is_gone
MISSES = keys.missing_key_is_not_found
SHARES = keys.keys_of_one_id_do_not_collide
REFUSES = keys.second_save_of_a_key_fails
FETCHES = handoffs.keys_move_to_a_node_that_joins
STAYS_GONE = handoffs.moved_key_leaves_no_copy
HANDS_OVER = handoffs.keys_move_from_a_node_that_leaves
ONCE = fingers.fingers_are_listed_once

OF_KEYS = [
    ROUTES,
    SAVES,
    FINDS,
    REMOVES,
    MISSES,
    SHARES,
    REFUSES,
    FETCHES,
    STAYS_GONE,
    HANDS_OVER,
    handoffs.neighbours_are_told_of_a_leave,
]
OF_TABLES = [
    ONCE,
    fingers.finger_tables_are_right,
    handoffs.finger_tables_follow_a_leave,
]
OF_SEVERAL_RULES = [
    keys.concurrent_clients_see_one_dictionary,
    keys.larger_ring_works,
    keys.every_id_has_a_node,
    keys.ring_of_one_works,
]
EXAMPLE = Topology(5, (24, 26, 2, 16, 31, 25))
KEY = Key(9, 0)


def test_the_example_of_the_task_has_its_fingers_and_its_route():
    assert (EXAMPLE.fingers(2), EXAMPLE.fingers(24)) == ([16, 24], [25, 26, 31, 2, 16])
    assert (EXAMPLE.next_hops(24, 3)[0], EXAMPLE.next_hops(2, 3)) == (2, [16])
    assert EXAMPLE.arc(2) == [0, 1, 2] and len(Topology(5, (24,)).arc(24)) == 32


@pytest.mark.parametrize(
    "ids, words",
    [
        ([25, 26, 31, 2, 16], "its finger table is right: [25, 26, 31, 2, 16]"),
        ([], "the right finger table, nearest first, is [25, 26, 31, 2, 16]"),
        ([2, 16, 25, 26, 31], "Its own fingers are [2, 16, 25, 26, 31], as Registry.py has sent"),
    ],
)
def test_a_wrong_hop_tells_the_right_table_from_that_of_the_node(ids, words):
    table = Table(24, ids, words=str(ids), sender="Registry.py")
    answer = SimpleNamespace(step=SimpleNamespace(key=Key(3, 0)), hops=[(24, 25)])
    with pytest.raises(Failed) as raised:
        model.judge_hops(EXAMPLE, answer, {24: table}.get, certain=True)
    assert words in raised.value.seen


@pytest.mark.parametrize("read", ["get", "find"])
def test_a_right_ring_passes_every_scenario(read):
    assert not failures(Ring, OF_KEYS + OF_TABLES + OF_SEVERAL_RULES, read)


@pytest.mark.parametrize("m", [2, 3])
def test_the_small_rings_have_a_node_at_each_end(m):
    assert {0, 2**m - 1} <= {*Ring(m, 4).texts}


@pytest.mark.parametrize("read", ["get", "find"])
@pytest.mark.parametrize(
    "old, new, check, is_harmful",
    [
        ("dict.fromkeys(found)", "found", ONCE, False),
        ("before[-1] if before else", "before[0] if before else", ROUTES, False),
        ("True, node,", "True, 99,", SAVES, False),
        ("del texts[key]", "pass", REMOVES, True),
        ("if key in texts:", "if False:", REFUSES, True),
        ("if key in texts:", "if key in texts and not texts.update({key: text}):", REFUSES, True),
        ("if key in texts:", "if key.id in [it.id for it in texts]:", SHARES, False),
        (
            "texts = self.texts[node]",
            "texts, key = self.texts[node], key._replace(number=0)",
            SHARES,
            True,
        ),
        ("elif key not in texts:", 'elif key not in texts and command == "remove":', MISSES, True),
        ("return True, node,", 'return True, node + (command == "find"),', FINDS, False),
        ("return True, node,", 'return True, node + (command == "remove"),', REMOVES, False),
        ("k = key.id", 'k = node if command == "find" else key.id', FINDS, True),
        ("old.pop(key)", "old[key]", STAYS_GONE, True),
        ("old.pop(key)", "old.pop(key)[:1]", FETCHES, True),
        ("key.id, new, successor)", "key.id, new - 1, successor)", FETCHES, True),
        ("key.id, new, successor)", "key.id, new, successor - 1)", FETCHES, True),
        ("if self.texts:", "if self.texts and node:", HANDS_OVER, True),
        ("].update(texts)", "] = texts", HANDS_OVER, True),
    ],
)
def test_a_bug_costs_its_check_and_no_other(old, new, check, is_harmful, read):
    failed = failures(changed(old, new), OF_KEYS + OF_TABLES, read)
    own = failed.pop(check)
    assert isinstance(own, Unsafe) == is_harmful
    assert own.certain and not own.notes.set_up_by
    assert len(own.steps) <= 9
    for other, failure in failed.items():
        assert check.__name__ in failure.notes.set_up_by, (other.__name__, failure.steps)


@pytest.mark.parametrize(
    "old, new, dropped",
    [
        ("del texts[key]", "raise NotImplementedError", REMOVES),
        ("if key in texts:", "if False:", REFUSES),
        (
            "not in texts:\n            return False",
            'not in texts:\n            return command == "remove"',
            MISSES,
        ),
        ("True, node,", "True, 99,", SAVES),
    ],
)
def test_a_ring_may_lack_what_its_task_lacks(old, new, dropped):
    kept = [check for check in OF_KEYS + OF_TABLES + OF_SEVERAL_RULES if check is not dropped]
    assert not failures(changed(old, new), kept, dropped=[dropped.__name__])


@pytest.mark.parametrize(
    "old, new, check, marked",
    [
        ("del texts[key]", "pass", REMOVES, "remove"),
        ("if key in texts:", "if key in texts and not texts.update({key: text}):", REFUSES, "save"),
        ("k = key.id", 'k = node if command == "find" else key.id', FINDS, "find"),
        ("old.pop(key)", "old[key]", STAYS_GONE, "start a further node"),
        ("old.pop(key)", "old.pop(key)[:1]", FETCHES, "start a further node"),
        ("].update(texts)", "] = texts", HANDS_OVER, "press Ctrl-C"),
    ],
)
def test_the_step_that_went_wrong_is_marked_and_not_the_one_that_shows_it(old, new, check, marked):
    failed = failures(changed(old, new), [check])[check]
    notes = failed.notes
    number = notes.wrong_step or len(failed.steps)
    assert failed.steps[number - 1].startswith(marked)
    assert notes.has_a_reply


def test_a_wrong_predecessor_is_found_even_if_no_node_uses_it():
    ring = changed("return self.predecessor(node)", "return node")
    assert failures(ring, [keys.larger_ring_works])


def test_a_lookup_that_fails_for_far_keys_costs_save_find_and_remove():
    ring = changed("return route", "return route * 2 if len(route) > 2 else route")
    failed = failures(ring, [SAVES, FINDS, REMOVES])
    assert [failure.notes.set_up_by for failure in failed.values()] == [None] * 3


def test_a_ring_that_saves_nothing_earns_nothing_for_keys_and_fails_the_example():
    failed = failures(changed("if key in texts:", "if True:"), OF_KEYS + OF_SEVERAL_RULES)
    charged = [check for check, failure in failed.items() if not failure.notes.set_up_by]
    assert charged == OF_KEYS + OF_SEVERAL_RULES
    assert [failure.harm for failure in failed.values() if failure.harm] == [model.EXAMPLE_FAILS]


def answer(command, success, time=0, text="one", took=0.1, **more):
    step = Ask(command, KEY, 16)
    times = {"called": time, "returned": time + took}
    return Answer(step, "key", success, text, frozenset([16]), (16,), **times, **more)


@pytest.mark.parametrize(
    "more, harm", [({}, model.LOST), ({"is_proof": False}, ""), ({"is_doubtful": True}, "")]
)
def test_a_missing_key_is_a_harm_only_if_the_answer_proves_it(more, harm):
    with pytest.raises(Failed) as raised:
        model.judge_verdict(model.Entry("one"), answer("find", False, **more))
    assert raised.value.harm == harm


def test_without_get_a_text_is_lost_only_if_the_handoff_shows_it():
    for carried in None, "one":
        model.judge_text(model.Entry("one", carried=carried), answer("find", True))
    with pytest.raises(Unsafe):
        model.judge_text(model.Entry("one", carried=""), answer("find", True))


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
