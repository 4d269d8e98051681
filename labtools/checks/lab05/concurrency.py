"""The model of concurrent requests: the answers about each key are linearizable."""

from collections.abc import Iterator
from dataclasses import replace

from labtools.author import FOREVER, IMPOSSIBLE, can_be_ordered
from labtools.checks.lab05.steps import Answer
from labtools.checks.lab05.wording import told

_WRITES = "save", "remove"


def contradictions(answers: list[Answer]) -> Iterator[tuple[str, str, bool, Answer]]:
    """Yield each key's first impossible answer: expected, seen, whether it is proven, itself."""
    for key in dict.fromkeys(answer.key for answer in answers):
        of_key = [answer for answer in answers if answer.key == key]
        of_key.sort(key=lambda answer: answer.returned)
        if not _is_possible(of_key, FOREVER):
            wrong = next(answer for answer in of_key if not _is_possible(of_key, answer.returned))
            expected = f"the answers about the key {key} are those of one dictionary"
            is_proof = all(answer.is_proof for answer in of_key)
            yield expected, _describe(wrong, of_key), is_proof, wrong


def _describe(wrong: Answer, answers: list[Answer]) -> str:
    """Return an impossible answer in words, with the last writes that began before it came."""
    before = [
        answer for answer in answers if answer is not wrong and answer.called < wrong.returned
    ]
    writes = [answer for answer in before if answer.step.command in _WRITES and answer.success]
    lines = [told(wrong)]
    for write in writes[-3:]:
        when = "earlier" if write.returned < wrong.called else "meanwhile"
        lines.append(f"{when}: {told(write)}")
    if not writes:
        lines.append("no save of this key has returned True")
    return "\n".join(lines)


def _is_possible(answers: list[Answer], until: float) -> bool:
    """Tell whether one dictionary could have given the answers that had come by this time."""
    known = []
    for answer in answers:
        if answer.success is not None and not answer.is_doubtful and answer.returned <= until:
            known.append(answer)
        elif answer.step.command in _WRITES and answer.called < until:
            known.append(replace(answer, success=None, returned=FOREVER))
    return can_be_ordered(known, _apply)


def _apply(answer: Answer, text: str | None) -> object:
    """Return the text of the key after a request; None stands for a missing key."""
    if answer.step.command == "save":
        if answer.success is False:  # A node may have other reasons, and nothing is lost.
            return text
        if text is None:
            return answer.text
        return IMPOSSIBLE if answer.success else text
    if answer.success not in (None, text is not None):
        return IMPOSSIBLE
    if answer.step.command == "get" and text is not None and text not in answer.text:
        return IMPOSSIBLE
    return None if answer.step.command == "remove" else text
