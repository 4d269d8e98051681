"""Find the .proto files of which a lab has only the stubs.

Such programs start, but the checks read the RPCs from the .proto and would find none.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from labtools.common.used_code import names_in_use
from labtools.datatypes.files import sources, work_files
from labtools.grading.loader import known
from labtools.grading.submissions.folders import MAX_SOURCE, Found

_STUB = re.compile(r"(\w+)_pb2(?:_grpc)?\.py")
_SERVED = re.compile(r"(\w+)_pb2_grpc\.add_(\w+)Servicer_to_server")
_SERVICE = re.compile(r"\bservice\s+(\w+)")
_IMPORT = re.compile(r"""(?m)^\s*import\s+(?:public\s+)?["'](?!google/)(?:.*/)?(\w+)\.proto["']""")


def find(found: Found) -> list[str]:
    """Return the names of the missing .proto files that the programs' services need.

    Other stubs without a .proto do no harm: they may be left over from an earlier lab.
    """
    own_files = work_files(found.folder)
    given_files = list(known.get(found.lab).given.values())
    protos = [path for path in [*own_files, *given_files] if path.suffix == ".proto"]
    orphans = _stems_of_stubs(own_files) - _stems_of_stubs(given_files)
    orphans -= {proto.stem for proto in protos}
    if not orphans:
        return []
    texts = [proto.read_text("utf-8", "replace") for proto in protos]
    needed = set()
    for stem, service in _served(found):
        # The service tells which .proto it is, since students rename the file when they hand it in.
        describing = [text for text in texts if service in _SERVICE.findall(text)]
        if not describing:
            needed.add(stem)
        for text in describing:
            needed.update(_IMPORT.findall(text))
    return [f"{stem}.proto" for stem in sorted(needed & orphans)]


def _stems_of_stubs(files: list[Path]) -> set[str]:
    matches = (_STUB.fullmatch(path.name) for path in files)
    return {match[1] for match in matches if match}


def _served(found: Found) -> Iterator[tuple[str, str]]:
    """Yield the stubs' stem and the name of each service that a program adds to its server."""
    paths = (path for path in sources(found.folder) if path.stat().st_size <= MAX_SOURCE)
    code = {path.relative_to(found.folder).as_posix(): path.read_bytes() for path in paths}
    for script in found.scripts.values():
        for name in names_in_use(code, Path(script).as_posix()):
            yield from _SERVED.findall(name)
