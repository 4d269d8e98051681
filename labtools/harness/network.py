"""The faults of the network between programs. Each relay asks here what becomes of a message."""

import functools
import math
import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from labtools.records.history import Record

_Match = Callable[[Any], object]  # of a Call or a Datagram
_REQUESTS = (False,)
_REPLIES = (True,)
_BOTH = (False, True)


@dataclass
class Fate:
    """What becomes of one message. Times are in seconds."""

    lost: bool = False
    delay: float = 0.0
    copies: list[float] = field(default_factory=list)  # the delay of each duplicate
    gates: list[threading.Event] = field(default_factory=list)  # it waits until all are set
    has_waited: bool = False  # for an action of the check, such as the kill of its sender

    @property
    def is_late(self) -> bool:
        return bool(self.delay or self.gates or self.has_waited)

    def wait(self) -> None:
        """Return when the message is due."""
        time.sleep(self.delay)
        for gate in self.gates:
            gate.wait()


class Fault:
    """A fault of `scene.network`. Its list `caught` has the messages that it has hit so far."""

    def __init__(self, what: str, tell: Callable[[str], None]) -> None:
        self.caught: list[Any] = []
        self.lifted = threading.Event()
        self._what = what
        self._tell = tell

    def lift(self) -> None:
        """End the fault, and release the messages that it holds."""
        if not self.lifted.is_set():
            self._tell(f"no longer: {self._what}")
            self.lifted.set()


@dataclass
class _Rule:
    fault: Fault
    when: _Match
    directions: tuple[bool, ...]  # whether it applies to requests (False) and to replies (True)
    times: float
    apply: Callable[[Fault, Fate, random.Random], None]


class Network:
    """The faults of `scene.network`. A method that begins a fault returns it as a `Fault`.

    Faults hit datagrams, also those of a `UdpPeer`, and unary gRPC calls that pass a relay. They do
    not apply to TCP or ZeroMQ. `when(message)` gets a `Datagram` or a `Call`, and chooses the
    messages to hit. A datagram counts as a request, whichever way it goes. To reach a rare state,
    wait until a fault has hit a message:

        slow = scene.network.hold(lambda call: call.receiver == "server 2", replies=True)
        wait(lambda: slow.caught, timeout=5, expected="a call to server 2")
        slow.lift()
    """

    def __init__(self, seed: str, tell: Callable[[str], None]) -> None:
        self._tell = tell  # shows a change in the report
        self._lock = threading.RLock()
        self._rules: list[_Rule] = []
        self.lanes: set[str] = set()  # that faults have named
        self.reaches_streams = False  # In a check, only unary calls meet faults.
        # Each direction of a link has its own generator, so other traffic cannot change its draws.
        self._rng = functools.cache(lambda *link: random.Random(f"{seed} {link}"))

    def lose(
        self, when: _Match, what: str = "", *, replies: bool = False, times: float = math.inf
    ) -> Fault:
        """Lose at most `times` requests for which `when` holds, or with `replies` their replies."""
        what = what or f"some {'replies' if replies else 'messages'} are lost"
        return self._add(what, when, _REPLIES if replies else _REQUESTS, times, _lose)

    def hold(
        self, when: _Match, what: str = "", *, replies: bool = False, times: float = math.inf
    ) -> Fault:
        """Choose messages as `lose` does, but keep them back until the fault is lifted."""
        what = what or f"some {'replies' if replies else 'messages'} are held back"
        return self._add(what, when, _REPLIES if replies else _REQUESTS, times, _hold)

    def cut(self, one: str, other: str) -> Fault:
        """Lose all messages between two lanes."""
        self.lanes |= {one, other}

        def is_between(message: Record) -> bool:
            return {message.sender, message.receiver} == {one, other}

        return self._add(f"{one} is cut off from {other}", is_between, _BOTH, math.inf, _lose)

    def isolate(self, lane: str) -> Fault:
        """Lose all messages to and from a lane."""
        self.lanes.add(lane)

        def touches(message: Record) -> bool:
            return lane in (message.sender, message.receiver)

        return self._add(f"{lane} is cut off", touches, _BOTH, math.inf, _lose)

    def disturb(
        self,
        *,
        loss: float = 0.0,
        duplicate: float = 0.0,
        delay: float = 0.0,
        when: _Match = lambda message: True,
    ) -> Fault:
        """Lose and duplicate messages by seeded chance, with these probabilities.

        Each message is also late by up to `delay` seconds, which reorders them.
        """
        if not (0 <= loss <= 1 and 0 <= duplicate <= 1):
            raise ValueError("loss and duplicate are probabilities, from 0 to 1")

        def by_chance(fault: Fault, fate: Fate, rng: random.Random) -> None:
            fate.lost |= rng.random() < loss
            # Most delays are short, so that a run makes progress. A few long ones reorder messages.
            fate.delay += delay * rng.random() ** 4
            if rng.random() < duplicate:
                fate.copies.append(rng.uniform(0, delay))

        what = f"{loss:.0%} loss, {duplicate:.0%} duplicates, delays up to {delay * 1000:g} ms"
        return self._add(what, when, _BOTH, math.inf, by_chance)

    def delay(self, seconds: float, when: _Match = lambda message: True) -> Fault:
        """Delay the requests for which `when` holds, and their replies, each by so many seconds."""

        def later(fault: Fault, fate: Fate, rng: random.Random) -> None:
            fate.delay += seconds

        return self._add(f"messages take {seconds * 1000:g} ms", when, _BOTH, math.inf, later)

    def once(self, act: _Match, what: str, replies: bool) -> Fault:
        """Call `act` with each request or reply, until it returns True. Messages wait for it."""
        return self._add(what, act, _REPLIES if replies else _REQUESTS, 1, _mark_late)

    def heal(self) -> None:
        """Lift all faults."""
        with self._lock:
            rules, self._rules = self._rules, []
        if any(not rule.fault.lifted.is_set() for rule in rules):
            self._tell("the network works again")
        for rule in rules:
            rule.fault.lifted.set()

    def fate(self, message: Record, is_reply: bool = False) -> Fate:
        """Return what becomes of a request, or of its reply."""
        fate = Fate()
        with self._lock:
            rng = self._rng(message.sender, message.receiver, is_reply)
            for rule in list(self._rules):
                fault = rule.fault
                is_due = not fault.lifted.is_set() and len(fault.caught) < rule.times
                if is_due and is_reply in rule.directions and rule.when(message):
                    fault.caught.append(message)
                    rule.apply(fault, fate, rng)
        return fate

    def _add(
        self,
        what: str,
        when: _Match,
        directions: tuple[bool, ...],
        times: float,
        apply: Callable[[Fault, Fate, random.Random], None],
    ) -> Fault:
        fault = Fault(what, self._tell)
        self._tell(what)
        with self._lock:
            self._rules.append(_Rule(fault, when, directions, times, apply))
        return fault


def _lose(fault: Fault, fate: Fate, rng: random.Random) -> None:
    fate.lost = True


def _mark_late(fault: Fault, fate: Fate, rng: random.Random) -> None:
    fate.has_waited = True


def _hold(fault: Fault, fate: Fate, rng: random.Random) -> None:
    fate.gates.append(fault.lifted)
