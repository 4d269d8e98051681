"""What a statement is about to read and write, found by following its names in the live frame.

A place is an attribute or an item of one object, so `node.log`, `self.log` and an alias are the
same. None of the program's code is run for this. `labs check` copies this file into the student's
process, so it imports only the standard library.
"""

import ast
import collections
import contextlib
import datetime
import enum
import functools
import gc
import io
import itertools
import sys
import types
import weakref
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

Key = str | int | tuple[str | int, ...]  # an attribute's name, or an item's key
# Owners of places that are no objects.
LOCAL = 0  # the running call of a function
DISK = -1  # All files of a program count as one place.
# Keys of places that are no single attribute or item.
WHOLE = "[]"  # all items of a collection, or all fields of a message
STATE = "()"  # what the methods of a library's object work on, such as a queue or a future
RESULT = "->"  # what a function of the program returns; the owner is its code

# The methods of libraries that change their object, even where their result is used.
CHANGING_METHODS = {
    *("append", "appendleft", "extend", "insert", "add", "update", "setdefault", "sort"),
    *("pop", "popleft", "popitem", "remove", "discard", "clear", "CopyFrom"),
    *("put", "put_nowait", "set", "set_result", "acquire", "release"),
    *("bind", "connect", "settimeout", "setsockopt", "setsockopt_string", "subscribe"),
}
FILE_CHANGES = {
    *("dump", "flush", "fsync", "open", "rename", "replace", "truncate", "unlink"),
    *("write", "write_bytes", "write_text"),
}
_FILE_EFFECTS = {*FILE_CHANGES, "fdatasync", "execute", "executemany", "commit"}
_FILE_READS = {"load", "read", "readline", "readlines", "read_bytes", "read_text", "execute"}
_READ_MODES = {"r", "rb", "rt"}
_STANDARD_STREAMS = "<stdin>", "<stdout>", "<stderr>"
_TUPLE_FIELD = type(vars(collections.namedtuple("Pair", "first"))["first"])
_FIELDS = _TUPLE_FIELD, types.MemberDescriptorType  # To read one runs no code of the program.
_MEMBERS = 8  # of a collection, that a comprehension is followed through
_LONGEST_KEY = 40  # characters
_UNKNOWN = ...
_Path = ast.Name | ast.Attribute | ast.Subscript
_Comprehension = ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp


class Sort(enum.IntEnum):
    """The sorts of values that matter here."""

    PLAIN = enum.auto()  # It never changes, as a number or a text.
    TIME = enum.auto()
    TUPLE = enum.auto()
    COLLECTION = enum.auto()
    MESSAGE = enum.auto()
    NAMESPACE = enum.auto()  # a module or a class
    FUNCTION = enum.auto()
    OBJECT = enum.auto()


# To look up a member of an enum is slow.
_PLAIN, _TIME, _TUPLE, _COLLECTION, _MESSAGE, _NAMESPACE, _FUNCTION, _OBJECT = Sort


class Place(NamedTuple):
    owner: int  # the number of an object
    key: Key


class Access(NamedTuple):
    place: Place
    variable: Place | None = None  # the attribute or global that is the place, or that holds it
    sort: Sort = Sort.PLAIN  # of what the place holds
    field: str = ""  # of the new message that the value is read for
    waits: bool = False  # It is read when the statement ends, as the result of a future is.

    @property
    def is_time(self) -> bool:
        return self.sort == Sort.TIME

    @property
    def is_reference(self) -> bool:
        """Whether the place only leads to an object, which has the data."""
        return self.place.key != WHOLE and self.sort > Sort.TUPLE


class _Field(NamedTuple):
    """Stands for the value of a message's field. A change inside it is a write of that field."""

    message: object
    name: Key


class Usage(NamedTuple):
    reads: list[Access]
    writes: list[Access]
    objects: list[int]  # all that it names, apart from numbers, texts and the like
    passed: list[int]  # of those, the functions, futures and the like that it hands on


class _Kept:
    """A strong reference to an object that allows no weak one, such as a list."""

    __slots__ = ("thing",)

    def __init__(self, thing: object) -> None:
        self.thing = thing

    def __call__(self) -> object:
        return self.thing


