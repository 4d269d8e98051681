"""Find the step and the node behind a wrong answer, which often only shows an earlier mistake.

This chooses what a report marks and shows. It changes no verdict.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from labtools.author import Call
from labtools.checks.lab05.answers import ports_in, text_of
from labtools.checks.lab05.cluster import DEREGISTER, WORD
from labtools.checks.lab05.model import Entry
from labtools.checks.lab05.steps import READS, Answer, Change


class Origin(NamedTuple):
    """What went wrong first. A report starts at the lane's end of the last of the calls."""

    event: Answer | Change
    calls: list[Call]
    lane: str = ""


def of_leave(change: Change) -> Origin:
    """Blame the node that has left, at its deregistration or else at its last call."""
    own = [call for call in change.calls if call.sender == change.lane]
    deregistrations = [call for call in own if re.search(DEREGISTER, call.method.name, re.I)]
    return Origin(change, deregistrations[:1] or own[-1:], change.lane)


def of_probe(change: Change, probe: Answer, gone: int) -> Origin | None:
    """Blame the leave for a probe that has gone astray, and show a notice that had no effect."""
    if probe.has_raised and gone not in probe.route and not probe.has_looped:
        return None
    # Either a node has passed the probe to the leaver, or the successor has not served it.
    hops = [call for call in change.calls if probe.called < call.began < probe.returned]
    misled = next((call.sender for call in hops if call.receiver == change.lane), change.taker)
    notices = [call for call in change.calls if call.receiver == misled]
    notices = [call for call in notices if call.began < probe.called]
    leave = of_leave(change)
    if not notices:
        return leave
    notice = notices[-1]
    # An empty notice can only ask for a poll, which is of no use before the deregistration.
    is_empty = not text_of(notice.requests) and not _can_move_keys(notice)
    asks_for_a_poll = is_empty and notice.began > leave.calls[0].began
    is_usable = asks_for_a_poll or ports_in(notice.requests)
    return Origin(change, [notice], misled if is_usable else change.lane)


def of_read(
    read: Answer, entry: Entry, owner: int, earlier: Sequence[Answer | Change]
) -> Origin | None:
    """Return why a key's owner does not have what `entry` says; None if the read may be wrong."""
    is_at_owner = read.step.node == owner and not read.hops
    if read.step.command not in READS or read.success is None or not is_at_owner:
        return None
    key = read.step.key
    events = [event for event in earlier if isinstance(event, Change) or event.step.key == key]
    for event in events:
        if isinstance(event, Answer) and _has_overwritten(event, read, entry):
            return Origin(event, event.calls)
    last = events[-1] if events else None
    if isinstance(last, Answer):
        return Origin(last, last.calls) if _is_wrong_write(last, read) else None
    if not last:
        return None
    moves = [event for event in events if isinstance(event, Change) and key in event.moved]
    if entry.text:
        return _of_loss(last, moves, read, entry)
    if moves:  # The key was removed at its new owner, so the old one has kept a copy.
        return Origin(moves[-1], _handoff(moves[-1], read.key), moves[-1].giver)
    return None


def _has_overwritten(answer: Answer, read: Answer, entry: Entry) -> bool:
    is_refused = answer.step.command == "save" and answer.success is False
    return is_refused and (answer.text in read.text or answer.text == entry.carried)


def _is_wrong_write(write: Answer, read: Answer) -> bool:
    """Tell whether a remove has left a key, or a save has not brought key and text to the owner."""
    if not write.success or write.step.command in READS:
        return False
    if write.step.command == "remove":
        return True
    if read.success:
        return bool(write.hops)
    return write.route[-1:] != (read.step.node,)


def _of_loss(change: Change, moves: list[Change], read: Answer, entry: Entry) -> Origin:
    """Blame the node that took a key if that came with its text, and else the one that gave it."""
    calls = _handoff(change, read.key)
    if not calls and change.lane == change.giver:
        return of_leave(change)
    if not calls:  # The new node has not asked for its keys.
        return Origin(change, change.calls[:1], change.lane)
    if change not in moves:  # The successor had to keep this key.
        successor = change.taker if change.lane == change.giver else change.giver
        return Origin(change, calls, successor)
    if entry.carried == "" and len(moves) > 1:
        # Without `get`, a text that a node has dropped shows only when it passes the key on.
        previous = moves[-2]
        return Origin(previous, _handoff(previous, read.key), previous.taker)
    has_text = str(entry.text) in _values(calls[0]) and entry.carried in (None, entry.text)
    return Origin(change, calls, change.taker if has_text else change.giver)


def _handoff(change: Change, key: str) -> list[Call]:
    """Return the call between the two nodes that has this key, or else the largest one, if any."""
    ends = {change.giver, change.taker}
    calls = [call for call in change.calls if {call.sender, call.receiver} == ends]
    calls = list(filter(_can_move_keys, calls))
    calls.sort(key=lambda call: (key in _values(call), len(_values(call))))
    return calls[-1:]


def _can_move_keys(call: Call) -> bool:
    """Tell a handoff from a notice: it has a stream, an empty list or a key."""
    if call.method.client_streaming or call.method.server_streaming:
        return True
    for message in *call.requests, *call.replies:
        if any(getattr(message, field.name) in ([], {}) for field in message.DESCRIPTOR.fields):
            return True
    return bool(re.search(WORD, _values(call)))


def _values(call: Call) -> str:
    return text_of([*call.requests, *call.replies])
