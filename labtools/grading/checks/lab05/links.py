"""Put a relay between each two programs of a ring, so that all their calls are seen.

Nodes learn of each other only from messages. So each program has ports of its own for its peers,
and the relays swap the ports in all that they pass on: where node 2 announces port 13001, node 16
reads the port of the relay from 16 to 2. A program's own port stays what it is, since it may look
for itself in a list. The client and the history get the real ports.
"""

import re
import threading
from collections.abc import Callable, MutableMapping, MutableSequence
from typing import Any

from google.protobuf.message import Message

from labtools.author import Call, GrpcRelay, Scene

_Swap = Callable[[int], int]
_PORT = r"(?<!\d)\d{5}(?!\d)"


class Links:
    """The relays of one ring. Each starts when its port is first handed out."""

    def __init__(self, scene: Scene) -> None:
        self._scene = scene
        self._lanes: dict[int, str] = {}  # of the programs, by their real ports
        self._aliases: dict[tuple[str, int], int] = {}  # by the caller's lane and the real port
        self._targets: dict[int, int] = {}  # real ports, by alias
        self._relays: dict[int, GrpcRelay] = {}
        self._lock = threading.Lock()

    def add(self, lane: str, port: int) -> None:
        """Make a program known before it starts. Draw its ports now, so a seed repeats them."""
        with self._lock:
            for other_port, other in self._lanes.items():
                for caller, target in ((lane, other_port), (other, port)):
                    alias = self._aliases[caller, target] = self._scene.new_port()
                    self._targets[alias] = target
            self._lanes[port] = lane

    def relay(self, lane: str, target: int) -> GrpcRelay:
        """Return the relay through which a lane reaches the program on this port."""
        with self._lock:
            if (lane, target) not in self._aliases:
                alias = self._scene.new_port()
                return _Link(self, self._scene, alias, target, lane, self._lanes[target])
            alias = self._aliases[lane, target]
            if alias not in self._relays:
                receiver = self._lanes[target]
                self._relays[alias] = _Link(self, self._scene, alias, target, lane, receiver)
            return self._relays[alias]

    def port_for(self, lane: str, number: int) -> int:
        """Return the port by which a lane knows a program; any other number stays as it is."""
        target = self._targets.get(number, number)
        return self.relay(lane, target).port if (lane, target) in self._aliases else target

    def is_between_nodes(self, call: Call) -> bool:
        """Tell whether a node has made this call to another."""
        return {call.sender, call.receiver} <= set(self._lanes.values()) - {"registry"}


class _Link(GrpcRelay):
    def __init__(
        self, links: Links, scene: Scene, port: int, target: int, sender: str, receiver: str
    ) -> None:
        self._links = links
        super().__init__(scene, port, target, sender, receiver)

    def translate(self, message: Message, lane: str) -> Message:
        return with_ports(message, lambda number: self._links.port_for(lane, number))


def with_ports(message: Message, swap: _Swap) -> Message:
    """Return a copy with other ports, be they numbers or parts of texts; or else the message."""
    copy = type(message)()
    copy.CopyFrom(message)
    _swap_in(copy, swap)
    return message if copy == message else copy


def _swap_in(message: Message, swap: _Swap) -> None:
    for field, value in message.ListFields():
        if isinstance(value, MutableMapping):
            for key in list(value):
                _swap_at(value, key, swap)
                if (new := _swapped(key, swap)) != key:
                    _move(value, key, new)
        elif isinstance(value, MutableSequence):
            for index in range(len(value)):
                _swap_at(value, index, swap)
        elif isinstance(value, Message):
            _swap_in(value, swap)
        elif (new := _swapped(value, swap)) != value:
            setattr(message, field.name, new)


def _swap_at(container: Any, place: object, swap: _Swap) -> None:
    if isinstance(container[place], Message):
        _swap_in(container[place], swap)
    else:
        container[place] = _swapped(container[place], swap)


def _move(mapping: Any, old: object, new: object) -> None:
    if isinstance(mapping[old], Message):
        mapping[new].CopyFrom(mapping[old])
    else:
        mapping[new] = mapping[old]
    del mapping[old]


def _swapped(value: object, swap: _Swap) -> object:
    if isinstance(value, str):
        return re.sub(_PORT, lambda port: f"{swap(int(port[0])):05}", value)
    if isinstance(value, bytes):
        return re.sub(_PORT.encode(), lambda port: b"%05d" % swap(int(port[0])), value)
    return swap(value) if type(value) is int else value
