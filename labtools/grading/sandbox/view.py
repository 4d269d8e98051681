"""Which paths a sandbox hides from programs, and which it shows since they need them."""

import os
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

from labtools.grading.common.jobs import Job
from labtools.grading.sandbox import python

TEMPORARY = "/tmp", "/var/tmp", "/dev/shm"
PRIVATE = "~", "/run"  # the teacher's own files, and the sockets of the machine's services
# No program starts without these. A path that OUT has saved can name one after OUT was moved.
SYSTEM = "/bin", "/dev", "/etc", "/lib", "/lib64", "/proc", "/sbin", "/usr"
_TOOL_FOLDERS = "bin", "lib", "lib64", "libexec", "include", "conf"  # folders of its installation


@dataclass(frozen=True)
class View:
    """The paths of one job. All that is in neither set can be read.

    Either kind may lie in the other: a checkout has the packages, and site-packages has an
    installed copy of the solutions. The innermost path decides, and `shown` wins a tie.
    """

    shown: set[Path]
    hidden: set[Path]

    @classmethod
    def of(cls, job: Job) -> View:
        private = real(*job.hidden, *map(os.path.expanduser, PRIVATE), *TEMPORARY)
        hidden = private - real(*SYSTEM)
        libraries = os.environ.get("LD_LIBRARY_PATH", "").split(":")
        needed = [job.home, job.site, sys.base_prefix, python.executable().parent, *libraries]
        absolute = filter(os.path.isabs, map(str, needed))
        shown = real(*absolute, *python.packages().values())
        return cls(shown | _installations(job.tools, hidden), hidden)


def real(*paths: str | Path) -> set[Path]:
    """Return those paths that exist, without links, and without the root folder."""
    return {Path(path).resolve() for path in paths if os.path.exists(path)} - {Path("/")}


def _installations(tools: list[str], hidden: set[Path]) -> set[Path]:
    """Return the folders of those tools that are installed below a hidden one, as by nvm."""
    found = [Path(path) for path in map(shutil.which, tools) if path]
    folders = {path.parent.resolve() for path in found}
    folders |= {path.resolve().parent.resolve() for path in found}  # A tool may be a link.
    # A hidden folder's own bin/ and lib/, such as ~/lib, may hold anything.
    tops = {folder.parent for folder in folders if folder.name == "bin"} - hidden
    below = [top for top in tops if not hidden.isdisjoint(top.parents)]
    return real(*(top / name for top in below for name in _TOOL_FOLDERS)) - hidden
