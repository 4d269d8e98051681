"""Lab 6c's tables: which answer is blamed, which steps are shown, and when a row is repeated."""

import re
from functools import cache
from types import SimpleNamespace as Fake

import pytest

from labtools.author import FOREVER, Spoiled, Unsafe
from labtools.checks.lab06c.driver.store import Store
from labtools.records.operations import Operation
from labtools.rules.specs import lab6c as spec


class Message(Fake):
    def HasField(self, name):
        return getattr(self, name) is not None


class Step(Operation):
    def __str__(self):
        return f"{self.name}(key={self.request.key!r}) at {self.called}"


@pytest.fixture(autouse=True)
def requests_in_short(monkeypatch):
    monkeypatch.setattr(spec, "show", lambda request: repr(request.value))


def swap(time, expected, value, swapped, client=0, key="k", tries=1):
    request = Message(key=key, expected=expected, value=value, client_id=client, sequence=1)
    if swapped is None:
        return Step("CompareAndSet", request, None, time, FOREVER)
    return Step("CompareAndSet", request, Message(swapped=swapped), time, time + 0.5, tries=tries)


def read(time, value):
    reply = Message(success=value is not None, value=value)
    return Step("GetVal", Message(key="k"), reply, time, time + 0.5)


def store_with(*steps):
    store = Store.__new__(Store)
    store.cluster = Fake(operations=[step for step in steps if isinstance(step, Step)])
    store.scene = Fake(tried=list(map(str, steps)), is_in_doubt=False, is_attached=False)
    store.scene.steps = Fake(end_last=lambda: None)
    store.scene.known = cache(lambda kind: kind())
    return store


@pytest.mark.parametrize(
    "operations, right",
    [
        ([read(1, "")], "success=False"),
        ([swap(1, None, "", True), read(2, None)], "value=''"),
        (
            [swap(1, None, "a", True), swap(2, "a", "b", None), read(3, "")],
            "value='a' or value='b'",
        ),
        ([swap(1, "", "a", True)], "swapped=False"),
        ([swap(1, None, "a", True, 7), swap(2, None, "a", False, 7)], "swapped=True"),
        ([swap(1, None, "a", True), swap(2, None, "a", True)], "swapped=False"),
    ],
)
def test_the_first_wrong_answer_is_named_with_the_right_one(operations, right):
    assert spec.first_wrong(operations[:-1]) is None
    wrong, answer = spec.first_wrong([*operations, read(9, "also wrong")])
    assert wrong is operations[-1] and re.split("[:,]", answer)[0] == right


@pytest.mark.parametrize(
    "later, writes",
    [
        ([swap(2, "x", "b", False), read(3, "b")], "CompareAndSet('a')"),
        ([swap(2, "a", "b", None), read(3, "")], "CompareAndSet('a') or CompareAndSet('b')"),
        ([swap(2, "a", "b", True), swap(3, None, "a", False, 7)], "the start"),
    ],
    ids=["a refused write", "an open write", "a retry"],
)
def test_the_write_behind_the_right_answer_is_named(later, writes):
    assert spec.first_wrong([swap(1, None, "a", True, 7), *later])[1].endswith(f"left by {writes}")


def test_a_failure_shows_the_faults_and_its_own_key_up_to_the_wrong_answer():
    own = swap(1, None, "a", True), "kill server 0", read(3, None)
    store = store_with(swap(0, None, "a", True, key="other"), *own, read(4, "a"))
    store.judge("other", "a rule", "a harm")
    with pytest.raises(Unsafe) as raised:
        store.judge("k", "a rule", "a harm")
    assert raised.value.steps == list(map(str, own))


def test_a_wrong_answer_after_an_unplanned_retry_blames_no_server():
    with pytest.raises(Spoiled):
        store_with(swap(1, None, "a", False, tries=2)).judge("k", "a rule", "a harm")


def test_only_a_disturbed_row_is_repeated():
    taken = []

    def steps(store, row):
        taken.append(row)
        store.scene.is_in_doubt |= taken == ["a"]
        if taken == [*"aab"]:
            raise Spoiled("calm", "an election")

    store = store_with()
    store.each([["a"], ["b"], ["c"]], steps)
    assert taken == [*"aabbc"] and not store.scene.is_in_doubt
