"""Find the three functions in the student's .proto, and read and write their messages."""

import contextlib
import re
import string
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from google.protobuf.descriptor import Descriptor, FieldDescriptor, MethodDescriptor
from google.protobuf.message import Message

from labtools.author import Scene, fill, flat, unfold
from labtools.checks import primes

NAMES = {"reverse": "rev", "split": "spl", "isprime": "prim"}  # what a method's name contains
DELIMITER = re.compile(r"(?i)del|sep")


@dataclass
class Habits:
    """What the gate has seen of the server."""

    takes_lines: bool = False
    served: list[str] = field(default_factory=list)  # the functions that answer


def takes_lines(scene: Scene) -> bool:
    """Tell whether the server has one method for all three functions, which takes typed lines."""
    return scene.known(Habits).takes_lines


def method_of(scene: Scene, function: str) -> MethodDescriptor:
    """Return a function's method: by its name, else by the order of the task's three."""
    methods: list[MethodDescriptor] = scene.services.methods
    if takes_lines(scene):
        return methods[0]
    is_named = any(NAMES[function] in method.name.lower() for method in methods)
    if len(methods) == 3 and not is_named:
        return methods[list(NAMES).index(function)]
    return scene.services.find(NAMES[function], f"a function {function}")


def values(messages: Iterable[Message]) -> list[object]:
    """Return the values of all fields, in order."""
    return flat([unfold(message) for message in messages])


def texts(messages: Iterable[Message]) -> list[str]:
    """Return the values of the text fields, in order."""
    return [value for value in values(messages) if isinstance(value, str)]


def parts(messages: Sequence[Message]) -> list[str]:
    """Return the parts in the replies of split: their list, or without one, all their texts."""
    unfolded = [value for message in messages for value in unfold(message)]
    lists = [value for value in unfolded if isinstance(value, list)]
    return [value for value in flat(lists) if isinstance(value, str)] or texts(messages)


def verdicts(messages: Iterable[Message]) -> list[bool]:
    """Return what the replies of isprime say, in words or else as booleans."""
    said = [primes.verdict(line) for text in texts(messages) for line in text.splitlines()]
    flags = [value for value in values(messages) if isinstance(value, bool)]
    return [verdict for verdict in said if verdict is not None] or flags


def build(kind: Descriptor, single: Sequence[object], many: Sequence[object] = ()) -> Message:
    """Return a message with `single` in its plain fields, and `many` in a repeated one."""
    message: Message = fill(kind, single)
    for descriptor, value in zip(_fields_in_order(kind), unfold(message), strict=True):
        if isinstance(value, list):
            is_text = descriptor.type == FieldDescriptor.TYPE_STRING
            with contextlib.suppress(TypeError, AttributeError):  # it is for something else
                getattr(message, descriptor.name).extend(map(str, many) if is_text else many)
    return message


def _fields_in_order(kind: Descriptor) -> list[FieldDescriptor]:
    return sorted(kind.fields, key=lambda descriptor: descriptor.number)


def in_order(method: MethodDescriptor, arguments: Sequence[str]) -> list[str]:
    """Swap the text and the delimiter, if the method's request has the delimiter first."""
    fields = _fields_in_order(method.input_type)
    # A first field such as `delimited_text` is the text, if a later one names the delimiter.
    named = [descriptor for descriptor in fields if DELIMITER.match(descriptor.name)]
    is_swapped = bool(fields) and named == fields[:1]
    return list(reversed(arguments) if is_swapped else arguments)


def text_and_delimiter(method: MethodDescriptor, arguments: Sequence[str]) -> tuple[str, str]:
    """Return the two among the texts of a request; "" stands for one that is missing."""
    padded = [*in_order(method, arguments), "", ""]
    return padded[0], padded[1]


def some_words(scene: Scene, count: int) -> list[str]:
    """Return random words; the digits keep them apart from commands and labels."""
    letters = ("".join(scene.random.sample(string.ascii_lowercase, 4)) for _ in range(count))
    return [f"w{k}{word}z" for k, word in enumerate(letters)]
