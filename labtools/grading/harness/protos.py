"""A submission's .proto files: compile them, and call the services that they describe.

Students choose the names. So a method is found by a word in its name, and a field by its order and
type.
"""

import base64
import contextlib
import functools
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor, MethodDescriptor

from labtools.grading.common.files import is_library, sources
from labtools.grading.harness.verdicts import require

UNSIGNED = {FieldDescriptor.CPPTYPE_UINT32, FieldDescriptor.CPPTYPE_UINT64}
NUMBERS = UNSIGNED | {
    FieldDescriptor.CPPTYPE_INT32,
    FieldDescriptor.CPPTYPE_INT64,
    FieldDescriptor.CPPTYPE_DOUBLE,
    FieldDescriptor.CPPTYPE_FLOAT,
}
IMPORTED_STUB = re.compile(rb"(?m)(?:^\s*from|\bimport|,) +(?:\w+\.)*(\w+)_pb2_grpc\b(?!\.)")
SILENCE = grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED  # no reply has come
# How large a message or its metadata may be is for the programs to decide.
NO_SIZE_LIMITS = [("grpc.max_receive_message_length", -1), ("grpc.max_metadata_size", 2**24)]
CHANNEL_OPTIONS = [
    *NO_SIZE_LIMITS,
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_reconnect_backoff_ms", 100),
    ("grpc.initial_reconnect_backoff_ms", 100),
]


def compile_all(folder: Path) -> dict:
    """Generate the Python files of each .proto; return the descriptors and errors as JSON data."""
    described, complaint = [], ""
    for proto in _own_protos(folder):
        try:
            proto = _as_imported(proto, folder)
            described.append(base64.b64encode(_generate(proto, folder)).decode())
        except subprocess.CalledProcessError as error:
            complaint += error.stderr.decode(errors="replace")
    return {"described": described, "complaint": complaint}


def _own_protos(folder: Path) -> list[Path]:
    return sorted(p for p in folder.rglob("*.proto") if not is_library(p.relative_to(folder)))


def _as_imported(proto: Path, folder: Path) -> Path:
    """Return the only .proto file under the name that the scripts import.

    Students rename the file when they hand it in, and their old stubs hide that from them.
    """
    code = b"\n".join(path.read_bytes() for path in sources(folder))
    stems = {stem.decode() for stem in IMPORTED_STUB.findall(code)}
    if len(stems) != 1 or proto.stem in stems or len(_own_protos(folder)) > 1:
        return proto
    return proto.rename(proto.with_stem(stems.pop()))


def _generate(proto: Path, folder: Path) -> bytes:
    """Generate the Python files beside the .proto file, and replace older ones elsewhere.

    Return the descriptors of its imports and, last, of the file itself.
    """
    stubs = [f"{proto.stem}_pb2.py", f"{proto.stem}_pb2_grpc.py"]
    old = [path for name in stubs for path in folder.rglob(name)]
    imports = [found[0] for path in old if (found := _own_import(path, proto.stem))]
    described = proto.with_suffix(".described")
    # A process of its own, since protoc writes its errors past sys.stderr. It does not run in the
    # submission's folder, from which `-m` would import.
    command = [sys.executable, "-m", "grpc_tools.protoc", f"-I{proto.parent}", "--include_imports"]
    command += [f"--python_out={proto.parent}", f"--grpc_python_out={proto.parent}"]
    command += [f"--descriptor_set_out={described}", str(proto)]
    subprocess.run(command, cwd=sys.prefix, input=b"", capture_output=True, check=True)
    made = proto.parent / stubs[1]
    if imports and (line := _own_import(made, proto.stem)):  # in a package of the student's
        made.write_bytes(made.read_bytes().replace(line[0].encode(), imports[0].encode(), 1))
    for path in old:
        if path.parent != proto.parent:
            with contextlib.suppress(OSError):
                shutil.copy(proto.parent / path.name, path)
    descriptors = described.read_bytes()
    described.unlink()
    return descriptors


class Services:
    """The services that a submission describes, from its folder or the result of `compile_all`."""

    def __init__(self, source: Path | dict):
        compiled = compile_all(source) if isinstance(source, Path) else source
        self.methods: list[MethodDescriptor] = []
        self.complaint = compiled["complaint"]  # the compiler's messages
        for described in compiled["described"]:
            methods, _classes = _load(described)
            self.methods += methods

    def find(self, word: str, expected: str) -> MethodDescriptor:
        """Return the method with this word in its name; raise Failed if there is none.

        The word may be a pattern. `expected` ends with the task's name for the method, as in
        "the RPC AppendEntries". Of several methods, the one with that name wins, else the shortest.
        """
        named = [m for m in self.methods if re.search(word, plain_name(m.name))]
        seen = f"the methods {[m.name for m in self.methods]} {self.complaint}"
        require(named, f"{expected} in the .proto", seen, certain=True)
        task = expected.rpartition(" ")[2]
        exact = [m for m in named if plain_name(m.name) == plain_name(task)]
        return min(exact or named, key=lambda method: (method.name != task, len(method.name)))