class Numbers:
    """Gives each object a number of its own. An `id` would be used again after the object's end."""

    def __init__(self) -> None:
        self._next = itertools.count(1)
        self._known: dict[int, tuple[int, Callable[[], object]]] = {}
        self._in_use: set[_Kept] = set()  # The program may still have these objects.
        self._unused = _Kept([])

    def go_on_from(self, number: int) -> None:
        self._next = itertools.count(number)

    def of(self, thing: object) -> int:
        number, reference = self._known.get(id(thing), (0, None))
        is_known = reference is not None and reference() is thing
        if _holds_a_file(thing):  # It cannot be kept, so its `id` has to do.
            is_known |= reference is _nothing
            if isinstance(reference, _Kept):  # It has got its file only now.
                self._in_use.discard(reference)
                reference.thing = None
        elif is_known:
            return number
        if not is_known:
            number = next(self._next)
        self._known[id(thing)] = number, self._new_reference(thing)
        return number

    def reference_to(self, thing: object) -> Callable[[], object]:
        """Return a function that gives an object back, or None if that would keep a file open."""
        self.of(thing)
        _, reference = self._known[id(thing)]
        return reference

    def _new_reference(self, thing: object) -> Callable[[], object]:
        if _sort_of(type(thing)) is not _COLLECTION:
            with contextlib.suppress(TypeError):
                return weakref.ref(thing)
        if hasattr(type(thing), "close") or _holds_a_file(thing):
            return _nothing
        kept = _Kept(thing)
        self._in_use.add(kept)
        return kept

    def release_dropped(self) -> None:
        """Let go of what the program has dropped. Call this before each of its statements.

        A file may lie at any depth in such an object, and Python flushes a file when it frees it.
        """
        while dropped := self._dropped():  # One object may have held the next.
            self._in_use.difference_update(dropped)
            for kept in dropped:
                if not _has_only_plain_values(kept.thing):
                    kept.thing = None

    def _dropped(self) -> list[_Kept]:
        alone = sys.getrefcount(self._unused.thing)  # The number depends on Python's version.
        in_use = self._in_use.copy()  # Another thread may add to it.
        return [kept for kept in in_use if sys.getrefcount(kept.thing) == alone]


def _has_only_plain_values(thing: object) -> bool:
    return all(_sort_of(type(member)) in (_PLAIN, _TIME) for member in gc.get_referents(thing))


def _nothing() -> None:
    return None


def _holds_a_file(thing: object) -> bool:
    """Tell whether it is a collection with a file or a socket, as a session may be."""
    if type(thing) not in (dict, list, tuple):
        return False
    return any(hasattr(type(member), "fileno") for member in _members(thing))


def attributes_of(thing: object) -> dict[str, Any]:
    """Return the attributes that an object has stored. No property or `__getattr__` is run."""
    try:
        attributes: dict[str, Any] = object.__getattribute__(thing, "__dict__")
    except AttributeError:
        attributes = {}
    if not hasattr(type(thing), "__slots__"):
        return attributes
    in_slots = {}
    for name, slot in _slots_of(type(thing)):
        with contextlib.suppress(AttributeError):  # The slot may not be set yet.
            in_slots[name] = slot.__get__(thing)
    return in_slots | attributes if in_slots else attributes


def _slots_of(kind: type) -> Iterator[tuple[str, types.MemberDescriptorType]]:
    """Yield the slots of a class and of its bases. `__slots__` lists only a class's own."""
    for base in reversed(kind.__mro__):
        if vars(base).get("__slots__"):
            for name, member in vars(base).items():
                if type(member) is types.MemberDescriptorType:
                    yield name, member


_TYPES = {
    _PLAIN: (type(None), bool, int, str, bytes, enum.Enum, range, type(_UNKNOWN), _Field),
    _TIME: (float, datetime.datetime, datetime.timedelta),
    _TUPLE: (tuple,),
    _COLLECTION: (list, dict, set, frozenset, collections.deque, bytearray),
    _NAMESPACE: (type, types.ModuleType),
    _FUNCTION: (types.FunctionType, types.MethodType, property, staticmethod, classmethod),
}


# By the id of a class, so that none is kept alive. That would keep its program's files open.
_SORTS: dict[int, Sort] = {}


def _sort_of(kind: Any) -> Sort:
    if id(kind) not in _SORTS:
        sorts = (sort for sort, kinds in _TYPES.items() if issubclass(kind, kinds))
        _SORTS[id(kind)] = next(sorts, _MESSAGE if hasattr(kind, "SerializeToString") else _OBJECT)
        weakref.finalize(kind, _SORTS.pop, id(kind), None)
    return _SORTS[id(kind)]


def stored_in(owner: Any, key: Key) -> object:
    """Return what a place holds. For one that cannot be read, that is `...`."""
    kind = type(owner)
    if key == WHOLE:
        return owner
    if issubclass(kind, dict):
        return dict.get(owner, key, _UNKNOWN)
    if isinstance(key, str):
        return _attribute(owner, key)[1]
    is_index = kind in (list, tuple) and isinstance(key, int) and key < len(owner)
    return owner[key] if is_index else _UNKNOWN


