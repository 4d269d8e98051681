"""Find the script of a Raft server, also in a project that is not laid out like our labs."""

import contextlib
import re
from pathlib import Path

from labtools import lab_folder
from labtools.common.words import listed, no_folder
from labtools.datatypes.files import work_files
from labtools.grading.submissions import Found
from labtools.rules.start_advice import Start

_SCRIPT = "server.py"
_SERVES = re.compile(rb"\b(grpc|aio)\.server\(")
_IS_RUN = re.compile(rb"__main__|\bargv\b|\bparse_args\b")
_OF_TESTS = re.compile(r"(^|/)(tests?/|test_)|_test\.py$")


def find_server(folder: Path, lab: int) -> Found:
    """Return what `labs check` would take, or else the only script that starts a gRPC server."""
    if not folder.is_dir():
        raise lab_folder.NotRunnable(no_folder(folder))
    top = folder.resolve()
    with contextlib.suppress(lab_folder.NotRunnable):
        found = lab_folder.find(folder, lab, "server")
        if not _is_only_a_part(found, top):
            return found
    if (top / _SCRIPT).is_file():
        return Found(lab, top, {"server": _SCRIPT}, "its name")
    serving = _files_that_serve(top)
    if len(serving) == 1 and _is_script(top / serving[0]):
        return Found(lab, top, {"server": serving[0]}, "what the source says")
    facts = [f"Put the program that runs one Raft server into {folder / _SCRIPT}."]
    if serving:
        facts.append(f"A gRPC server is created in {listed(serving)}.")
    start = Start(f"{_SCRIPT} ID", top)
    raise lab_folder.NotRunnable(start.explain(f"{folder} has no {_SCRIPT}", *facts))


def _is_only_a_part(found: Found, top: Path) -> bool:
    """A folder such as tests/, or a module such as grpc_server.py, may have the right words too."""
    if not _has_proto(found.folder) and _has_proto(top):
        return True
    script = found.folder / found.scripts["server"]
    is_no_server = bool(_OF_TESTS.search(script.name)) or not _is_script(script)
    return is_no_server and script.name != _SCRIPT and (top / _SCRIPT).is_file()


def _is_script(path: Path) -> bool:
    return bool(_IS_RUN.search(path.read_bytes()))


def _has_proto(folder: Path) -> bool:
    return any(path.suffix == ".proto" for path in work_files(folder))


def _files_that_serve(top: Path) -> list[str]:
    names = (path.relative_to(top).as_posix() for path in work_files(top) if path.suffix == ".py")
    own = (name for name in names if not _OF_TESTS.search(name))
    return [name for name in own if _SERVES.search((top / name).read_bytes())]
