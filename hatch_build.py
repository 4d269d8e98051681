"""Give a wheel the folder `catalog.PLAIN`, which programs written for 1.6.0 read.

A checkout has symbolic links there. A wheel cannot hold links, so it gets copies. An editable
installation gets none: they would lie outside the folders that the sandbox hides.
"""

import shutil
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class PlainSolutionsHook(BuildHookInterface):
    """Copies lab01_udp/plain to lab1, lab06_raft/plain6b to lab6b, and so on."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._scratch = tempfile.TemporaryDirectory(prefix="plain-")
        if version == "editable":
            return
        # Hatchling does not apply `exclude` to forced files, so they are filtered here.
        generated = shutil.ignore_patterns("*_pb2*", "__pycache__", "data")
        for folder in Path(self.root).glob("lab0*/plain*/"):
            number = folder.parent.name.removeprefix("lab0")[0]
            label = folder.name.removeprefix("plain") or number
            shutil.copytree(folder, Path(self._scratch.name, f"lab{label}"), ignore=generated)
        build_data["force_include"][self._scratch.name] = "labtools/course/plain"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._scratch.cleanup()
