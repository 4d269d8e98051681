"""The invariants of the data: a ring answers as one dictionary, whoever joins or leaves.

Each key is judged by itself, and only its first wrong answer counts. That is the fault of a join or
a leave if one came just before it, and else of the ring as such.
"""

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from labtools.author import (
    FOREVER,
    IMPOSSIBLE,
    Call,
    Failed,
    History,
    Scene,
    Unsafe,
    can_be_ordered,
)
from labtools.compat.chord.records import Change, Operation
from labtools.grading.checks.lab05.answers import text_of

LOST = "a lost key or text"  # an outcome
_WRITES = "save", "remove"


def one_dictionary(history: History) -> Unsafe | None:
    """All answers about a key are those of one dictionary, in an order that respects time."""
    wrongs = _wrong_answers(history)
    return next((each.verdict() for each in wrongs if not each.change), None)


def keys_survive_a_join(history: History) -> Unsafe | None:
    """A stored key is still there after a join, with its text."""
    return next(_losses(history, is_join=True), None)


def keys_survive_a_leave(history: History) -> Unsafe | None:
    """A stored key is still there after a leave, with its text."""
    return next(_losses(history, is_join=False), None)


def removed_keys_stay_away(history: History) -> Unsafe | None:
    """No join or leave brings a removed key back."""
    wrongs = _wrong_answers(history)
    return next((each.verdict() for each in wrongs if each.change and not each.was_stored), None)


def refused_saves_change_nothing(history: History) -> Unsafe | None:
    """No handoff carries the text of a save that has returned False."""
    for change, call, _, sent in _handoffs(history):
        for save in _refused_saves(history):
            if save.key in sent and save.text in sent:
                expected = f"{save} returned False, so the key keeps its first text"
                seen = f"when {change}, the key moved with the refused text {save.text}"
                return Unsafe(expected, seen, evidence=[save, change, call])
    return None


@dataclass
class WrongAnswer:
    """The first answer about a key that no dictionary would give.

    Args:
        write: the last that had succeeded before. rivals: the writes that ran beside it.
        change: the join or leave since the key was last seen to be right.
    """

    operation: Operation
    write: Operation | None
    rivals: list[Operation]
    change: Change | None = None

    @property
    def was_stored(self) -> bool:
        return bool(self.write and self.write.kind == "save")

    def verdict(self) -> Unsafe:
        operation, write = self.operation, self.write
        answer = str(operation.success)
        if write and self.was_stored and operation.kind == "get" and operation.success:
            answer = f"True without the text {write.text}"
        story = [f"{write} returned True" if write else "the key was never saved"]
        story = story if write or not self.rivals else []
        if self.change:
            story.append(f"then {self.change}")
        story += [f"{rival} returned {rival.success} meanwhile" for rival in self.rivals[:2]]
        expected = f"the answers about the key {operation.key} are those of one dictionary"
        if self.change:
            state = "is there, with its text," if self.was_stored else "is still gone"
            expected = f"the key {operation.key} {state} after {self.change}"
        seen = f"{operation} returned {answer}, though {', and '.join(story)}"
        seen += "" if self.rivals else f"\n{operation.way()}"
        written = write.evidence[:2] if write else []
        before = [*written, self.change, *self.rivals[:2]]
        evidence = [*filter(None, before), *operation.evidence]
        picture = operation.picture()
        return Unsafe(expected, seen, operation.receiver, evidence=evidence, picture=picture)


def wrong_answers(operations: Iterable[Operation]) -> Iterator[WrongAnswer]:
    """Yield the first wrong answer about each key that has one. Every key begins as missing."""
    for own in _by_key(operations).values():
        if _is_possible(own, math.inf):
            continue
        wrong = next(op for op in own if not _is_possible(own, op.returned))
        writes = [op for op in own if op.kind in _WRITES and op.success and op is not wrong]
        done = [op for op in writes if op.returned < wrong.called]
        rivals = [op for op in writes if op not in done and op.called < wrong.returned]
        yield WrongAnswer(wrong, done[-1] if done else None, rivals)


def require_one_dictionary(scene: Scene) -> None:
    """Judge all answers, also those that prove nothing for the invariant."""
    for wrong in wrong_answers(scene.history.of(Operation)):
        found = wrong.verdict()
        evidence, picture = found.evidence, found.picture
        raise Failed(found.expected, found.seen, found.lane, evidence=evidence, picture=picture)


def _by_key(operations: Iterable[Operation]) -> dict[str, list[Operation]]:
    found = defaultdict(list)
    for operation in sorted(operations, key=lambda operation: operation.returned):
        found[operation.key].append(operation)
    return found


