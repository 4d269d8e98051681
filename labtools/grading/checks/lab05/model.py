"""The task as a pure model: the ring is one dictionary, and each key is on its owner.

A walk leaves some rules to other walks. A step of such a rule only prepares later ones: if it goes
wrong, the model forgets its key.
"""

import itertools
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from labtools.author import Case, Rule, Unobservable, Wrong
from labtools.grading.checks.lab05 import rules
from labtools.grading.checks.lab05.concurrency import contradictions
from labtools.grading.checks.lab05.steps import (
    CROSSING,
    LOSSES,
    Answer,
    Ask,
    Join,
    Key,
    Leave,
    Seen,
    Table,
    Together,
)
from labtools.grading.checks.lab05.topology import Topology
from labtools.grading.checks.lab05.wording import command, outcome

NAMES_OWNER = Case(rules.SAVES, "the id in the reply")
KEEPS_TEXT = Case(rules.REFUSES, "the text after a refused save")
_BLOCKS = "\nThe nodes had called each other. Does a node block while it waits for a reply?"


@dataclass(frozen=True)
class Entry:
    """What the model knows of a key."""

    text: str | None = None  # None if it is not stored
    was_removed: bool = False
    refused: str = ""  # the text of a save that has returned False
    is_read: bool = False  # A read has confirmed all this since the last write, join or leave.
    change: Rule | None = None  # of the last join or leave, which the next write ends
    carried: str | None = None  # the text with which it came to its owner


@dataclass(frozen=True)
class State:
    ring: Topology
    ignored: frozenset[Case | Rule] = frozenset()
    keys: Mapping[Key, Entry | None] = field(default_factory=dict)  # None: forgotten
    changes: int = 0
    misnames: bool = False  # A reply has named another node than the owner, so keys may be astray.
    is_example: bool = False  # The steps are those of the task's example.
    has_raised: bool = False  # A program has, in the last join or leave.
    evidence: tuple[Case, ...] = ()  # that the last step could have broken

    def judges(self, case: Case) -> bool:
        return case not in self.ignored and case.rule not in self.ignored

    def broken(self, *which: Rule) -> list[Case]:
        """Return the cases of these rules that have gone wrong in an earlier run."""
        return [it for it in self.ignored if isinstance(it, Case) and it.rule in which]

    def with_key(self, key: Key, entry: Entry | None) -> "State":
        return replace(self, keys={**self.keys, key: entry})

    def __str__(self) -> str:
        return f"m={self.ring.m}, and the nodes are {', '.join(map(str, sorted(self.ring.nodes)))}"


class Chord:
    """The model."""

    def cases(self, state: State, step: Any) -> list[Case]:
        if isinstance(step, Ask):
            return [case for case in _cases(state, step) if case.rule not in state.ignored]
        if isinstance(step, Together):
            return [Case(rules.ONE_DICTIONARY, step.fault)]
        if isinstance(step, Join):
            return [Case(rules.JOINS)]
        of_tables = [rules.FINGERS, rules.PREDECESSOR, rules.ONCE]
        tried = of_tables if isinstance(step, Table) else [rules.LEAVES]
        tried += [rules.TELLS] if isinstance(step, Leave) and step.probe else []
        # Later steps need this one, so it is taken even if one of its rules is broken.
        return [Case(rule) for rule in tried if state.judges(Case(rule))]

    def after(self, state: State, step: Any, seen: Seen | None) -> State:
        # A replay may leave out any step but a join or a leave, on which the later ids depend.
        if seen is None or (isinstance(step, Join | Leave) and step.number != state.changes):
            raise Unobservable("the step is for another ring")
        judges: Any = {Ask: _ask, Table: _table, Join: _join, Leave: _leave}
        try:
            after: State = judges.get(type(step), _together)(state, step, seen)
        except Wrong as wrong:
            if seen.skipped_the_proof:
                raise Unobservable("a node may not have read its new table yet") from wrong
            # Only an exception or a missing answer shows that two rules have failed by one fault.
            if seen.has_raised or (state.has_raised and _follows_a_change(state, step)):
                wrong.fault = "an exception"
            elif all(answer.success is not None for answer in seen.answers):
                wrong.fault = None
            raise
        evidence = (it for it in self.cases(state, step) if _could_break(it, state, step, seen))
        return replace(after, evidence=tuple(evidence))

    def evidence(self, state: State) -> tuple[Case, ...]:
        return state.evidence


