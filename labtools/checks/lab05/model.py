"""The task as a pure model: the ring is one dictionary, and each key is on its owner.

Each `judge_` function looks at one part of what was seen, and raises Failed if the task forbids it.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace

from labtools.author import Failed, Unobservable, Unsafe, require
from labtools.checks.lab05.concurrency import contradictions
from labtools.checks.lab05.steps import CROSSING, LOSSES, READS, Answer, Change, Table
from labtools.checks.lab05.topology import Topology
from labtools.checks.lab05.wording import command, outcome

LOST = "a lost key or text"
CAME_BACK = "a removed key that came back"
EXAMPLE_FAILS = "a ring in which the task's own example does not work"
IMPOSSIBLE_ANSWERS = "answers that no single dictionary would give"
_BLOCKS = "\nThe nodes had called each other. Does a node block while it waits for a reply?"


@dataclass(frozen=True)
class Entry:
    """What the model knows of a key."""

    text: str | None = None  # None if it is not stored
    was_removed: bool = False
    is_placed: bool = False  # Its save has named its owner.
    carried: str | None = None  # the text with which a handoff has brought it to its owner

    def after(self, answer: Answer, owner: int) -> Entry:
        if answer.success and answer.step.command == "save":
            return Entry(answer.text, is_placed=owner in answer.ids)
        if answer.success and answer.step.command == "remove":
            return replace(self, text=None, was_removed=True)
        return self


def _wrong(answer: Answer, expected: str, harm: str = "", seen: str = "") -> Failed:
    seen = seen or outcome(answer)
    if harm and answer.is_proof and not answer.is_doubtful:
        return Unsafe(expected, seen, certain=True, harm=harm)
    return Failed(expected, seen, certain=answer.is_certain)


def judge_verdict(entry: Entry, answer: Answer) -> None:
    """R11: save succeeds for a key that is not stored, and the other commands for one that is."""
    is_save = answer.step.command == "save"
    wanted = is_save == (entry.text is None)
    if answer.success is wanted:
        return
    if entry.text:
        why = "is stored"
        harm = LOST
    elif entry.was_removed:
        why = "was removed"
        harm = CAME_BACK
    else:
        why = "was never saved"
        harm = IMPOSSIBLE_ANSWERS
    if answer.step.command in ("save", "remove"):
        harm = IMPOSSIBLE_ANSWERS  # Only a read shows what has become of the key.
    if answer.success is None or (is_save and wanted):
        harm = ""  # An error or a refusal loses nothing.
    raise _wrong(answer, f"{command(answer)}: {wanted}, since the key {why}", harm)


def judge_text(entry: Entry, answer: Answer) -> None:
    """R11: a key keeps its text. Without `get`, the text shows only in a handoff."""
    step = answer.step
    text = entry.text
    expected = f"the key {answer.key} keeps its text {text}"
    if step.command == "get" and text and text not in answer.text:
        raise _wrong(answer, expected, LOST)
    if step.command == "find" and text and entry.carried not in (None, text) and not answer.hops:
        came = f"with the text {entry.carried}" if entry.carried else "without a text"
        raise _wrong(answer, expected, LOST, f"the key came to node {step.node} {came}")


def judge_owner(ring: Topology, answer: Answer) -> None:
    """R9: a reply names the successor of the key's id."""
    owner = ring.successor(answer.step.key.id)
    if owner not in answer.ids:
        raise _wrong(answer, f"{command(answer)}: True and node {owner}")


def judge_hops(
    ring: Topology, answer: Answer, table_of: Callable[[int], Table], certain: bool
) -> None:
    """R10: each hop goes to the farthest finger that does not pass the key's id."""
    k = answer.step.key.id
    for sender, receiver in answer.hops:
        right = ring.next_hops(sender, k)
        if right and receiver not in right:
            best = k if k in right else right[0]
            expected = f"node {sender} passes a request for the id {k} to its finger {best}"
            seen = f"it chose node {receiver}; {_about_fingers(ring, table_of(sender))}"
            raise Failed(expected, seen, certain=certain)