def _is_possible(operations: list[Operation], until: float) -> bool:
    """Tell whether one dictionary could have given the answers that had come by this time."""
    told = []
    for operation in operations:
        if operation.success is not None and operation.returned <= until:
            told.append(operation)
        elif operation.kind in _WRITES and operation.called < until:
            told.append(replace(operation, success=None, returned=FOREVER))
    return can_be_ordered(told, _apply)


def _apply(operation: Operation, text: str | None) -> object:
    """Return the text of the key after an operation; None stands for a missing key."""
    if operation.kind == "save":
        if operation.success is False:  # a node may have other reasons, and nothing is lost
            return text
        return operation.text if text is None else IMPOSSIBLE if operation.success else text
    if operation.success not in (None, text is not None):
        return IMPOSSIBLE
    if operation.kind == "get" and text is not None and text not in operation.text:
        return IMPOSSIBLE
    return None if operation.kind == "remove" else text


def _judged(history: History) -> list[Operation]:
    """Return the operations that prove something: a write in a ring that changes spoils its key."""
    operations = history.of(Operation)
    spoiled = {op.key for op in operations if op.kind in _WRITES and not op.is_steady}
    return [
        op if op.is_certain else replace(op, success=None)
        for op in operations
        if op.is_steady and op.key not in spoiled
    ]


def _wrong_answers(history: History) -> Iterator[WrongAnswer]:
    operations, changes = _judged(history), history.of(Change)
    for wrong in wrong_answers(operations):
        key, called = wrong.operation.key, wrong.operation.called
        answered = (op.returned for op in operations if op.key == key and op.success is not None)
        last = max((time for time in answered if time < called), default=called)
        since = [change for change in changes if last < change.began < called]
        yield replace(wrong, change=since[-1] if since and wrong.write else None)


def _refused_saves(history: History) -> list[Operation]:
    return [op for op in _judged(history) if op.kind == "save" and op.success is False]


def _losses(history: History, is_join: bool) -> Iterator[Unsafe]:
    for wrong in _wrong_answers(history):
        if wrong.change and wrong.change.is_join == is_join and wrong.was_stored:
            yield wrong.verdict()
    yield from _texts_lost_on_the_way(history, is_join)


def _texts_lost_on_the_way(history: History, is_join: bool) -> Iterator[Unsafe]:
    """Read the handoffs, for nodes that have no `get`: each key comes with its own text."""
    saves = _saved_once(history)
    read = {op.key for op in _judged(history) if op.kind == "get"}
    keys = {save.text: key for key, save in saves.items()}
    for change, call, lane, sent in _handoffs(history):
        if change.is_join != is_join:
            continue
        words = re.findall("[A-Za-z]+", sent)
        moved = [word for word in words if word in saves]
        texts = [keys[word] for word in words if word in keys]
        is_paired = len(set(moved)) == len(moved) and sorted(moved) == sorted(texts)
        for index, key in enumerate(moved):
            if key in read or not (find := _found_at(history, lane, key, change)):
                continue
            save = saves[key]
            if is_paired and texts[index] != key:
                seen = f"it came with the text {saves[texts[index]].text} of another key"
            elif not _has_got(history, lane, save.text):
                seen = "the key came, but no message has brought that text"
            else:
                continue
            expected = f"node {find.layout.lanes[lane]} gets the key {key} and its text {save.text}"
            seen = f"when {change}, {seen}"
            yield Unsafe(expected, seen, evidence=[save, change, call], picture=find.picture())


def _saved_once(history: History) -> dict[str, Operation]:
    """Return the saves of the keys that can have only one text, by key."""
    overwritten = refused_saves_change_nothing(history)
    writes = (op for op in _judged(history) if op.kind == "save")
    tries = _by_key(op for op in writes if overwritten or op.success is not False)
    return {key: own[0] for key, own in tries.items() if len(own) == 1 and own[0].success}


def _handoffs(history: History) -> Iterator[tuple[Change, Call, str, str]]:
    """Yield what went from node to node in each change: the call, who got it, and its values."""
    nodes = {lane for operation in history.of(Operation) for lane in operation.layout.lanes}
    for change in history.of(Change):
        for call in history.of(Call):
            if change.began < call.began < change.ended and {call.sender, call.receiver} <= nodes:
                yield change, call, call.receiver, text_of(call.requests)
                yield change, call, call.sender, text_of(call.replies)


def _found_at(history: History, lane: str, key: str, change: Change) -> Operation | None:
    """Return the first operation on a key after a change, if this node answered as its owner."""
    later = (op for op in history.of(Operation) if op.key == key and op.called > change.ended)
    first = next(later, None)
    if first and first.is_steady and first.success and first.receiver == lane and not first.hops:
        return first if first.layout.lanes[lane] == first.layout.owner(key) else None
    return None


def _has_got(history: History, lane: str, text: str) -> bool:
    return any(
        text in text_of(call.requests if call.receiver == lane else call.replies)
        for call in history.of(Call)
        if lane in (call.sender, call.receiver)
    )
