"""The paths that programs need. Namespaces and Landlock show them these, and hide all others."""

import functools
import os
import re
import shutil
import site
import sys
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import PACKAGE
from labtools.sandbox import python

# Not all of /usr: a container often has its user's files in /usr/src/app.
_USR_FOLDERS = "bin", "sbin", "lib", "lib32", "lib64", "libexec", "include", "share", "etc"
SYSTEM = (
    *("/bin", "/sbin", "/lib", "/lib32", "/lib64", "/etc", "/sys"),
    *("/etc/hosts", "/etc/resolv.conf"),  # They may be links into /run.
    *(f"{top}/{name}" for top in ("/usr", "/usr/local") for name in _USR_FOLDERS),
    *("/nix/store", "/home/linuxbrew/.linuxbrew"),  # the libraries of Nix and of Homebrew
)
DEVICES = "/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"
# What a program reads of an installation that may share its folder with the user's files.
_INSTALLED = "bin", "lib", "lib64", "libexec", "include", "conf", "share/zoneinfo", "ssl/cert.pem"
_RELEASE = r"([-_]?v?\d.*)?"  # after a tool's name, as in go1.26 or node-v26.1.0-linux-x64


@dataclass(frozen=True)
class View:
    """What programs may read beside their own folder.

    Args:
        shown: files and folders, by their paths without links.
        links: the symbolic links through which programs reach those, with their targets.
        hidden: the installed copies of this project, with its solutions, that lie in shown folders.
    """

    shown: set[Path]
    links: dict[Path, Path]
    hidden: set[Path]

    @classmethod
    @functools.cache
    def of(cls, tools: tuple[str, ...], more_packages: str = "") -> View:
        """Return the view of programs that may also start these tools, and use these packages."""
        libraries = os.environ.get("LD_LIBRARY_PATH", "").split(":")
        needed = [*map(Path, (*SYSTEM, more_packages, *libraries)), *python.package_files()]
        needed += [python.executable(), *(Path(sys.base_prefix, name) for name in _INSTALLED)]
        for tool in filter(None, map(shutil.which, tools)):
            needed += _installation(Path(tool))
            needed += _installation(Path(tool).resolve())
        present = [path for path in needed if path.is_absolute() and os.path.exists(path)]
        shown = _outermost(real(*present))
        links = {link: link.resolve() for path in present for link in _links_to(path)}
        of_python = site.getsitepackages([sys.base_prefix])
        copies = real(PACKAGE, *(Path(folder, PACKAGE.name) for folder in of_python))
        hidden = {copy for copy in copies if not shown.isdisjoint(copy.parents)}
        return cls(shown, links, hidden)


def real(*paths: str | Path) -> set[Path]:
    """Return those paths that exist, without links, and without the root folder."""
    return {Path(path).resolve() for path in paths if os.path.exists(path)} - {Path("/")}


def _outermost(paths: set[Path]) -> set[Path]:
    return {path for path in paths if paths.isdisjoint(path.parents)}


def _installation(tool: Path) -> list[Path]:
    """Return a tool's file, and the folders that belong to it."""
    top = tool.parent.parent
    is_in_home = top.resolve() == Path(os.path.expanduser("~")).resolve()
    if tool.parent.name != "bin" or is_in_home:  # ~/bin and ~/lib may hold anything.
        return [tool]
    if re.fullmatch(re.escape(tool.name) + _RELEASE, top.name):  # It has this folder to itself.
        return [tool, top]
    return [tool, *(top / name for name in _INSTALLED)]


def _links_to(path: Path) -> list[Path]:
    """Return each symbolic link that the system follows on its way to an existing path."""
    links = []
    for part in path, *path.parents:
        if part.is_symlink():
            link = part.parent.resolve() / part.name
            links += [link, *_links_to(link.parent / link.readlink())]
    return links
