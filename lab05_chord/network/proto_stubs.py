# Shared, so that each lab runs alone: edit lab05_chord/network/proto_stubs.py, run `make copies`.
"""Compile the lab's .proto in place, when its stubs are missing or stale.

For service.proto that does the same as this command, and then adds a last line to each stub. The
line has a checksum of the .proto and of the stub itself, and the versions of the compiler and of
protobuf. A stub whose last line does not fit is written anew, so do not edit one.

    python3 -m grpc_tools.protoc -I. --python_out=. --grpc_python_out=. --pyi_out=. service.proto
"""

import contextlib
import hashlib
import importlib.util
import os
import re
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

import google.protobuf
import grpc_tools.grpc_version  # without the compiler, which is grpc_tools.protoc

_FOLDER = Path(__file__).resolve().parent.parent  # the lab's
_ENDINGS = "_pb2.py", "_pb2_grpc.py", "_pb2.pyi"
_OUTPUTS = "--python_out", "--grpc_python_out", "--pyi_out"
_IMPORT = re.compile(rb"""\bimport[\w\s]*["'](.+?)["']""")
_STRING_OR_COMMENT = re.compile(rb"""(?s)((["'])(?:\\.|[^\\])*?\2)|//[^\n]*|/\*.*?\*/""")
_ROOM = 200_000  # bytes; three times what the stubs of any lab need
_LOCK = threading.RLock()  # The working directory and sys.path belong to all threads.
_UPGRADE = "in a virtual environment, run `python3 -m pip install --upgrade grpcio-tools`"


@contextlib.contextmanager
def up_to_date(filename: str) -> Iterator[None]:
    """Let the block import the stubs of a .proto: `with up_to_date("a.proto"): import a_pb2`.

    If the lab's folder is read-only, the stubs are in a temporary one until the block ends.

    Raises:
        ImportError: there are no stubs, or they cannot be imported. Its `path` is the .proto.
    """
    with _LOCK, contextlib.ExitStack() as cleanup:
        try:
            folder = str(_folder_with_stubs(filename, cleanup))
            sys.path.insert(0, folder)
            cleanup.callback(sys.path.remove, folder)
        except (OSError, ValueError) as error:
            raise ImportError(f"cannot compile {filename}: {error}", path=filename) from None
        # Python may have listed the folder before this script, or another one, wrote the stubs.
        importlib.invalidate_caches()
        try:
            yield
        except Exception as error:  # A stub refuses a grpcio or protobuf older than its compiler.
            problem = f"cannot import the stubs of {filename}; {_UPGRADE}: {error}"
            raise ImportError(problem, path=filename) from error


def _folder_with_stubs(filename: str, cleanup: contextlib.ExitStack) -> Path:
    sources = _sources(filename)
    source = b"".join(sources.values())
    names = [name.removesuffix(".proto") + ending for name in sources for ending in _ENDINGS]
    if all(_is_fresh(_FOLDER / name, source) for name in names):
        return _FOLDER
    temporary = _temporary_folder(cleanup)
    _compile(list(sources), temporary)
    try:
        for name in names:
            code = (temporary / name).read_bytes()
            _replace(_FOLDER / name, code + _stamp(code, source))
    except OSError:
        return temporary
    return _FOLDER


def _sources(filename: str) -> dict[str, bytes]:
    """Return the text of a .proto, and of those in the lab's folder that it imports, by name."""
    sources = {}
    waiting = [filename]
    for name in waiting:
        sources[name] = (_FOLDER / name).read_bytes()
        without_comments = _STRING_OR_COMMENT.sub(rb"\1 ", sources[name])
        for imported in map(os.fsdecode, _IMPORT.findall(without_comments)):
            if imported not in waiting and (_FOLDER / imported).is_file():
                waiting.append(imported)
    return sources


def _stamp(code: bytes, source: bytes) -> bytes:
    """Return the last line for a stub with this code, which the compiler has made of `source`."""
    checksum = hashlib.sha256(source + code).hexdigest()[:16]
    version = grpc_tools.grpc_version.VERSION
    tools = f"grpcio-tools {version}, protobuf {google.protobuf.__version__}"
    return f"# Checksum {checksum}, by {tools}\n".encode()


def _is_fresh(stub: Path, source: bytes) -> bool:
    try:
        lines = stub.read_bytes().splitlines(keepends=True)
    except OSError:
        return False
    code = b"".join(lines[:-1])
    return lines[-1:] == [_stamp(code, source)]


def _temporary_folder(cleanup: contextlib.ExitStack) -> Path:
    """Return an empty folder with room for the stubs: in the system's place, or else in the lab's.

    The room is tried out first, since the compiler fails alike for a full disk and for a typo.
    """
    for parent in (None, _FOLDER):
        with contextlib.suppress(OSError):
            folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(dir=parent)))
            with tempfile.TemporaryFile(dir=folder) as probe:
                probe.write(bytes(_ROOM))
            return folder
    # Less room may do. If not, the compiler says so.
    return Path(cleanup.enter_context(tempfile.TemporaryDirectory()))


def _compile(names: list[str], target: Path) -> None:
    from grpc_tools import protoc  # only now: it takes much time and memory

    # The compiler would read a ":" or "=" in a folder's name as a separator. So the sources have
    # relative paths, and a ":" before the target ends the list of options, which is empty.
    with working_directory(_FOLDER):
        includes = [f"-I{folder}" for folder in (".", *well_known_protos())]
        outputs = [f"{option}=:{target}" for option in _OUTPUTS]
        if protoc.main(["protoc", *includes, *outputs, *names]):
            raise ValueError("see the compiler's message above")


def _replace(path: Path, content: bytes) -> None:
    """Replace a stub in one step, since other scripts may be writing or importing it now."""
    partial = path.with_name(f"{path.name}.{os.urandom(4).hex()}")
    try:
        partial.write_bytes(content)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)
    # Python would keep the old bytecode for a file of the same size from the same second.
    Path(importlib.util.cache_from_source(str(path))).unlink(missing_ok=True)


def well_known_protos() -> list[str]:
    """Return the folder with google/protobuf/empty.proto and its like, if it has an ASCII path."""
    folder = str(Path(grpc_tools.__file__).with_name("_proto"))
    with contextlib.suppress(ValueError):  # it is on another drive
        folder = os.path.relpath(folder)
    return [folder] if folder.isascii() else []


@contextlib.contextmanager
def working_directory(folder: Path) -> Iterator[None]:
    """Like contextlib.chdir, but also from a directory that has been deleted."""
    before: int | str
    try:
        before = os.open(".", os.O_RDONLY)
    except PermissionError:  # on Windows, or in the home of another user
        before = os.getcwd()
    os.chdir(folder)
    try:
        yield
    finally:
        with contextlib.suppress(PermissionError):  # no file in it can be used either
            os.chdir(before)
        if isinstance(before, int):
            os.close(before)