def _attribute(owner: Any, name: str) -> tuple[object, object]:
    """Return the object or the class that has an attribute, and its value."""
    is_class = issubclass(type(owner), type)
    if not is_class and name in (attributes := attributes_of(owner)):
        return owner, attributes[name]
    for kind in (owner if is_class else type(owner)).__mro__:
        if name in vars(kind):
            value = vars(kind)[name]
            is_field = type(value) in _FIELDS or value is io.TextIOWrapper.buffer
            if is_field and not is_class:
                # A slot may not be set yet, and a buffer may be detached.
                with contextlib.suppress(AttributeError, ValueError):
                    return owner, value.__get__(owner)
            return kind, value
    return owner, _UNKNOWN


def _members(value: Any) -> Iterator[object]:
    kind = type(value)
    if issubclass(kind, dict):
        return itertools.islice(dict.values(value), _MEMBERS)
    return itertools.islice(value if kind in (tuple, list) else (), _MEMBERS)


@functools.cache
def _operands(node: ast.AST) -> list[ast.expr]:
    """Return the outermost names, paths, calls and the like in a statement or an expression."""
    operands: list[ast.expr] = []
    for child in ast.iter_child_nodes(node):
        if isinstance(child, _Path | ast.Call | ast.Lambda | _Comprehension):
            operands.append(child)
        elif isinstance(child, ast.expr | ast.withitem | ast.keyword):
            operands += _operands(child)
    return operands


# A value that an expression may have, with the variable that it was reached through.
_Found = tuple[Any, Place | None]
# A place, as its owner and its key, with its value and its variable.
_Slot = tuple[object, Key, object, Place | None]


