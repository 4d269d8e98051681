"""The RPCs of compiled .proto files. Students choose the names, so an RPC is found by a word."""

import base64
import functools
import re
from collections.abc import Iterable, Iterator

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.descriptor import Descriptor, MethodDescriptor


def load_methods(files: Iterable[str]) -> list[MethodDescriptor]:
    """Return the RPCs of .proto files, each given as its descriptor set in base64."""
    found = []
    for described in files:
        methods, _classes = _load(described)
        found += methods
    return found


@functools.cache
def _load(described: str) -> tuple[list[MethodDescriptor], list[type]]:
    """Return the methods of a compiled .proto file, and the classes of all its messages.

    The cache keeps the classes alive, as a generated module does. Otherwise protobuf can hand a
    class to one thread while the garbage collector clears it in another, and the process crashes.
    """
    files = descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(described)).file
    pool = descriptor_pool.DescriptorPool()
    classes: list[type] = []
    for file in files:
        pool.Add(file)
        classes += _classes_of(pool.FindFileByName(file.name).message_types_by_name.values())
    services = pool.FindFileByName(files[-1].name).services_by_name.values()
    return [method for service in services for method in service.methods], classes


def _classes_of(descriptors: Iterable[Descriptor]) -> Iterator[type]:
    for descriptor in descriptors:
        yield message_factory.GetMessageClass(descriptor)
        yield from _classes_of(descriptor.nested_types)


def find_method(methods: list[MethodDescriptor], word: str, name: str) -> MethodDescriptor | None:
    """Return a method with this word in its name. The word may be a pattern.

    Args:
        name: the task's name for the method. Of several, the one with that name wins, else the
            shortest.
    """
    named = [method for method in methods if re.search(word, plain_name(method.name))]
    exact = [method for method in named if plain_name(method.name) == plain_name(name)]
    candidates = exact or named
    return min(candidates, key=lambda method: (method.name != name, len(method.name)), default=None)


def plain_name(name: str) -> str:
    """Return a name in a form that is the same for GetLeader and get_leader."""
    return name.lower().replace("_", "")


def path_of(method: MethodDescriptor) -> str:
    """Return the name of a method on the wire."""
    return f"/{method.containing_service.full_name}/{method.name}"
