# Shared, so that each lab runs alone: edit lab05_chord/proto_stubs.py, then run `make copies`.
"""Compile the .proto of this folder in place, when its stubs are missing or stale.

For service.proto that does the same as this command, and then adds a last line to each stub. The
line tells from which text, and for which versions of the compiler and of protobuf, it was made.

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
import grpc_tools  # an empty package; the compiler is grpc_tools.protoc

_FOLDER = Path(__file__).resolve().parent
_ENDINGS = "_pb2.py", "_pb2_grpc.py", "_pb2.pyi"
_OUTPUTS = "--python_out", "--grpc_python_out", "--pyi_out"
_IMPORT = re.compile(rb"""\bimport[\w\s]*["'](.+?)["']""")
_FIRST_WITH_PYI = [1, 49]  # of grpcio-tools; an older one cannot work at all
_LOCK = threading.RLock()  # The working directory and sys.path belong to all threads.
_UPGRADE = "in a virtual environment, run `python3 -m pip install --upgrade grpcio-tools`"


@contextlib.contextmanager
def up_to_date(filename: str) -> Iterator[None]:
    """Let the block import the stubs of a .proto: `with up_to_date("a.proto"): import a_pb2`.

    If this folder is read-only, the stubs are in a temporary one until the block ends.

    Raises:
        ImportError: there are no stubs, or they cannot be imported. Its `path` is the .proto.
    """
    with _LOCK, contextlib.ExitStack() as cleanup:
        try:
            sys.path.insert(0, folder := str(_folder_with_stubs(filename, cleanup)))
            cleanup.callback(sys.path.remove, folder)
        except (OSError, ValueError) as error:
            raise ImportError(f"cannot compile {filename}: {error}", path=filename) from None
        try:
            yield
        except Exception as error:  # A stub refuses a grpcio or protobuf older than its compiler.
            problem = f"cannot import the stubs of {filename}; {_UPGRADE}: {error}"
            raise ImportError(problem, path=filename) from error


def _folder_with_stubs(filename: str, cleanup: contextlib.ExitStack) -> Path:
    sources, version = _sources(filename), _compiler_version()
    if [int(number) for number in version.split(".")[:2]] < _FIRST_WITH_PYI:
        raise ValueError(f"needs grpcio-tools 1.66 or later, not {version}; {_UPGRADE}")
    digest = hashlib.sha256(b"".join(sources.values())).hexdigest()[:16]
    stamp = f"# From {digest}, by grpcio-tools {version}, protobuf {google.protobuf.__version__}\n"
    names = [name.removesuffix(".proto") + ending for name in sources for ending in _ENDINGS]
    if all(_ends_with(_FOLDER / name, stamp) for name in names):
        return _FOLDER
    temporary = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
    _compile(list(sources), temporary)
    try:
        for name in names:
            _replace(_FOLDER / name, (temporary / name).read_bytes() + stamp.encode())
    except OSError:
        return temporary
    importlib.invalidate_caches()
    return _FOLDER


def _sources(filename: str) -> dict[str, bytes]:
    """Return the text of a .proto, and of those in this folder that it imports, by name."""
    sources, waiting = {}, [filename]
    for name in waiting:
        sources[name] = (_FOLDER / name).read_bytes()
        imported = map(os.fsdecode, _IMPORT.findall(sources[name]))
        waiting += [it for it in imported if it not in waiting and (_FOLDER / it).is_file()]
    return sources


def _compiler_version() -> str:
    try:
        from grpc_tools.grpc_version import VERSION
    except ImportError:  # Old releases lack it. To ask pip's records takes much longer.
        from importlib.metadata import version

        return version("grpcio-tools")
    return VERSION


def _ends_with(path: Path, stamp: str) -> bool:
    try:
        return path.read_text("utf-8", "replace").endswith(stamp)
    except OSError:
        return False


def _compile(names: list[str], target: Path) -> None:
    from grpc_tools import protoc  # only now: it takes much time and memory

    # The compiler would read a ":" or "=" in a folder's name as a separator. So the sources have
    # relative paths, and a ":" before the target ends the list of options, which is empty.
    with working_directory(_FOLDER):
        includes = [f"-I{folder}" for folder in (".", *well_known_protos())]
        if protoc.main(["protoc", *includes, *(f"{out}=:{target}" for out in _OUTPUTS), *names]):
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
    """Like contextlib.chdir of Python 3.11, but also from a directory that has been deleted."""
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