class Reader:
    """Finds the usage of the statements that one frame is about to run.

    Args:
        is_own: tells whether a file is one of the program's.
    """

    def __init__(
        self, frame: types.FrameType, numbers: Numbers, is_own: Callable[[str], bool]
    ) -> None:
        self.usage = Usage([], [], [], [])
        self.written: dict[Place, object] = {}  # the owner of each place that is written
        variables = frame.f_locals
        self.locals = {} if variables is frame.f_globals else dict(variables)
        self._frame = frame
        self._numbers = numbers
        self._is_own = is_own
        self._bound: dict[str, list[_Found]] = {}  # by comprehensions and lambdas
        self._collections: list[object] = []  # that have been read so far
        self._effect: ast.expr | None = None  # the call whose result the statement does not use
        self._field = ""
        self._waits = False

    def arguments(self) -> list[int]:
        """Return the objects that a new frame has got."""
        for value in self.locals.values():
            self._note_object(value)
        return self.usage.objects

    def read(self, statement: ast.AST) -> Usage:
        """Add a simple statement, or the head of a compound one."""
        if isinstance(statement, ast.Expr):
            value = statement.value
            self._effect = value.value if isinstance(value, ast.Await) else value
        elif isinstance(statement, ast.AugAssign):
            self._pass(self._path(statement.target))
        elif isinstance(statement, ast.For):
            for member in self._members_of(statement.iter):
                self._note_object(member, is_passed=True)
        for operand in _operands(statement):
            self._use(operand)
        return self.usage

    # Expressions

    def _use(self, node: ast.expr) -> None:
        if isinstance(node, _Path):
            if type(node.ctx) is ast.Load:
                self._pass(self._path(node))
            else:
                for owner, key, _, variable in self._places(node):
                    self._write(owner, key, variable)
            return
        if isinstance(node, ast.Call):
            self._call(node)
            return
        if isinstance(node, ast.Lambda):
            self._bound |= {argument.arg: [] for argument in node.args.args}
        elif isinstance(node, _Comprehension):
            for generator in node.generators:
                self._bind(generator)
        for operand in _operands(node):
            self._use(operand)

    def _bind(self, generator: ast.comprehension) -> None:
        """Let each name that a comprehension binds stand for the members of what it reads."""
        members: list[_Found] = [(member, None) for member in self._members_of(generator.iter)]
        for target in ast.walk(generator.target):
            if isinstance(target, ast.Name):
                self._bound[target.id] = members
        for condition in generator.ifs:
            self._use(condition)

    def _members_of(self, node: ast.expr) -> list[object]:
        """Return some members of the collections in an expression such as `peers.values()`."""
        start = len(self._collections)
        self._use(node)
        return [member for value in self._collections[start:] for member in _members(value)]

    def _pass(self, values: list[_Found]) -> None:
        """Take values that are used as a whole, as an argument or an operand is."""
        for value, variable in values:
            self._read_content(value, variable)
            self._note_object(value, is_passed=True)

    def _read_content(self, value: object, variable: Place | None) -> str:
        """Return the key of what is in a value, if that can change."""
        sort = _sort_of(type(value))
        if sort not in (_COLLECTION, _MESSAGE, _OBJECT):
            return ""
        key = STATE if sort is _OBJECT else WHOLE
        place = Place(self._numbers.of(value), key)
        waits = self._waits or sort is _OBJECT
        self.usage.reads.append(Access(place, variable, _PLAIN, self._field, waits))
        if sort is _COLLECTION:
            self._collections.append(value)
        return key

    def _call(self, call: ast.Call) -> None:
        function = call.func
        if isinstance(function, ast.Attribute):
            name = function.attr
            receivers = self._path(function.value)
            callees = self._read_places(self._places_in(receivers, function))
        else:
            name = function.id if isinstance(function, ast.Name) else ""
            receivers = []
            callees = self._path(function)
        if not any(self._own_code(callee) for callee, _ in callees):
            self._call_library(call, name, receivers)
        outer_field = self._field
        outer_waits = self._waits
        self._waits |= name == "wait_for"
        for argument in call.args:
            self._use(argument)
        for keyword in call.keywords:
            if any(_is_class_of_message(callee) for callee, _ in callees):
                self._field = outer_field or keyword.arg or ""
            self._use(keyword.value)
        self._field = outer_field
        self._waits = outer_waits

    def _call_library(self, call: ast.Call, name: str, receivers: list[_Found]) -> None:
        """A call whose result is dropped is made for its effect, as in `entries.reverse()`."""
        is_effect = call is self._effect
        for receiver, variable in receivers:
            if type(receiver) is _Field and name in CHANGING_METHODS:
                self._write(receiver.message, receiver.name, variable)
            key = self._read_content(receiver, variable)
            # What a socket sends, or a thread waits for, does not come back out of it.
            if key and (name in CHANGING_METHODS or (is_effect and key == WHOLE)):
                self._write(receiver, key, variable)
        if name == "replace" and not is_effect:  # It is that of a text or a record.
            return
        if any(_is_stream_without_a_file(receiver) for receiver, _ in receivers):
            return
        is_read = name in _FILE_READS or (name == "open" and _opens_to_read(call))
        if name in _FILE_EFFECTS and (is_effect or not is_read):
            self.usage.writes.append(Access(Place(DISK, WHOLE)))
        elif is_read:
            self.usage.reads.append(Access(Place(DISK, WHOLE), field=self._field))

    # Paths, such as `self.peers[peer].next_index`

    def _path(self, node: ast.expr) -> list[_Found]:
        """Read a path, and return the values that it may have."""
        if type(node) is ast.Name and node.id in self._bound:
            return self._bound[node.id]
        if isinstance(node, _Path):
            return self._read_places(self._places(node))
        self._use(node)
        return []

    def _read_places(self, places: list[_Slot]) -> list[_Found]:
        values = []
        for owner, key, value, variable in places:
            sort = _sort_of(type(value))
            if sort is _FUNCTION and (code := self._own_code(value)):
                result = Place(self._numbers.of(code), RESULT)
                self.usage.reads.append(Access(result, field=self._field))
            is_definition = sort in (_FUNCTION, _NAMESPACE) and variable and variable.key == key
            if not is_definition:
                place = Place(self._owner_number(owner), key)
                access = Access(place, variable, sort, self._field, self._waits)
                self.usage.reads.append(access)
            if key != WHOLE:
                self._note_object(value)
                values.append((value, variable))
        return values

    def _places(self, node: _Path) -> list[_Slot]:
        """Return the places that a path may end at. All before its last part is read."""
        if not isinstance(node, ast.Name):
            return self._places_in(self._path(node.value), node)
        name = node.id
        code = self._frame.f_code
        if name in code.co_varnames or name in code.co_cellvars or name in code.co_freevars:
            return [(self.locals, name, self.locals.get(name, _UNKNOWN), None)]
        variables = self._frame.f_globals
        return [self._variable(variables, name, variables.get(name, _UNKNOWN))]

    def _places_in(self, owners: list[_Found], node: ast.Attribute | ast.Subscript) -> list[_Slot]:
        is_attribute = isinstance(node, ast.Attribute)
        key: Key
        if isinstance(node, ast.Attribute):
            key = self._stored_name(node.attr)
        else:
            key = self._key(node.slice)
        places: list[_Slot] = []
        for owner, variable in owners:
            sort = _sort_of(type(owner))
            if type(owner) is _Field:
                places.append((owner.message, owner.name, owner, variable))
            elif sort in (_PLAIN, _TIME) or (is_attribute and sort is _COLLECTION):
                continue
            elif sort is _MESSAGE:
                places.append((owner, key, _Field(owner, key), variable))
            elif issubclass(type(owner), types.ModuleType):
                places.append(self._variable(vars(owner), key, stored_in(vars(owner), key)))
            elif is_attribute:
                holder, value = _attribute(owner, str(key))
                is_stored = type(node.ctx) is ast.Store
                places.append(self._variable(owner if is_stored else holder, key, value))
            elif str(key).isidentifier() and type(getattr(node, "slice", None)) is ast.Constant:
                places.append(self._variable(owner, key, stored_in(owner, key)))  # `state["term"]`
            else:
                places.append((owner, key, stored_in(owner, key), variable))
        return places

    def _variable(self, owner: object, key: Key, value: object) -> _Slot:
        return owner, key, value, Place(self._numbers.of(owner), key)

    def _key(self, index: ast.expr) -> Key:
        """Return the key of a subscript, or WHOLE if it would have to be computed."""
        keys: list[Any] = [value for value, _ in self._path(index)]
        if isinstance(index, ast.Constant):
            keys = [index.value]
        if len(keys) != 1:
            return WHOLE
        key = keys[0]
        parts = key if type(key) is tuple else [key]  # A socket's address is a tuple.
        return key if all(map(_is_plain_key, parts)) else WHOLE

    def _stored_name(self, attribute: str) -> str:
        """In a class, Python stores `__log` as `_Server__log`."""
        if not attribute.startswith("__") or attribute.endswith("__"):
            return attribute
        names = self._frame.f_code.co_names
        return next((name for name in names if name.endswith(attribute)), attribute)

    def _write(self, owner: object, key: Key, variable: Place | None) -> None:
        place = Place(self._owner_number(owner), key)
        sort = _sort_of(type(stored_in(owner, key)))
        self.usage.writes.append(Access(place, variable, sort))
        self.written[place] = owner

    # Objects

    def _owner_number(self, owner: object) -> int:
        return LOCAL if owner is self.locals else self._numbers.of(owner)

    def _own_code(self, value: Any) -> types.CodeType | None:
        if type(value) is property:
            value = value.fget
        elif type(value) in (types.MethodType, staticmethod, classmethod):
            value = value.__func__
        is_own = type(value) is types.FunctionType and self._is_own(value.__code__.co_filename)
        return value.__code__ if is_own else None

    def _note_object(self, value: Any, is_passed: bool = False) -> None:
        sort = _sort_of(type(value))
        if sort is _TUPLE:
            for member in _members(value):
                self._note_object(member, is_passed)
            return
        if sort in (_PLAIN, _TIME, _NAMESPACE):
            return
        # A bound method is a new object each time.
        thing = self._own_code(value) if sort is _FUNCTION else value
        if thing is None:
            return
        number = self._numbers.of(thing)
        self.usage.objects.append(number)
        is_for_work = callable(value) or hasattr(type(value), "cancel")
        if is_passed and is_for_work and type(value) is not property:
            self.usage.passed.append(number)


def _is_plain_key(key: object) -> bool:
    if type(key) is str:
        return len(key) < _LONGEST_KEY
    return type(key) is int and key >= 0


def _is_stream_without_a_file(value: object) -> bool:
    """Tell whether it has the methods of a file, but saves nothing, as stdout does."""
    kind = type(value)
    if issubclass(kind, io.StringIO | io.BytesIO) or kind.__module__ == "logging":
        return True
    if not issubclass(kind, io.IOBase):
        return False
    try:
        return getattr(value, "name", None) in _STANDARD_STREAMS
    except ValueError:  # It has been detached from its buffer.
        return False


def _opens_to_read(call: ast.Call) -> bool:
    """The mode of `open` comes second, and that of `Path.open` first; `os.open` has flags."""
    after_path = call.args[1:] if isinstance(call.func, ast.Name) else call.args
    named = [keyword.value for keyword in call.keywords if keyword.arg == "mode"]
    modes = [*after_path, *named]
    return all(isinstance(mode, ast.Constant) and mode.value in _READ_MODES for mode in modes)


def _is_class_of_message(value: object) -> bool:
    return issubclass(type(value), type) and _sort_of(value) is _MESSAGE
