"""The faults of the network that a user can ask for. The client's calls meet none of them."""

from typing import NamedTuple

from labtools.author import Call
from labtools.records.batch import CLIENT

_LONGEST_DELAY = 10_000  # ms


class Disturbance(NamedTuple):
    """A fault of the calls of all programs, of one, or between two."""

    text: str
    name: str  # as "the cut between server 0 and server 1"
    ends: frozenset[str]
    loss: float = 0.0  # the share of the messages
    delay: float = 0.0  # s
    sender: str = ""  # of the only messages that it meets; only a simulated link has one way

    def applies(self, call: Call) -> bool:
        return call.sender != CLIENT and self.ends <= {call.sender, call.receiver}


def disturbance(kind: str, ends: list[str], amount: object, names: dict[str, str]) -> Disturbance:
    """Read a request to "cut", "cut_one_way", "lose" or "delay".

    Args:
        amount: the percentage of messages to lose, or the milliseconds of a delay.
        names: of all programs, by their lanes.
    """
    if len(set(ends)) < len(ends):
        raise ValueError("a link needs two different programs")
    if kind == "cut_one_way":
        return _one_way_cut(ends)
    programs = [name for lane, name in names.items() if lane in ends]
    place = _place(programs)
    if kind == "delay":
        ms = _number(amount, _LONGEST_DELAY, "a delay is from 1 to {} ms")
        text = f"{ms:g} ms delay {place}"
        return Disturbance(text, f"the {text}", frozenset(ends), delay=ms / 1000)
    share = 100 if kind == "cut" else _number(amount, 100, "a loss is from 1 to {} %")
    if share == 100:
        return Disturbance(f"no calls {place}", _name_of_cut(programs), frozenset(ends), loss=1.0)
    text = f"{share:g} % loss {place}"
    return Disturbance(text, f"the {text}", frozenset(ends), loss=share / 100)


def _one_way_cut(ends: list[str]) -> Disturbance:
    if len(ends) != 2:
        raise ValueError("a cut of one way needs a sender and a receiver")
    way = f"from {ends[0]} to {ends[1]}"
    return Disturbance(f"no messages {way}", f"the cut {way}", frozenset(ends), 1.0, sender=ends[0])


def healing(name: str) -> str:
    """Say that a fault ends. Calls may still fail, since another fault may cover its links."""
    return f"you end {name}"


def _place(names: list[str]) -> str:
    if len(names) == 2:
        return f"between {names[0]} and {names[1]}"
    return f"to or from {names[0]}" if names else "on any link"


def _name_of_cut(names: list[str]) -> str:
    if len(names) == 2:
        return f"the cut {_place(names)}"
    return f"the isolation of {names[0]}" if names else "the cut of all links"


def _number(amount: object, most: int, rule: str) -> float:
    if not isinstance(amount, int | float) or not 1 <= amount <= most:
        raise ValueError(rule.format(most))
    return amount
