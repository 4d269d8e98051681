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
        own = _module_names(folder)
        # Another lab may have loaded files of these names. Its other modules stay, for pickle.
        for other in own:
            sys.modules.pop(other, None)
        sys.modules.update(loaded)
        sys.path.insert(0, str(folder))
        try:
            importlib.import_module(name)
        finally:
            sys.path.remove(str(folder))
        loaded.update({each: sys.modules[each] for each in own if each in sys.modules})
    return loaded[name]


def _module_names(folder: Path) -> set[str]:
    """Return the names of a folder's modules and packages, such as "core" and "core.raft"."""
    names = {file.stem for file in folder.glob("*.py")}
    for init in folder.glob("*/__init__.py"):
        package = init.parent
        names.add(package.name)
        names |= {f"{package.name}.{file.stem}" for file in package.glob("*.py")}
    return names
