"""The files of a lab's folder that its author has written."""

import json
from collections.abc import Collection
from pathlib import Path

from labtools.datatypes.files import is_litter, work_files


def source_files(folder: Path, suffixes: Collection[str]) -> list[Path]:
    """Return the sources that an author has written in a lab's folder, at any depth."""
    return sources_among(own_files(folder), suffixes)


def sources_among(paths: list[Path], suffixes: Collection[str]) -> list[Path]:
    """Return the files with one of these suffixes, without protoc's stubs."""
    return [path for path in paths if path.suffix in suffixes and "_pb2" not in path.name]


def own_files(folder: Path, other_labs: Collection[Path] = ()) -> list[Path]:
    """Return the files of a lab's folder, without hidden ones and those of installed packages."""
    paths = work_files(folder)
    foreign = {path.parent for path in paths if path.name == "pyvenv.cfg"}.union(other_labs)

    def is_own(path: Path) -> bool:
        name = path.relative_to(folder)
        places = (folder / parent for parent in name.parents[:-1])
        return foreign.isdisjoint(places) and not any(map(is_litter, name.parts))

    return list(filter(is_own, paths))


def source_of(path: Path) -> str:
    data = path.read_bytes()
    return data.decode(json.detect_encoding(data), "replace")
