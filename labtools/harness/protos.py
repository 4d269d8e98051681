"""A submission's .proto files: compile them, and call the services that they describe."""

import base64
import contextlib
import re
import shutil
import subprocess
import sys
from pathlib import Path

import grpc
from google.protobuf.descriptor import MethodDescriptor

from labtools.datatypes.files import is_library, sources
from labtools.harness.verdicts import require
from labtools.records.methods import find_method, load_methods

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
        self.methods = load_methods(compiled["described"])
        self.complaint = compiled["complaint"]  # the compiler's messages

    def find(self, word: str, expected: str) -> MethodDescriptor:
        """Return the method with this word in its name; raise Failed if there is none.

        The word may be a pattern. `expected` ends with the task's name for the method, as in
        "the RPC AppendEntries". Of several methods, the one with that name wins, else the shortest.
        """
        method = find_method(self.methods, word, expected.rpartition(" ")[2])
        seen = f"the methods {[m.name for m in self.methods]} {self.complaint}"
        require(method, f"{expected} in the .proto", seen, certain=True)
        assert method
        return method


def _own_import(path: Path, stem: str) -> re.Match | None:
    form = rf"^(?:from \S+ )?import {re.escape(stem)}_pb2 as "
    with contextlib.suppress(OSError):
        return re.search(form, path.read_text(errors="replace"), re.M)
    return None


def status_of(error: grpc.RpcError) -> str:
    """Return why a call has failed."""
    return f"{error.code().name}: {error.details()}"
