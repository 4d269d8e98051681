"""Load a file of a lab, and give it a clock that a test controls."""

import importlib
import os
import sys
from pathlib import Path
from types import ModuleType

LOSSY = "LABS_LOSSY" in os.environ  # `make test-lossy`: loopback loses packets


class VirtualTime:
    """Stands in for the module `time`: it is 0 at the beginning, and passes only in sleep()."""

    def __init__(self):
        self.now = 0.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds


_loaded: dict[Path, dict[str, ModuleType]] = {}  # by folder and name


def load(path: Path) -> ModuleType:
    """Import a file of a lab by its path, once; it imports other files from its own lab."""
    folder, name = path.parent, path.stem
    if (folder / "__init__.py").exists():  # a package of the lab, such as core/
        folder, name = folder.parent, f"{folder.name}.{name}"
    loaded = _loaded.setdefault(folder, {})
    if name not in loaded:
        own = {file.stem for file in folder.glob("*.py")}
        own |= {file.parent.name for file in folder.glob("*/__init__.py")}
        for other in _modules(own):  # another lab may have loaded files of these names
            del sys.modules[other]
        sys.modules.update(loaded)
        sys.path.insert(0, str(folder))
        try:
            importlib.import_module(name)
        finally:
            sys.path.remove(str(folder))
        loaded.update(_modules(own))
    return loaded[name]


def _modules(names: set[str]) -> dict[str, ModuleType]:
    """Return the imported modules of these names, with their submodules."""
    return {name: each for name, each in sys.modules.copy().items() if name.split(".")[0] in names}
