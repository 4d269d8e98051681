"""Find the script of a Raft server, also in a project that is not laid out like our labs."""

import contextlib
import re
from pathlib import Path

from labtools.catalog import LabId
from labtools.common.words import listed
from labtools.grading.common.files import work_files
from labtools.grading.submissions import Found
from labtools.launcher import lab_folder
from labtools.rules.start_advice import Start

_SCRIPT = "server.py"
_SERVES = re.compile(rb"\b(grpc|aio)\.server\(")
_IS_RUN = re.compile(rb"__main__|\bargv\b|\bparse_args\b")
_OF_TESTS = re.compile(r"(^|/)(tests?/|test_)|_test\.py$")


def find_server(folder: Path, lab: LabId) -> Found:
    """Return what `labs check` would take, or else the only script that starts a gRPC server."""
    if not folder.is_dir():
        raise lab_folder.NotRunnable(f"there is no folder {folder}")
    top = folder.resolve()
    with contextlib.suppress(lab_folder.NotRunnable):
        found = lab_folder.find(folder, lab, "server")
        # A subfolder such as tests/ may have the right words, and yet be only a part.
        if _has_proto(found.folder) or not _has_proto(top):
            return found
    if (top / _SCRIPT).is_file():
        return Found(lab, top, {"server": _SCRIPT}, "its name")
    serving = _files_that_serve(top)
    if len(serving) == 1 and _IS_RUN.search((top / serving[0]).read_bytes()):
        return Found(lab, top, {"server": serving[0]}, "what the source says")
    facts = [f"Put the program that runs one Raft server into {folder / _SCRIPT}."]
    if serving:
        facts.append(f"A gRPC server is created in {listed(serving)}.")
    start = Start(f"{_SCRIPT} ID", top)
    raise lab_folder.NotRunnable(start.explain(f"{folder} has no {_SCRIPT}", *facts))


def _has_proto(folder: Path) -> bool:
    return any(folder.rglob("*.proto"))


def _files_that_serve(top: Path) -> list[str]:
    names = (path.relative_to(top).as_posix() for path in work_files(top) if path.suffix == ".py")
    own = (name for name in names if not _OF_TESTS.search(name))
    return [name for name in own if _SERVES.search((top / name).read_bytes())]
