"""Is a history of operations linearizable? The search of Wing and Gong (1993).

It is if every operation can be given one instant between its call and its return, so that a single
copy of the data would have answered as seen. An operation without a known result may have taken
effect at any time after its call, or never.
"""

import copy
from collections.abc import Callable, Iterable
from typing import Any

FOREVER = float("inf")
IMPOSSIBLE = object()


def can_be_ordered(history: Iterable[Any], apply: Callable[[Any, Any], object]) -> bool:
    """Tell whether concurrent operations are linearizable: some order explains all their results.

    The search tries each operation that may come next, and skips what it has tried: the same
    operations left with the same state.

    Args:
        history: operations with the times `called` and `returned`, FOREVER if there was no answer.
        apply: `apply(operation, state)` returns the next state, which must be hashable, or
            IMPOSSIBLE if the operation's result does not fit the state. The first state is None.
    """
    operations = sorted(history, key=lambda operation: operation.called)
    # A set of operations is an int, in which bit i stands for operations[i].
    everything = (1 << len(operations)) - 1
    answered = sum(1 << i for i, operation in enumerate(operations) if operation.returned < FOREVER)
    start: tuple[int, object] = (everything, None)
    seen = {start}
    todo = [start]
    while todo:
        left, state = todo.pop()
        if not left & answered:
            return True
        for i in _may_be_next(operations, left):
            after = apply(operations[i], state)
            following = (left ^ (1 << i), after)
            if after is not IMPOSSIBLE and following not in seen:
                seen.add(following)
                todo.append(following)
    return False


def conflicting(history: Iterable[Any], apply: Callable[[Any, Any], object]) -> list[Any]:
    """Return a few operations whose replies cannot all be right; none if there is an order.

    To leave a write out would make right reads look wrong. So all operations stay, and this only
    forgets each `reply` that the conflict does not need, from the last one back.
    """
    operations = sorted(map(copy.copy, history), key=lambda operation: operation.returned)
    if can_be_ordered(operations, apply):
        return []
    for operation in reversed(operations):
        reply, operation.reply = operation.reply, None
        if reply is not None and can_be_ordered(operations, apply):
            operation.reply = reply
    return [operation for operation in operations if operation.reply is not None] or operations


def _may_be_next(history: list[Any], left: int) -> list[int]:
    """Return the operations left that were called before any operation left had returned."""
    found = []
    first_return = FOREVER
    while left:
        i = (left & -left).bit_length() - 1  # the lowest bit that is set
        if history[i].called > first_return:
            break
        first_return = min(first_return, history[i].returned)
        found.append(i)
        left &= left - 1  # clears that bit
    return found
