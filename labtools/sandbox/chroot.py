"""The sandbox of root in a plain container, which allows neither namespaces nor mounts.

Programs run as another user, in a root folder (chroot) that has copies of Python and of the labs'
packages, and nothing else. No file outside of that temporary folder is changed.
The checks of one run share that folder, and so its /tmp.
"""

import ctypes
import os
import re
import shutil
import stat
import subprocess
import sys
import sysconfig
from pathlib import Path

from labtools.common.ports import free_port
from labtools.datatypes.jobs import Job
from labtools.sandbox import python
from labtools.sandbox.limited import Limited, spare_uid, tool

TOOLS = "setpriv", "prlimit", "env"
SETTINGS = "/etc/hosts", "/etc/nsswitch.conf", "/etc/ld.so.cache"
DEVICES = "/dev/null", "/dev/zero", "/dev/urandom"
NOT_NEEDED = re.compile(r"(site|dist)-packages|tests?|idlelib|ensurepip|config-.*|.*\.opt-\d\.pyc")


class Jail(Limited):
    """Runs programs as a user of their own, in the job's jail."""

    def __init__(self, job: Job) -> None:
        super().__init__(job)
        self.uid = spare_uid()
        self._jail = job.jail
        if job.site:
            _copy(Path(job.site), self.home / "site")
            self.environment["PYTHONPATH"] += f":{self.home / 'site'}"

    def seal(self) -> None:
        """Give the judge only the programs' file permissions, since they may plant symlinks."""
        if self.uid is None:
            raise OSError("there is no other user")
        super().seal()
        free_port()  # opens the file in which ports are reserved
        _import_from(self._jail)
        os.setgroups([])
        ctypes.CDLL(None).setfsgid(self.uid)
        ctypes.CDLL(None).setfsuid(self.uid)

    def _confinement(self, cwd: Path) -> list[str]:
        return [tool("chroot"), self._jail, *super()._confinement(cwd)]


def _import_from(jail: str) -> None:
    """Let later imports fall back on the jail's copies, for a Python that only root can read."""
    paths = [getattr(module, "__path__", None) for module in list(sys.modules.values())]
    for path in (sys.path, *paths):
        if isinstance(path, list):
            path += [jail + os.path.realpath(folder) for folder in path]


def build(jail: Path) -> None:
    """Fill a root folder for the programs. Each file has the same path in it as outside."""
    programs = [python.executable(), *(Path(tool(name)) for name in TOOLS), Path("/bin/sh")]
    sources = {*programs, *map(Path, SETTINGS), Path(sysconfig.get_path("stdlib")).resolve()}
    sources |= python.package_files()
    copied = []
    for source in sources:
        copied += _copy(source, _inside(jail, source))
    extensions = [file for file in copied if file.suffix == ".so"]
    for library in _libraries([*programs, *extensions]):
        _copy(library, _inside(jail, library))
    for name in ("python", "python3"):
        _link(_inside(jail, python.executable().with_name(name)), python.executable())
    # The loader reads this link to find libraries that lie beside the interpreter.
    _link(jail / "proc/self/exe", python.executable())
    _link(_inside(jail, jail), Path("/"))  # so that the judge's paths hold inside as well
    shared_folders = jail / "tmp", jail / "dev/shm"
    for shared in shared_folders:
        shared.mkdir(parents=True, exist_ok=True)
    for parent, _, _ in os.walk(jail):
        os.chmod(parent, 0o1777 if Path(parent) in shared_folders else 0o755)
    for device in map(Path, DEVICES):
        _make_device(device, _inside(jail, device))


def _inside(jail: Path, path: Path) -> Path:
    return jail / os.path.normpath(path).lstrip("/")


def _link(link: Path, target: Path) -> None:
    link.parent.mkdir(parents=True, exist_ok=True)
    if not os.path.lexists(link):
        link.symlink_to(target)


def _copy(source: Path, target: Path) -> list[Path]:
    """Copy a file or folder for every user to read; return the files that were copied."""
    if source.is_dir():
        names = [name for name in os.listdir(source) if not NOT_NEEDED.fullmatch(name)]
        return [file for name in names for file in _copy(source / name, target / name)]
    if not source.exists() or target.exists():
        return []
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy2(source, target)  # bytecode stays valid only with the time of its source
    target.chmod(0o755)
    return [source]


def _libraries(binaries: list[Path]) -> set[Path]:
    """Return the shared libraries that these files load."""
    listing = subprocess.run([tool("ldd"), *binaries], capture_output=True, text=True).stdout
    found = set(map(Path, re.findall(r"(?m)(?:=> |^\t)(/.*) \(0x", listing)))
    # Before version 2.34, the C library loads this one to look up "localhost".
    return found | {path.with_name("libnss_files.so.2") for path in found}


def _make_device(device: Path, path: Path) -> None:
    """Make a device file; where that is forbidden, an empty file stands in."""
    try:
        os.mknod(path, stat.S_IFCHR, device.stat().st_rdev)
        path.open("rb").close()
    except OSError:
        path.unlink(missing_ok=True)
        path.touch()
    path.chmod(0o666)
