"""Which uploads would change the lab's own programs.

The server often stores its files in the lab's folder. There an upload could replace a source, or
hide a module of the standard library: Python looks beside the script first, so a file socket.py
would run at the next start in place of the real one.
"""

import errno
import inspect
import os
import sys
from pathlib import Path

import system

SCRIPTS = ("server", "client")  # sys.modules has the lab's other modules, but not these names
SUBFOLDERS = ("cli", "system", "plain")


class Sources:
    """The folders with the lab's sources, known by device and inode, so any path to them counts."""

    def __init__(self) -> None:
        lab = Path(__file__).parent
        subfolders = [lab / name for name in SUBFOLDERS]
        self._lab = lab.stat()
        self._subfolders = [path.stat() for path in subfolders if path.is_dir()]

    def check_name(self, folder: system.FolderHandle, filename: str) -> None:
        """Raise OSError if a file of this name in this folder could change the lab's programs."""
        # In lower case, because Server.py replaces server.py on macOS and Windows.
        module = inspect.getmodulename(filename.lower())
        if module and self._is_reserved(os.stat(folder), module):
            raise OSError(
                errno.EINVAL,
                "the file could replace or hide a module of the lab or of Python; choose another"
                " name, or give the server another folder with --dir",
            )

    def _is_reserved(self, folder: os.stat_result, module: str) -> bool:
        if os.path.samestat(folder, self._lab):
            return module in SCRIPTS or module in sys.modules or module in sys.stdlib_module_names
        return any(os.path.samestat(folder, subfolder) for subfolder in self._subfolders)