def _follows_a_change(state: State, step: Any) -> bool:
    entry = state.keys.get(step.key) if isinstance(step, Ask) else None
    return isinstance(step, Table) or bool(entry and entry.change)


def _could_break(case: Case, state: State, step: Any, seen: Seen) -> bool:
    """Tell whether a step that has gone right says anything about one of its cases."""
    if case.rule is rules.ROUTES:
        (answer,), ring = seen.answers, state.ring
        # Only a hop past the successor shows the use of fingers.
        hops = itertools.pairwise(answer.route if _has_arrived(state, answer) else ())
        return any(receiver != ring.successor(sender + 1) for sender, receiver in hops)
    if case.rule is rules.SHARES:
        others = (it for key, it in state.keys.items() if key.id == step.key.id and key != step.key)
        return any(it and it.text for it in others)
    return True


def _cases(state: State, step: Ask) -> list[Case]:
    """Return what a request tries. Once all of that has gone right, the last gets the blame."""
    ring, key = state.ring, step.key
    if not (entry := state.keys.get(key, Entry())):
        return []
    place = "at the owner" if step.node == ring.successor(key.id) else "at another node"
    if entry.change and step.command in ("find", "get"):
        return [Case(entry.change, it) for it in dict.fromkeys(["at the owner", place])]
    others = [it for other, it in state.keys.items() if other.id == key.id and other != key]
    if rules.SAVES in state.ignored and key.id == ring.plainest() and not others:
        return [] if entry.is_read or entry.was_removed else [Case(rules.STORES)]
    if entry.text is None:
        rule = rules.ROUTES if step.is_traced else rules.SAVES
        rule = rule if step.command == "save" else rules.MISSES
    else:
        rule = {"save": rules.REFUSES, "remove": rules.REMOVES}.get(step.command, rules.FINDS)
    cases = [Case(rule, f"{step.command} {place}")]
    if others:
        is_taken = any(not it or it.text for it in others)
        cases.insert(0, Case(rules.SHARES, f"{step.command} {bool(entry.text)} {is_taken}"))
    if entry.was_removed:
        cases.append(Case(rules.REMOVES, f"{step.command} after a remove"))
    if entry.refused and step.command == "get":
        cases.append(KEEPS_TEXT)
    # A step of several rules is left out once one is broken, or another could get the blame.
    known = state.broken(*(case.rule for case in cases)) if len(cases) > 1 else []
    return [*(case for case in known if case != NAMES_OWNER), *cases]


def _ask(state: State, step: Ask, seen: Seen) -> State:
    (answer,), owner = seen.answers, state.ring.successor(step.key.id)
    if not (entry := state.keys.get(step.key, Entry())):
        return state
    judged = [case.rule for case in _cases(state, step) if state.judges(case)]
    if wrong := _wrong_verdict(state, entry, answer) or _wrong_text(state, entry, answer):
        if state.judges(wrong.case) if wrong.case else judged:
            raise _in_the_example(wrong, answer) if state.is_example else wrong
        return state.with_key(step.key, None)
    if answer.success and step.command in ("save", "remove"):
        entry = Entry(answer.text) if step.command == "save" else Entry(was_removed=True)
    elif step.command == "save":
        entry = replace(entry, refused=answer.text)
    elif step.node == owner:
        entry = replace(entry, is_read=True)
    after = state.with_key(step.key, entry)
    if answer.success and owner not in answer.ids and not state.misnames:
        after, expected = replace(after, misnames=True), f"{command(answer)}: True and node {owner}"
        if step.command == "save" and state.judges(NAMES_OWNER):
            # The rest of the scenario shows whether the key can be found.
            raise Wrong(NAMES_OWNER, expected, outcome(answer), answer.is_proof, then=after)
        if step.command != "save" and not state.is_example and {*judged} - {rules.STORES}:
            raise Wrong(None, expected, outcome(answer), answer.is_proof)
    _route(state, answer)
    return after


