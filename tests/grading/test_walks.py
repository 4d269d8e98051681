"""Walks, with a lab that is a counter in memory."""

import random
from dataclasses import dataclass
from unittest import mock

import pytest

from labtools.author import Case, Failed, Rule, Unobservable, Unsafe, Walk, Wrong
from labtools.grading.harness.delays import Delays
from tests.grading.memory_raft import empty_scene

ADDS = Rule("Add returns the new total.", vital=True)
REFUSES = Rule("A negative amount changes nothing.")
LARGE = Rule("Totals above 500 are right too.")


class Model:
    def cases(self, total, amount):
        if amount < 0:
            return [Case(REFUSES)]
        return [Case(ADDS), Case(LARGE)] if total > 500 else [Case(ADDS, f"{amount == 0}")]

    def after(self, total, amount, seen):
        if seen is None:
            raise Wrong(self.cases(total, amount)[-1], "an answer", "none", certain=False)
        total += max(amount, 0)
        if seen != total:
            harm = "a lost update" if seen < total else ""
            raise Wrong(self.cases(total, amount)[-1], str(total), str(seen), harm=harm)
        return total


@dataclass
class Counter:
    """A driver with its program; `add` returns the next total."""

    add: object = lambda total, amount: total + max(amount, 0)
    total: int = 0
    starts: int = 0

    def start(self, state):
        self.total = state
        self.starts += 1

    def take(self, amount):
        answer = self.add(self.total, amount)
        if answer is not None:
            self.total = answer
        return answer


class Broken(Counter):
    def start(self, state):
        raise Failed("it listens", "it has ended")


@dataclass
class World:
    state: int = 0


def walked(counter, without=(), expects_failure=False):
    rng = random.Random(1)
    walk = Walk(empty_scene())
    walk.scene.expects_failure = expects_failure

    def scenario(world):
        return (rng.randint(-3, 9) for _ in range(100))

    walk.leg(Model(), counter, lambda ignored: World(), [scenario] * 3, without)
    return walk


def verdict(walk, *rules):
    try:
        walk.require(*rules)
    except (Failed, Unobservable) as ended:
        return ended


def test_a_right_program_is_started_once_and_every_step_is_counted():
    counter = Counter()
    walk = walked(counter)
    assert verdict(walk, ADDS, REFUSES, LARGE) is None and counter.starts == 1
    assert walk.scene.counts[ADDS.sentence] + walk.scene.counts[REFUSES.sentence] == 300


def test_a_failure_is_shrunk_and_charged_once_and_the_walk_goes_on():
    walk = walked(Counter(lambda total, amount: total + amount))
    failure = verdict(walk, REFUSES)
    assert isinstance(failure, Unsafe) and failure.harm == "a lost update"
    assert len(failure.steps) <= 2 and verdict(walk, ADDS, LARGE) is None


def test_a_second_bug_is_found_behind_the_first():
    walk = walked(Counter(lambda total, amount: total + abs(amount) + (total > 500)))
    assert list(walk.broken) == [REFUSES, LARGE]
    assert not isinstance(verdict(walk, LARGE), Unsafe)


def test_a_miss_that_does_not_come_again_is_no_failure():
    misses = iter([None])
    right = Counter().add

    def misses_once(total, amount):
        answer = right(total, amount)
        return next(misses, answer) if total > 50 else answer

    walk = walked(Counter(misses_once))
    assert verdict(walk, ADDS, REFUSES, LARGE) is None


@pytest.mark.parametrize("is_busy", [False, True])
def test_a_miss_that_comes_again_fails_and_is_retried_only_on_a_busy_machine(is_busy, monkeypatch):
    monkeypatch.setattr(Delays, "matter", lambda self, pids: is_busy)
    right = Counter().add
    walk = walked(Counter(lambda total, amount: right(total, amount) if amount else None))
    failure = verdict(walk, ADDS)
    assert isinstance(failure, Failed) and failure.certain != is_busy
    assert verdict(walk, REFUSES) is None and walk.scene.is_in_doubt == is_busy


def test_of_the_delays_during_a_start_only_a_stall_puts_a_miss_in_doubt(monkeypatch):
    monkeypatch.setattr(Delays, "_tick", lambda self: None)
    clock = mock.Mock(now=0.0)
    monkeypatch.setattr(
        "labtools.grading.harness.delays.time", mock.Mock(monotonic=lambda: clock.now)
    )
    for stall, matters in (0.1, False), (0.5, True):
        delays = Delays()
        clock.now += stall
        delays.forget_the_start([])
        assert delays.matter([]) == matters


@pytest.mark.parametrize("certain", [False, True])
def test_a_rule_is_tried_again_if_the_failure_that_hides_it_is(certain):
    walk = walked(Counter(), without=[LARGE])
    walk.broken[REFUSES] = Failed("an answer", "none", certain=certain)
    blocked = verdict(walk, LARGE)
    assert isinstance(blocked, Unobservable) and blocked.certain == certain