def plain_name(name: str) -> str:
    """Return a name in a form that is the same for GetLeader and get_leader."""
    return name.lower().replace("_", "")


@functools.cache
def _load(described: str) -> tuple[list[MethodDescriptor], list[type]]:
    """Return the methods of a compiled .proto file, and the classes of all its messages.

    The cache keeps the classes alive, as a generated module does. Otherwise protobuf can hand a
    class to one thread while the garbage collector clears it in another, and the process crashes.
    """
    files = descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(described)).file
    pool, classes = descriptor_pool.DescriptorPool(), list[type]()
    for file in files:
        pool.Add(file)
        classes += _classes_of(pool.FindFileByName(file.name).message_types_by_name.values())
    services = pool.FindFileByName(files[-1].name).services_by_name.values()
    return [method for service in services for method in service.methods], classes


def _classes_of(descriptors: Iterable[Descriptor]) -> Iterator[type]:
    for descriptor in descriptors:
        yield message_factory.GetMessageClass(descriptor)
        yield from _classes_of(descriptor.nested_types)


def _own_import(path: Path, stem: str) -> re.Match | None:
    form = rf"^(?:from \S+ )?import {re.escape(stem)}_pb2 as "
    with contextlib.suppress(OSError):
        return re.search(form, path.read_text(errors="replace"), re.M)
    return None


def fill(descriptor, values: Iterable[object]):
    """Return a message; each value goes to the first free field of its type."""
    message = message_factory.GetMessageClass(descriptor)()
    left = list(values)
    for field in sorted(descriptor.fields, key=lambda field: field.number):
        for place, value in enumerate(left):
            if (fitting := _fitting(field, value)) is not None:
                setattr(message, field.name, fitting)
                del left[place]
                break
    return message


def _fitting(field: FieldDescriptor, value: object):
    """Return the value as the field takes it, or None if it does not fit."""
    if _repeated(field):
        return None
    if field.type == field.TYPE_STRING:
        return str(value)
    if field.type == field.TYPE_BYTES:
        return str(value).encode()
    if field.type == field.TYPE_BOOL:
        return value if isinstance(value, bool) else None
    if field.cpp_type not in NUMBERS or isinstance(value, str):
        return None
    return 0 if field.cpp_type in UNSIGNED and value < 0 else int(value)


def _repeated(field: FieldDescriptor) -> bool:
    if hasattr(field, "is_repeated"):  # protobuf before version 6 has the label only
        return field.is_repeated
    return field.label == FieldDescriptor.LABEL_REPEATED


def unfold(message) -> list[object]:
    """Return a message's values in the order of its fields, and inner messages as lists."""
    found = []
    for field in sorted(message.DESCRIPTOR.fields, key=lambda field: field.number):
        value = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            inner = field.message_type.fields_by_name["value"]
            found.append([[key, _readable(inner, value[key])] for key in sorted(value)])
        elif _repeated(field):
            found.append([_readable(field, item) for item in value])
        else:
            found.append(_readable(field, value))
    return found


def _readable(field: FieldDescriptor, value: object) -> object:
    """Return one value of a field: a message as a list, an enum by its name, bytes as text."""
    if field.message_type:
        return unfold(value)
    if field.enum_type and isinstance(value, int) and value in field.enum_type.values_by_number:
        return field.enum_type.values_by_number[value].name
    return value.decode(errors="replace") if isinstance(value, bytes) else value


def flat(values: list) -> list[object]:
    """Return the values of nested lists as one list."""
    return [x for v in values for x in (flat(v) if isinstance(v, list) else [v])]


def show(message) -> str:
    """Return a message in one line, with the submission's own names: term=3 result=False."""
    fields = sorted(message.DESCRIPTOR.fields, key=lambda field: field.number)
    return " ".join(
        f"{field.name}={_shortened(repr(value))}"
        for field, value in zip(fields, unfold(message), strict=True)
        if not field.has_presence or message.HasField(field.name)
    )


def _shortened(text: str) -> str:
    return text if len(text) <= 80 else f"{text[:77]}..."


def path_of(method: MethodDescriptor) -> str:
    """Return the name of a method on the wire."""
    return f"/{method.containing_service.full_name}/{method.name}"


def status_of(error: grpc.RpcError) -> str:
    """Return why a call has failed."""
    return f"{error.code().name}: {error.details()}"