def _in_the_example(wrong: Wrong, answer: Answer) -> Wrong:
    """Return a failure of the task's example as a harm, unless it was read from words."""
    if wrong.harm or not (answer.has_flag or answer.has_error):
        return wrong
    return replace(wrong, certain=wrong.certain or answer.has_raised, harm=rules.EXAMPLE_FAILS)


def _together(state: State, step: Together, seen: Seen) -> State:
    """R11 for concurrent clients. Only a lost call may fail a request."""
    for expected, story, is_proof in contradictions(seen.answers):
        raise Wrong(None, expected, story, is_proof, rules.IMPOSSIBLE_ANSWERS if is_proof else "")
    for answer in seen.answers:
        if answer.success is None and step.fault not in LOSSES:
            expected = f"{command(answer)}: an answer, while other clients work too"
            is_blocked = step.fault == CROSSING and not answer.has_raised
            raise Wrong(None, expected, outcome(answer) + _BLOCKS * is_blocked, certain=False)
    return state


def _wrong_verdict(state: State, entry: Entry, answer: Answer) -> Wrong | None:
    """R11: save succeeds for a key that is not stored, and the other commands for one that is."""
    step = answer.step
    wanted = (step.command == "save") == (entry.text is None)
    if answer.success is wanted:
        return None
    why, harm = "was never saved", rules.IMPOSSIBLE_ANSWERS
    if entry.text or entry.was_removed:
        why, harm = ("is stored", rules.LOST) if entry.text else ("was removed", rules.CAME_BACK)
    expected = f"{command(answer)}: {wanted}, since the key {why}"
    if answer.success is None or answer.is_doubtful:
        return Wrong(None, expected, outcome(answer), answer.is_proof and answer.has_looped)
    is_harm = _proves_harm(state, entry, answer) and (entry.text or step.command != "save")
    if not is_harm and entry.change in (rules.FETCHES, rules.JOIN_KEEPS) and _is_local(state, step):
        # It was read here or at the old owner just before. Without a proof, this must come again.
        return Wrong(None, expected, outcome(answer), certain=False, harm=harm)
    return Wrong(None, expected, outcome(answer), answer.is_proof, harm if is_harm else "")


def _wrong_text(state: State, entry: Entry, answer: Answer) -> Wrong | None:
    """A key keeps its text. Without `get`, the text shows only in a handoff."""
    step, text = answer.step, entry.text
    if step.command == "get" and text and text not in answer.text:
        case, seen = None, outcome(answer)
    elif step.command == "find" and text and entry.carried not in (None, text) and not answer.hops:
        case = KEEPS_TEXT if entry.refused and entry.carried == entry.refused else None
        came = f"with the text {entry.carried}" if entry.carried else "without a text"
        seen = f"the key came to node {step.node} {came}"
    else:
        return None
    harm = rules.LOST if _proves_harm(state, entry, answer) else ""
    return Wrong(case, f"the key {answer.key} keeps its text {text}", seen, answer.is_proof, harm)


def _proves_harm(state: State, entry: Entry, answer: Answer) -> bool:
    """Tell whether a wrong answer shows a harm of its own, and not a known fault of routing."""
    is_astray = state.misnames and not state.judges(NAMES_OWNER)
    return answer.is_proof and not is_astray and (_is_local(state, answer.step) or not entry.change)


def _is_local(state: State, step: Ask) -> bool:
    return step.node == state.ring.successor(step.key.id)


def _has_arrived(state: State, answer: Answer) -> bool:
    """Tell whether a request was passed on to its owner, in a ring that agrees on the owners."""
    owner = state.ring.successor(answer.step.key.id)
    return len(answer.route) > 1 and answer.route[-1] == owner and state.judges(NAMES_OWNER)


