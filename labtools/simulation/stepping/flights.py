"""The messages in flight. The user may deliver, hold or drop each, and disturb whole links."""

import itertools
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from labtools.records.batch import CLIENT
from labtools.simulation.cluster.calls import Call
from labtools.simulation.stepping.choices import kind_of
from labtools.simulation.world.chance import Chance
from labtools.simulation.world.network import Network, Packet, Rpc
from labtools.simulation.world.scheduler import Alarm, Scheduler
from labtools.watching.disturbances import Disturbance

_LATENCY = 0.005  # s that is added in a run without a seed, so that a message can be seen
_SHARE_OF_TIMEOUT = 0.1  # that it may take at most
_GAP = 0.0006  # s between two arrivals there, in which a server deals with the first
_SILENCE = 1.0  # s until the sender of a lost message learns that its call has failed


@dataclass(eq=False)
class Message:
    number: int
    packet: Packet
    call: Call
    sent: float = 0.0
    alarm: Alarm | None = None  # of its arrival
    due: float | None = None  # None until the seed's faults let it go
    is_held: bool = False
    is_gone: bool = False

    @property
    def is_reply(self) -> bool:
        return self.packet.outcome is not None

    @property
    def kind(self) -> str:
        return kind_of(self.call, self.is_reply)

    @property
    def sender(self) -> str:
        return self.call.ends(self.is_reply)[0]

    @property
    def receiver(self) -> str:
        return self.call.ends(self.is_reply)[1]


class _Listener(Protocol):
    def land(self, message: Message) -> None:
        """Let a message arrive."""

    def lose(self, packet: Packet, call: Call) -> None:
        """Take note that a packet will never arrive."""


class Flights:
    """A cut or a loss meets a message when it is due, so it also hits those already in flight.

    Args:
        is_paced: slow the messages down, and let one arrive at a time. A seed's run must not be.
    """

    def __init__(self, network: Network, listener: _Listener, is_paced: bool) -> None:
        self.messages: dict[int, Message] = {}  # by number
        self.disturbances: dict[str, Disturbance] = {}  # by text
        self._network = network
        self._scheduler = network.scheduler
        self._listener = listener
        self._is_paced = is_paced
        self._numbers = itertools.count(1)
        self._waiting: dict[tuple[Rpc, bool], Message] = {}  # for `carry`
        self._chance = Chance("loss")

    def add(self, packet: Packet, call: Call) -> None:
        """Take a packet that sets out. The seed's faults may still hold or lose it."""
        message = Message(next(self._numbers), packet, call, self._scheduler.now)
        self.messages[message.number] = message
        self._waiting[_key_of(packet)] = message

    def forget(self, packet: Packet) -> None:
        """Take a packet that is lost. One that the seed still holds stays known until `carry`."""
        message = self._waiting.get(_key_of(packet))
        if message and not message.is_gone:
            del self._waiting[_key_of(packet)]
            self._remove(message)

    def carry(self, packet: Packet, delay: float) -> bool:
        """Let a packet arrive after a delay; return False if it is none of these messages."""
        message = self._waiting.pop(_key_of(packet), None)
        if message and not message.is_gone:
            delay += sum(disturbance.delay for disturbance in self._disturbances_of(message))
            if self._is_paced:
                delay = self._paced(delay, packet.rpc)
            message.due = self._scheduler.now + delay
            if not message.is_held:
                message.alarm = self._scheduler.after(delay, partial(self.deliver, message))
        return message is not None

    def _paced(self, delay: float, rpc: Rpc) -> float:
        delay += _LATENCY if rpc.timeout is None else min(_LATENCY, _SHARE_OF_TIMEOUT * rpc.timeout)
        now = self._scheduler.now
        others = [other.due - now for other in self.messages.values() if other.due is not None]
        for taken in sorted(others):
            if abs(delay - taken) < _GAP:
                delay = taken + _GAP
        return delay

    def first_free(self) -> Message | None:
        """Return the oldest message that the user does not hold."""
        return next((message for message in self.messages.values() if not message.is_held), None)

    def deliver(self, message: Message) -> None:
        """Let a message arrive now, unless its link loses it."""
        for disturbance in self._disturbances_of(message):
            if self._chance.number(message.number, disturbance.text) < disturbance.loss:
                self.drop(message)
                return
        self._remove(message)
        self._listener.land(message)

    def drop(self, message: Message) -> None:
        self._remove(message)
        self._network.drop(message.packet, _SILENCE)
        self._listener.lose(message.packet, message.call)

    def hold(self, message: Message) -> None:
        self._cancel(message)
        message.is_held = True

    def release(self, message: Message) -> None:
        self._cancel(message)
        message.is_held = False
        if message.due is not None:
            message.due = max(message.due, self._scheduler.now + _GAP)
            delay = message.due - self._scheduler.now
            message.alarm = self._scheduler.after(delay, partial(self.deliver, message))

    def is_cut(self, message: Message) -> bool:
        return any(disturbance.loss == 1 for disturbance in self._disturbances_of(message))

    def disturbances_on(self, sender: str, receiver: str) -> list[Disturbance]:
        """Return those that a message from one server to another meets."""
        return [
            disturbance
            for disturbance in self.disturbances.values()
            if disturbance.ends <= {sender, receiver} and disturbance.sender in ("", sender)
        ]

    def _disturbances_of(self, message: Message) -> list[Disturbance]:
        if message.call.sender in (CLIENT, message.call.receiver):
            return []
        return self.disturbances_on(message.sender, message.receiver)

    def _remove(self, message: Message) -> None:
        self._cancel(message)
        message.is_gone = True
        self.messages.pop(message.number, None)

    def _cancel(self, message: Message) -> None:
        if message.alarm:
            Scheduler.cancel(message.alarm)


def _key_of(packet: Packet) -> tuple[Rpc, bool]:
    return packet.rpc, packet.outcome is not None