def test_a_rule_that_no_step_has_tried_is_not_judged():
    assert isinstance(verdict(walked(Counter(), without=[REFUSES]), REFUSES), Unobservable)


def test_a_rule_that_a_broken_vital_rule_hides_fails_with_it_but_caps_nothing():
    failure = verdict(walked(Counter(lambda total, amount: 0)), LARGE)
    assert type(failure) is Failed and not failure.excusable


def test_a_failure_in_a_step_without_a_case_is_the_reason_for_an_untried_rule(monkeypatch):
    def dies(total, amount):
        raise Failed("an answer", "it has ended with a KeyError")

    monkeypatch.setattr(Model, "cases", lambda self, total, amount: [])
    ended = verdict(walked(Counter(dies)), ADDS)
    assert isinstance(ended, Unobservable) and "KeyError" in str(ended)


def test_a_program_that_does_not_start_fails_every_rule():
    assert verdict(walked(Broken()), REFUSES).seen.startswith("it has ended")


def test_a_walk_that_expects_a_failure_ends_at_it_and_leaves_other_rules_to_a_retry():
    walk = walked(Counter(lambda total, amount: total + abs(amount)), expects_failure=True)
    assert isinstance(verdict(walk, REFUSES), Failed) and not walk.tried[LARGE]
    other = verdict(walk, ADDS)
    assert isinstance(other, Unobservable) and not other.certain
    assert verdict(walked(Counter(), expects_failure=True), ADDS, REFUSES, LARGE) is None


@dataclass
class Fragile(Counter):
    """A program that ends when `ends(total, amount)` holds."""

    ends: object = None

    def take(self, amount):
        if self.ends(self.total, amount):
            raise Failed("an answer", f"it has ended at {self.total}", certain=True)
        return super().take(amount)


def test_a_program_that_ends_after_right_steps_breaks_the_rule_of_its_last_step():
    walk = walked(Fragile(ends=lambda total, amount: total and amount > 0))
    failure = verdict(walk, ADDS)
    assert isinstance(failure, Failed) and failure.steps[-1].endswith("-> fails")


def test_one_crash_has_one_name_under_all_rules_that_it_breaks():
    walk = walked(Fragile(ends=lambda total, amount: total > 50 and amount in (-1, 0)))
    first = verdict(walk, ADDS)
    second = verdict(walk, REFUSES)
    assert first.fault and first.fault == second.fault
    assert first.has_held and second.has_held


def test_a_check_names_a_crash_that_it_has_met_beside_a_wrong_answer():
    counter = Fragile(
        add=lambda total, amount: total + abs(amount),
        ends=lambda total, amount: total > 50 and amount == 0,
    )
    failure = verdict(walked(counter), ADDS, REFUSES)
    assert (failure.fault, failure.faults, failure.has_held) == ("", ("it has ended at ",), False)


def test_the_end_of_a_server_has_one_name_also_where_it_shows_as_a_wrong_answer():
    server = mock.Mock(port=5555, running=False, stopped=False, title="the server")
    walk = Walk(empty_scene())
    walk.scene.programs.append(server)
    scenarios = [lambda world: [1, -1, 60, -1], lambda world: [60, 0]]
    counter = Fragile(
        add=lambda total, amount: total + max(amount, 0) + (total > 50),
        ends=lambda total, amount: amount == 0,
    )
    walk.leg(Model(), counter, lambda ignored: World(), scenarios)
    assert verdict(walk, ADDS).fault == verdict(walk, REFUSES).fault == "it has ended"
    assert "By then the server had ended." in verdict(walk, REFUSES).seen


def test_a_wrong_answer_without_a_case_may_decline_a_name_for_its_cause():
    class Plain(Model):
        def after(self, total, amount, seen):
            raise Wrong(None, "a total", "another", fault=None)

    walk = Walk(empty_scene())
    walk.leg(Plain(), Counter(), lambda ignored: World(), [lambda world: [1]])
    assert verdict(walk, ADDS).fault == ""


def test_a_start_that_fails_after_right_steps_costs_one_check():
    walk = walked(Counter())
    walk.leg(Model(), Broken(), lambda ignored: World(), [lambda world: [1]])
    assert verdict(walk, ADDS).seen == "it has ended" and verdict(walk, REFUSES) is None


def test_a_rule_has_not_held_unless_the_rule_that_it_needs_has():
    walk = walked(Counter(), without=[REFUSES])
    needing = Rule("It waits.", needs=REFUSES)
    walk.tried[needing] = 5
    assert isinstance(verdict(walk, needing), Unobservable)


def test_only_the_cases_that_the_model_names_as_evidence_count():
    class Choosy(Model):
        def evidence(self, total):
            return [Case(ADDS)]

    walk = Walk(empty_scene())
    walk.leg(Choosy(), Counter(), lambda ignored: World(), [lambda world: [1, -1]])
    assert verdict(walk, ADDS) is None and isinstance(verdict(walk, REFUSES), Unobservable)
