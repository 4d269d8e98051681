"""Lab 6c: the one dictionary that a cluster must look like to its clients (R6 to R10)."""

from dataclasses import replace
from typing import Any, NamedTuple

from labtools.author import IMPOSSIBLE, can_be_ordered, show


class State(NamedTuple):
    """The items of two dictionaries, in a form that the search for an order can hash."""

    values: frozenset[tuple[str, str | None]] = frozenset()  # None stands for a deleted key.
    sessions: frozenset[tuple[int, tuple[int, bool]]] = frozenset()  # last sequence and result


def apply(operation: Any, state: State | None) -> object:
    """Return the state after an operation, or IMPOSSIBLE if its reply does not fit."""
    state, request, reply = state or State(), operation.request, operation.reply
    values, sessions = dict(state.values), dict(state.sessions)
    if operation.name == "GetVal":
        return state if reply is None or value_in(reply) == values.get(request.key) else IMPOSSIBLE

    compares = operation.name == "CompareAndSet"
    last, swapped = sessions.get(request.client_id, (0, False))
    if not request.client_id or request.sequence > last:
        swapped = not compares or values.get(request.key) == _optional(request, "expected")
        if swapped:
            values[request.key] = _optional(request, "value") if compares else request.value
        sessions[request.client_id] = request.sequence, swapped
    elif request.sequence < last:
        return state
    if compares and reply is not None and reply.swapped != swapped:
        return IMPOSSIBLE
    return State(frozenset(values.items()), frozenset(sessions.items()))


def first_wrong(operations: list[Any]) -> tuple[Any, str] | None:
    """Return the first operation on a key that no order explains, and the answers that fit."""
    ended = sorted(operations, key=lambda it: it.returned)

    def unjudged(place: int) -> list[Any]:
        return [replace(it, reply=None) for it in ended[place + 1 :]]

    def fits(place: int, reply: Any) -> bool:
        own = replace(ended[place], reply=reply)
        return can_be_ordered([*ended[:place], own, *unjudged(place)], apply)

    for place, wrong in ((k, it) for k, it in enumerate(ended) if not fits(k, it.reply)):
        cause = _last_writes([*ended[: place + 1], *unjudged(place)], wrong)
        if wrong.name == "CompareAndSet":
            expected, swaps = _optional(wrong.request, "expected"), not wrong.reply.swapped
            found = "absent" if expected is None else f"set to {expected!r}"
            found = found if swaps else f"not {found}"
            return wrong, f"swapped={swaps}: its first try must find the key {found}{cause}"
        reply, values = type(wrong.reply), [it.request.value for it in ended if it.name != "GetVal"]
        right = [f"value={it!r}" for it in values if fits(place, reply(success=True, value=it))]
        return wrong, (" or ".join(right) or "success=False") + cause
    return None


def applied_again(operations: list[Any]) -> Any:
    """Return the first retry of a write, if all answers fit a store that applies retries."""
    writes = [it for it in operations if getattr(it.request, "client_id", 0)]
    retries = (it for k, it in enumerate(writes) if it.request in [w.request for w in writes[:k]])
    fits = can_be_ordered(operations, lambda it, state: apply(it, state and State(state.values)))
    return next(retries, None) if fits else None


def _last_writes(operations: list[Any], wrong: Any) -> str:
    """Name the write whose value an operation must find; several, if the order is open."""
    writers: dict[Any, None] = {}
    if getattr(wrong.request, "client_id", 0):  # A retry gets the result of its first try.
        tries = (it for it in operations if it.request == wrong.request)
        wrong = min(tries, key=lambda it: it.called)

    def step(operation: Any, before: Any) -> object:
        state, writer = before or (State(), None)
        if operation is wrong:
            writers[writer] = None
        if not isinstance(after := apply(operation, state), State):
            return IMPOSSIBLE
        return after, writer if after.values == state.values else operation

    can_be_ordered(operations, step)
    names = (f"{it.name}({show(it.request)})" if it else "the start" for it in writers)
    return f", as left by {' or '.join(dict.fromkeys(names))}"


def has_result(reply: Any) -> bool:
    """Tell whether a read is confirmed, or a write has succeeded. Other replies promise nothing."""
    return bool(getattr(reply, "confirmed", reply.success))


def value_in(reply: Any) -> str | None:
    """Return what a reply of GetVal says of its key."""
    return reply.value if reply.success else None


def _optional(request: Any, field: str) -> str | None:
    return getattr(request, field) if request.HasField(field) else None
