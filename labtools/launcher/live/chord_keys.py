"""Judge what the clients of a ring were told against what they read later (R11, R13, R14).

The rule is the grader's: the answers about a key are those of one dictionary. The task promises
that only in a steady ring, so a key is no longer judged once it was written at another time.
"""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from labtools.author import Call, Unsafe
from labtools.checks.lab05 import answers
from labtools.checks.lab05.concurrency import contradictions
from labtools.checks.lab05.steps import Answer, Ask
from labtools.common.words import cut

_WRITES = "save", "remove"
_NAMED = 5  # keys in a note
_QUOTED = "a request had quotes or blanks around its key"


class Keys:
    """The requests of all clients, by key.

    A `doubt` says why something cannot be judged, in words that follow "since". It is "" if it can.
    """

    def __init__(self) -> None:
        self._answers: dict[str, dict[Call, Answer]] = defaultdict(dict)
        self._in_flight: dict[Call, tuple[Answer, str]] = {}  # with the doubt at its start
        self._unknown: dict[str, str] = {}  # by key, the latest last: why it is no longer judged
        self._broken: set[str] = set()
        self._skipped = ""  # a note on the latest request, if it was a read with a doubt
        self._is_readable = True

    def notes(self) -> Iterator[str]:
        if not self._is_readable:
            yield "Answers are not judged: save must get the key and the text in two fields."
            return
        keys_by_doubt = defaultdict(list)
        for key, doubt in self._unknown.items():
            keys_by_doubt[doubt].append(key)
        for doubt, keys in keys_by_doubt.items():
            names = [cut(key, 20) for key in keys[-_NAMED:]]
            if len(keys) > _NAMED:
                names.insert(0, "…")
            yield f"Since {doubt}, these keys are no longer judged: {', '.join(names)}."
        if self._skipped:
            yield self._skipped

    def forget(self, key: str, doubt: str) -> None:
        if key:
            self._unknown.setdefault(key, doubt)
            self._answers.pop(key, None)

    def forget_all(self, doubt: str) -> None:
        for key in list(self._answers):
            self.forget(key, doubt)

    def begin(self, call: Call, step: Ask, key: str, doubt: str) -> None:
        text = ""
        if step.command == "save":
            texts = [value for value in answers.asked(call) if isinstance(value, str)]
            self._is_readable &= len(texts) > 1
            other_texts = (value for value in texts[:2] if value != key)
            text = _bare(next(other_texts, key))
        if key != _bare(key):
            doubt = doubt or _QUOTED
            if step.command in _WRITES:  # It may write the bare key, or not.
                self.forget(_bare(key), doubt)
        self._in_flight[call] = Answer(step, key, None, text, called=call.began), doubt

    def end(self, call: Call, doubt: str, now: float) -> Iterator[Unsafe]:
        """Take a call that has ended, and judge its key unless other calls for it are in flight."""
        answer, first_doubt = self._in_flight.pop(call, (None, ""))
        if not answer or not self._is_readable:
            return
        key = answer.key
        command = answer.step.command
        result = answers.Result("", call)
        answer.success = result.flag
        answer.returned = call.returned or now
        answer.words = cut(result.wire.strip(), 100) or f"{call.error} {call.details}"
        if command != "save":
            answer.text = result.wire
        self._skipped = ""
        if key in self._unknown or key in self._broken:
            return
        doubt = first_doubt or doubt
        if not doubt:
            self._answers[key][call] = answer
        elif command in _WRITES:
            self.forget(_bare(key), doubt)
        else:
            self._skipped = f"The last {command} of {cut(key, 20)} was not judged, since {doubt}."
        if all(other.key != key for other, _ in self._in_flight.values()):
            yield from self._judge(key)

    def _judge(self, key: str) -> Iterator[Unsafe]:
        history = self._answers.pop(key, {})
        writes = {
            call: answer
            for call, answer in history.items()
            if answer.success and answer.step.command in _WRITES
        }
        for expected, seen, *_ in contradictions([*history.values()]):
            self._broken.add(key)
            expected += ", also after a join (R13) or a leave (R14)"
            yield Unsafe(expected, seen.replace("\n", "; "), evidence=list(history)[-4:])
            return
        if writes:
            self._answers[key] = _deciding(writes)
        yield from _refusals(history)


def _deciding(writes: dict[Call, Answer]) -> dict[Call, Answer]:
    """Return the writes that tell a key's state. A save after all others does so by itself."""
    call, last = list(writes.items())[-1]
    others = (other for other in writes.values() if other is not last)
    if last.step.command == "save" and all(other.returned < last.called for other in others):
        return {call: last}
    return writes


def _refusals(history: dict[Call, Answer]) -> Iterator[Unsafe]:
    """Judge each False of save that gives the reason that the key is stored."""
    for call, answer in history.items():
        reason = answer.words.replace(f" {answer.key} ", " ")
        is_refusal = answer.step.command == "save" and not answer.success
        if is_refusal and re.search("(?i)already|exist", reason):
            found = replace(answer, step=answer.step._replace(command="find"), success=True)
            if any(contradictions([*history.values(), found])):
                node = answer.step.node
                seen = f"node {node} has refused to save {answer.key}, which is not stored"
                yield Unsafe("save stores a new key", seen, evidence=[*list(history)[-3:], call])


def _bare(text: str) -> str:
    """Return a key or a text without the quotes and blanks that a node may take off."""
    return text.strip(" \t\"'“”")