def _route(state: State, answer: Answer) -> None:
    """R10. A node may avoid a peer that was slow, so one wrong hop is not certain."""
    ring, k, case = state.ring, answer.step.key.id, Case(rules.ROUTES)
    if rules.ROUTES in state.ignored or state.broken(rules.ROUTES):
        return
    for sender, receiver in answer.hops if _has_arrived(state, answer) else ():
        if (right := ring.next_hops(sender, k)) and receiver not in right:
            best = k if k in right else right[0]
            expected = f"node {sender} passes a request for the id {k} to its finger {best}"
            seen = f"it chose node {receiver}; its fingers are {ring.fingers(sender)}"
            raise Wrong(case, expected, seen, certain=False)
    if answer.step.is_traced and len(answer.route) < 2:
        if answer.asked_registry:
            raise Wrong(case, f"{command(answer)}: a call to a finger", "a call to the registry")
        raise Unobservable("no call between nodes shows the key")


def _table(state: State, step: Table, seen: Seen) -> State:
    """R6, R7, and R15: a node that has left is in no table."""
    wanted = state.ring.fingers(step.node)
    expected = f"node {step.node} lists the fingers {wanted}, each once and with its address"
    # The last node to join has a table even if it never asks again.
    is_empty = not seen.ids and wanted and step.node == state.ring.nodes[-1]
    faults = {
        rules.LEAVES: state.changes and {*seen.ids} - {None, *state.ring.nodes},
        rules.FINGERS: set(seen.ids) != set(wanted),
        rules.ONCE: is_empty or any(seen.ids.count(it) > 1 for it in seen.ids if it is not None),
    }
    for rule, is_broken in faults.items():
        if is_broken and state.judges(Case(rule)):
            raise Wrong(Case(rule), expected, seen.words, certain=seen.is_steady)
    before, told = state.ring.predecessor(step.node), seen.predecessors
    is_wrong = told is not None and before != step.node and before not in told
    if is_wrong and state.judges(case := Case(rules.PREDECESSOR)):
        expected = f"the registry names to node {step.node} its predecessor, node {before}"
        raise Wrong(case, expected, f"it names {sorted(told or ())}", certain=seen.is_steady)
    return state


def _join(state: State, step: Join, seen: Seen) -> State:
    """R13."""
    if seen.words:
        raise Wrong(None, "a new node joins the ring", seen.words, certain=False)
    ring = Topology(state.ring.m, (*state.ring.nodes, *seen.ids))
    return _changed(state, ring, seen, rules.FETCHES, rules.JOIN_KEEPS)


def _leave(state: State, step: Leave, seen: Seen) -> State:
    """R14 and R15."""
    if seen.words and state.judges(case := Case(rules.LEAVES)):
        raise Wrong(case, f"node {step.node} deregisters and ends", seen.words, certain=False)
    for probe in seen.answers if state.judges(case := Case(rules.TELLS)) else ():
        # A node that keeps one key of an id may refuse it. A loop can end with the next poll.
        is_served = probe.success or (probe.success is False and any(state.keys.values()))
        if not is_served or probe.is_doubtful or probe.has_looped or step.node in probe.route:
            expected = f"{command(probe)}: True, with no call to node {step.node}, which has left"
            raise Wrong(case, expected, outcome(probe), certain=False)
    ring = Topology(state.ring.m, tuple(it for it in state.ring.nodes if it != step.node))
    return _changed(state, ring, seen, rules.HANDS_OVER, rules.LEAVE_KEEPS)


def _changed(state: State, ring: Topology, seen: Seen, moves: Rule, stays: Rule) -> State:
    """Return the state after a change. It answers only for keys that were right just before it."""

    def after(key: Key, entry: Entry | None) -> Entry | None:
        if not entry or not entry.is_read or not ring.nodes:
            return None
        rule = stays if ring.successor(key.id) == state.ring.successor(key.id) else moves
        rule = rules.STAYS_GONE if entry.text is None else rule
        return replace(entry, is_read=False, change=rule, carried=seen.texts.get(key))

    keys = {key: after(key, entry) for key, entry in state.keys.items()}
    return replace(
        state, ring=ring, keys=keys, changes=state.changes + 1, has_raised=seen.has_raised
    )