def _about_fingers(ring: Topology, table: Table) -> str:
    """Compare a node's table with the right one. The task leaves the order open."""
    wanted = ring.fingers(table.node)
    if table.ids == wanted:
        return f"its finger table is right: {wanted}"
    right = f"the right finger table, nearest first, is {wanted}"
    if not table.ids:
        return right
    origin = f", as {table.sender} has sent them" if table.sender else ""
    return f"{right}\nIts own fingers are {table.words}{origin}."


def judge_arrival(ring: Topology, answer: Answer) -> None:
    """R10: the nodes pass a request on until it has reached the key's owner."""
    owner = ring.successor(answer.step.key.id)
    if owner in answer.route:
        return
    if answer.asked_registry:
        raise _wrong(answer, f"{command(answer)}: a call to a finger", "", "a call to the registry")
    if answer.success is not None and answer.has_hidden_route:
        raise Unobservable("no call between nodes shows the key")
    raise _wrong(answer, f"{command(answer)}: the fingers lead the request to node {owner}")


def judge_notice(gone: int, neighbour: int, change: Change) -> None:
    """R14: a node that leaves tells its neighbours, and does not leave that to their polls."""
    expected = f"node {gone} tells its neighbour, node {neighbour}, that it leaves"
    seen = f"node {neighbour} got no notice, so it learns of the leave only by asking the registry"
    has_harmed = any(answer.is_certain and _is_astray(gone, answer) for answer in change.answers)
    require(not change.lacks_notice, expected, seen, certain=has_harmed)


def _is_astray(gone: int, answer: Answer) -> bool:
    return not answer.success or answer.has_looped or gone in answer.route


def judge_bypass(gone: int, answer: Answer) -> None:
    """R14: the neighbours of a node that has left serve its ids. A loop can end with a poll."""
    if _is_astray(gone, answer):
        raise _wrong(
            answer, f"{command(answer)}: True, with no call to node {gone}, which has left"
        )


def judge_concurrent(fault: str, answers: list[Answer]) -> None:
    """R11 for concurrent clients. Only a lost call may fail a request."""
    writes = [answer for answer in answers if answer.step.command not in READS]
    for expected, seen, is_proof, wrong in contradictions(answers):
        suspect = writes[-1] if fault in LOSSES else wrong  # The last write has met the loss.
        if is_proof:
            raise Unsafe(expected, seen, evidence=suspect.calls, harm=IMPOSSIBLE_ANSWERS)
        raise Failed(expected, seen, evidence=suspect.calls)
    for answer in answers:
        if answer.success is None and fault not in LOSSES:
            expected = f"{command(answer)}: an answer, while other clients work too"
            seen = outcome(answer)
            if fault == CROSSING and not (answer.has_raised or answer.has_looped):
                seen += _BLOCKS
            raise _wrong(answer, expected, seen=seen)


def judge_fingers(ring: Topology, table: Table) -> None:
    """R6: the fingers of p are the successors of p+1, p+2, p+4, and so on."""
    wanted = ring.fingers(table.node)
    expected = f"node {table.node} lists the fingers {wanted}, each with its address"
    if set(table.ids) != set(wanted):
        raise Failed(expected, table.words, certain=True, evidence=table.source)


def judge_duplicates(ring: Topology, table: Table) -> None:
    """R6: each finger is listed once."""
    # The last node to join has a table even if it never asks again.
    is_empty = not table.ids and table.node == ring.nodes[-1]
    is_repeated = any(table.ids.count(finger) > 1 for finger in table.ids if finger is not None)
    expected = f"node {table.node} lists its fingers, each once"
    require(not is_empty and not is_repeated, expected, table.words, certain=True)


def judge_members(ring: Topology, table: Table) -> None:
    """R15: a node that has left is in no table."""
    expected = f"node {table.node} lists no node that has left"
    require({*table.ids} <= {None, *ring.nodes}, expected, table.words, certain=True)


def judge_predecessor(ring: Topology, table: Table) -> None:
    """R7: the registry names to each node the last node before it."""
    before = ring.predecessor(table.node)
    told = table.predecessors
    if told is not None and before not in told:
        expected = f"the registry names to node {table.node} its predecessor, node {before}"
        raise Failed(expected, f"the reply was: {table.predecessor_reply}", certain=True)
