"""Is a history of reads and writes linearizable?

Keys are independent of each other, so each is searched by itself (Herlihy and Wing, locality).
"""

from collections.abc import Iterable
from typing import NamedTuple

from labtools.records.linearizability import FOREVER, IMPOSSIBLE, can_be_ordered


class Operation(NamedTuple):
    """One operation of a client: `value` is what it wrote, or what it read (None: nothing)."""

    kind: str  # "write", "read", "cas" or "delete"
    key: str
    value: str | None
    called: float
    returned: float = FOREVER  # a write whose result is not known
    expected: str | None = None  # of a cas
    swapped: bool | None = None  # the result of a cas or a delete, if it is known


def is_linearizable(history: Iterable[Operation]) -> bool:
    """Tell whether one order of the operations explains all results; every key begins as None."""
    by_key: dict[str, list[Operation]] = {}
    for operation in history:
        by_key.setdefault(operation.key, []).append(operation)
    return all(_one_register(operations) for operations in by_key.values())


def _one_register(history: list[Operation]) -> bool:
    if any(operation.kind in ("cas", "delete") for operation in history):
        return can_be_ordered(history, _register)  # Their results can reveal an unread write.
    read = {operation.value for operation in history if operation.kind == "read"}
    known = (op for op in history if op.returned < FOREVER or op.value in read)
    return can_be_ordered(known, _register)


def _register(operation: Operation, value: str | None):
    if operation.kind in ("cas", "delete"):
        fits = value == operation.expected if operation.kind == "cas" else value is not None
        if operation.swapped is False:
            return IMPOSSIBLE if fits else value
        return operation.value if fits else IMPOSSIBLE
    possible = operation.kind == "write" or operation.value == value
    return operation.value if possible else IMPOSSIBLE
