"""The variables of a running process, by name, with the statement that has last changed each.

They are the globals of its modules, and the attributes of its own objects that these or its gRPC
servicers refer to. Reading them runs none of the program's code, so it cannot change a run.
"""

import dataclasses
import enum
import re
from collections import Counter
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from google.protobuf.message import Message

from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.process import Process
from labtools.slicing.usage import attributes_of
from labtools.slicing.values import CONTAINERS, PLAIN, Describer

_DEPTH = 3  # of objects within objects
_MOST_WRITES = 12  # to a name between two updates, that are told apart; later ones get no line
_INTERNAL = re.compile(r"__.*|_Thread__.*|_target|_args|_kwargs")  # Python's, and our Thread's


class Variable(NamedTuple):
    name: str  # with those of the objects that lead to it, as in "node.term"
    owner: object
    key: str
    value: Any
    is_holder: bool  # Its value only holds other variables.


class Change(NamedTuple):
    name: str
    old: str  # empty for a new variable
    new: str
    statement: Statement | None  # if it is known


class Variables(Describer):
    """`texts` has each variable as of the last `update`."""

    def __init__(self, process: Process) -> None:
        super().__init__(self._own_attributes_of)
        self.texts: dict[str, str] = {}
        self.servicers: list[object] = []
        self._process = process
        self._messages: dict[tuple[type, bytes, int], str] = {}  # the text of each
        # These four are about the time since the last update.
        self._writers: dict[str, Statement] = {}  # by what each writes
        self._writes: Counter[str] = Counter()
        self._between: dict[str, str] = {}  # the latest values that were noted
        self._changes: list[Change] = []
        self._assigned: set[str] = set()  # by functions, so these are no constants
        for statement in process.program.statements:
            if statement.source.writes or statement.source.aliased_writes:
                process.watch(statement)
            if statement.function != "the module":
                self._assigned |= statement.direct_writes

    @property
    def owners(self) -> dict[int, str]:
        """The server of each port, which gives an address among the values its meaning."""
        return self._process.around.network.owners

    def find_servicers(self, paths: Collection[str]) -> None:
        """Also read the objects that handle these RPCs. The process must listen by now."""
        for listener in self._process.around.network.listeners.values():
            if listener.process is not self._process:
                continue
            for servicer in map(listener.servicer_of, paths):
                is_known = any(servicer is known for known in self.servicers)
                if servicer is not None and not is_known:
                    self.servicers.append(servicer)

    def see(self, statement: Statement) -> None:
        """Take a statement that the process is about to run."""
        for name in statement.source.writes | statement.source.aliased_writes:
            self._writes[name] += 1
            if self._writes[name] <= _MOST_WRITES:
                if name in self._writers:
                    self._note_values_of(name)
                self._writers[name] = statement
            else:
                self._writers.pop(name, None)

    def _note_values_of(self, last_name: str) -> None:
        """Note what has become of the variables with this name, before one changes again."""
        for name, _, key, value, is_holder in self.all():
            if key == last_name and not is_holder and (text := self.describe(value)):
                self._note(name, text)

    def _note(self, name: str, text: str) -> None:
        old = self._between.get(name) or self.texts.get(name, "")
        if text != old:
            self._between[name] = text
            self._changes.append(Change(name, old, text, self._writer_of(name, text)))

    def update(self) -> list[Change]:
        """Read the variables anew, and return their changes since the last time."""
        texts = {}
        for name, _, _, value, is_holder in self.all():
            if not is_holder and (text := self.describe(value)):
                texts[name] = text
                self._note(name, text)
        if texts != self.texts:  # Otherwise its users can share the old one.
            self.texts = texts
        order = {name: place for place, name in enumerate(texts)}
        changes = sorted(self._changes, key=lambda change: order.get(change.name, 0))
        self._changes.clear()
        self._between.clear()
        self._writes.clear()
        self._writers.clear()
        return changes

    def _writer_of(self, name: str, text: str) -> Statement | None:
        if _last_part(name) in self._writes:
            return self._writers.get(_last_part(name))
        listed = set(map(_last_part, self.texts))
        for field, writer in self._writers.items():  # as `next_index` in a list of peers
            if field not in listed and (f"{field}=" in text or f"{field!r}:" in text):
                return writer
        return None

    # Names

    def all(self) -> Iterator[Variable]:
        seen = set(map(id, self.servicers))
        taken: set[str] = set()
        roots = [
            (type(servicer).__name__, servicer, attributes_of(servicer))
            for servicer in self.servicers
        ]
        for name, module in self._process.own_modules.items():
            if "_pb2" not in name:
                roots.append((name, vars(module), vars(module)))
        for root, owner, members in roots:
            for variable in self._members("", owner, members, seen, _DEPTH):
                name = variable.name
                yield variable._replace(name=f"{root}.{name}") if name in taken else variable
                if not variable.is_holder:
                    taken.add(name)

    def _members(
        self, prefix: str, owner: object, members: dict[str, Any], seen: set[int], depth: int
    ) -> Iterator[Variable]:
        for key, value in members.items():
            is_unassigned = key.isupper() and key not in self._assigned
            is_constant = is_unassigned and type(value) in (*PLAIN, float, list)
            if is_constant or _INTERNAL.fullmatch(key):
                continue
            inner = self._namespace(value) if depth else None
            yield Variable(prefix + key, owner, key, value, is_holder=inner is not None)
            if inner is not None and id(value) not in seen:
                seen.add(id(value))
                yield from self._members(f"{prefix}{key}.", value, inner, seen, depth - 1)

    def _namespace(self, value: Any) -> dict[str, Any] | None:
        """Return the members of a value that only holds other variables."""
        kind = type(value)
        if kind in PLAIN:
            return None
        if kind is dict:  # as with `state["term"] += 1`
            if self._assigned.isdisjoint(key for key in value if type(key) is str):
                return None
            is_named = all(type(key) is str and key.isidentifier() for key in value)
            return value if is_named else None
        if issubclass(kind, type):
            is_record = dataclasses.is_dataclass(value) or issubclass(value, enum.Enum | tuple)
            if is_record or not self._process.defines(value):
                return None
            return {name: member for name, member in vars(value).items() if name in self._assigned}
        is_value = issubclass(kind, (enum.Enum, Message, dict, *CONTAINERS))
        return attributes_of(value) if self._process.defines(kind) and not is_value else None

    # Values

    def symbol(self, value: Any) -> str:
        """Like `describe`, but one of the program's own objects is known only by its class."""
        kind = type(value)
        is_object = self._process.defines(kind) and not issubclass(
            kind, (enum.Enum, *CONTAINERS, dict)
        )
        return f"<{kind.__name__}>" if is_object else self.describe(value)

    def _own_attributes_of(self, value: object) -> dict[str, Any] | None:
        return attributes_of(value) if self._process.defines(type(value)) else None

    def _message(self, message: Any, depth: int) -> str:
        """A log has many messages that never change, and to serialize one is faster."""
        key = type(message), message.SerializePartialToString(), depth
        if key not in self._messages:
            self._messages[key] = super()._message(message, depth)
        return self._messages[key]


def _last_part(name: str) -> str:
    return name.rpartition(".")[2]
