"""The model of concurrent requests: the answers about each key are linearizable."""

from collections.abc import Iterator
from dataclasses import replace

from labtools.author import FOREVER, IMPOSSIBLE, can_be_ordered
from labtools.grading.checks.lab05.steps import Answer
from labtools.grading.checks.lab05.wording import told

_WRITES = "save", "remove"


def contradictions(answers: list[Answer]) -> Iterator[tuple[str, str, bool]]:
    """Yield each key's first impossible answer: expected, seen, and whether that is proven."""
    for key in dict.fromkeys(answer.key for answer in answers):
        own = sorted((it for it in answers if it.key == key), key=lambda it: it.returned)
        if not _is_possible(own, FOREVER):
            wrong = next(it for it in own if not _is_possible(own, it.returned))
            before = [it for it in own if it is not wrong and it.called < wrong.returned]
            story = [
                f"{'earlier' if it.returned < wrong.called else 'meanwhile'}: {told(it)}"
                for it in [it for it in before if it.step.command in _WRITES and it.success][-3:]
            ]
            seen = "\n".join([told(wrong), *(story or ["no save of this key has returned True"])])
            expected = f"the answers about the key {key} are those of one dictionary"
            yield expected, seen, all(it.is_proof for it in own)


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
        return answer.text if text is None else IMPOSSIBLE if answer.success else text
    if answer.success not in (None, text is not None):
        return IMPOSSIBLE
    if answer.step.command == "get" and text is not None and text not in answer.text:
        return IMPOSSIBLE
    return None if answer.step.command == "remove" else text
