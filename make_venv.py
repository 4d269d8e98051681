"""Make the virtual environment of the make targets, or repair it. The Makefile runs this each time.

Other tools change the folder too: `uv sync` removes packages, an upgrade replaces Python, a user
moves the checkout. So a stamp is never enough. The files must be there, and the programs must
start. If they do not, pip installs what is missing; if that does not help, the folder is made anew.
"""

from __future__ import annotations

import argparse
import csv
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

LIMITS = Path("labtools/requirements.txt")
DEMO_PACKAGES = "pyzmq", "grpcio", "grpcio-tools", "protobuf", "psutil"
DEMO_MODULES = "zmq", "grpc", "grpc_tools.protoc", "google.protobuf.descriptor", "psutil"
TOOL_MODULES = "greenlet", "jinja2", "tqdm", "yaml"
SLOW_TO_COMPILE = "grpcio", "grpcio-tools"


class Failed(Exception):
    """The environment cannot be made; the message says why, and what to do."""


@dataclass
class Level:
    """How much is installed: what the demo needs, or all."""

    stamp: str  # the name of the file that says so, which is a target of the Makefile
    requirements: Path
    pip_arguments: list[str]
    description: str


# A new environment has only these packages, so that the demo starts soon.
DEMO = Level(
    "demo",
    LIMITS,
    ["--constraint", str(LIMITS), *DEMO_PACKAGES],
    f"what the demo needs: {' '.join(DEMO_PACKAGES)}",
)


def level_with(requirements: Path) -> Level:
    # Compiling these packages would take most of the time, and few of their modules are imported.
    arguments = ["--no-compile", "--requirement", str(requirements), "--editable", "."]
    return Level("ready", requirements, arguments, f"the labs command and {requirements}")


def text_of(requirements: Path) -> str:
    """Return a file of requirements together with the files that it includes."""
    text = requirements.read_text("utf-8")
    included = re.findall(r"(?m)^-r +(\S+)", text)
    return text + "".join(text_of(requirements.parent / name) for name in included)


def digest_of(requirements: Path) -> str:
    return hashlib.sha256(text_of(requirements).encode()).hexdigest()


def error_of(*command: str | Path, cwd: str | Path = "") -> str:
    """Run a command without the user's settings for Python; return its last line if it fails."""
    prefixes = "PYTHON", "PYTEST"
    variables = {name: value for name, value in os.environ.items() if not name.startswith(prefixes)}
    with tempfile.TemporaryDirectory() as empty:
        try:
            done = subprocess.run(
                command,
                cwd=cwd or empty,
                env=variables,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
            )
        except OSError as error:
            return str(error)
    if done.returncode == 0:
        return ""
    lines = done.stdout.decode(errors="replace").strip().splitlines()
    return lines[-1] if lines else f"{command[0]} ends with status {done.returncode}"


class Environment:
    """A virtual environment of the Python that runs this script."""

    def __init__(self, folder: Path, may_compile: bool) -> None:
        self.name = str(folder)
        self.folder = folder.absolute()
        self.python = self.folder / "bin/python"
        self._origin = self.folder / "origin"
        self._wheels_only = [] if may_compile else ["--only-binary", ",".join(SLOW_TO_COMPILE)]

    # What is wrong with it

    def is_ours(self) -> bool:
        """Tell whether this script has made it, in this place and with this Python."""
        return self._origin.is_file() and self._origin.read_text("utf-8") == self._identity()

    def _identity(self) -> str:
        return ascii((str(self.folder.resolve()), os.path.realpath(sys.base_prefix), sys.version))

    def is_stamped(self, level: Level) -> bool:
        """Tell whether a level was installed, with today's requirements."""
        return self._stamp_of(level)[:1] == [digest_of(level.requirements)]

    def _stamp_of(self, level: Level) -> list[str]:
        stamp = self.folder / level.stamp
        return stamp.read_text("utf-8").splitlines() if stamp.is_file() else []

    def _packages(self) -> dict[str, Path]:
        """Return the metadata folder of each installed package, by its name and version."""
        return {path.stem: path for path in self.folder.glob("lib/*/site-packages/*.dist-info")}

    def removed_package(self, level: Level) -> str:
        """Name a package that was there when the level was installed, and is gone."""
        removed = set(self._stamp_of(level)[1:]) - self._packages().keys()
        return f"{min(removed)} is no longer installed" if removed else ""

    def fault(self, level: Level) -> str:
        """Return why the programs of a level cannot start; nothing if they can."""
        if level is DEMO:
            return self._import_error(*DEMO_MODULES)
        return (
            self._lost_file()
            or self._import_error(*DEMO_MODULES, *TOOL_MODULES)
            or error_of(self.folder / "bin/pytest", "-VV")  # This also loads its plugins.
            or self._error_of_labs()
        )

    def _import_error(self, *modules: str) -> str:
        return error_of(self.python, "-c", f"import {', '.join(modules)}")

    def _lost_file(self) -> str:
        """Name an installed file that is gone, or that has become empty, as on a full disk."""
        if not size_of(self.folder / "bin/activate"):
            return "it has lost bin/activate"
        for name, metadata in self._packages().items():
            record = metadata / "RECORD"
            lines = record.read_text("utf-8", "replace").splitlines() if record.is_file() else []
            for row in csv.DictReader(lines, ["file", "hash", "size"]):
                if not row["size"]:  # as for a .pyc file, which Python makes again
                    continue
                size = size_of(metadata.parent / row["file"])
                if size is None or (size == 0 and row["size"] != "0"):
                    return f"{name} has lost {row['file']}"
        return ""

    def _error_of_labs(self) -> str:
        error = error_of(self.folder / "bin/labs", "--version")
        # No new environment would mend an error in the checkout's own code.
        if error and error_of(self.python, "-m", "labtools", "--version", cwd=Path.cwd()):
            return ""
        return error

    # Changing it

    def make_anew(self) -> None:
        python = Path(sys.executable)
        if Path(sys.prefix).resolve() == self.folder.resolve():  # That file is about to go.
            python = Path(sys.base_prefix, "bin", "python{}.{}".format(*sys.version_info))
        print(f"Making {self.name} ...", flush=True)
        self._remove()
        if subprocess.run([python, "-m", "venv", self.folder]).returncode:
            self._remove()
            raise Failed("On Debian and Ubuntu: apt install python3-venv")
        self._origin.write_text(self._identity(), "utf-8")

    def _remove(self) -> None:
        if self.folder.is_symlink() or self.folder.is_file():
            self.folder.unlink()
        elif self.folder.exists():
            shutil.rmtree(self.folder)

    def has_pip(self) -> bool:
        return not error_of(self.python, "-m", "pip", "--version")

    def install(self, levels: list[Level]) -> str:
        """Install these levels; return what is still wrong, or else stamp them."""
        for level in levels:
            print(f"Installing {level.description} ...", flush=True)
            self._void_stamp(level)
            if subprocess.run(self._pip("install", *level.pip_arguments)).returncode:
                self._require_downloads()
                return "pip has failed"
            self._stamp(level)
        fault = self.fault(levels[-1])
        if fault:
            self._void_stamp(levels[-1])
        return fault

    def _stamp(self, level: Level) -> None:
        lines = digest_of(level.requirements), *sorted(self._packages())
        (self.folder / level.stamp).write_text("\n".join(lines), "utf-8")

    def _void_stamp(self, level: Level) -> None:
        """Empty a stamp. The file stays: it tells the Makefile to keep this Python."""
        stamp = self.folder / level.stamp
        if stamp.exists():
            stamp.write_text("", "utf-8")

    def _pip(self, command: str, *arguments: str) -> list[str]:
        options = "--quiet", "--disable-pip-version-check", *self._wheels_only
        return [str(self.python), "-m", "pip", command, *options, *arguments]

    def _require_downloads(self) -> None:
        """Raise Failed if pip lacks something that it would also lack in a new environment."""
        in_any_form = "--only-binary=:none:"
        if not self._pip_succeeds("index", in_any_form, "versions", "grpcio"):
            raise Failed("pip cannot download packages: check the network, and $https_proxy")
        if self._wheels_only and not self._can_download(*SLOW_TO_COMPILE):
            raise Failed(
                f"grpcio has no wheel for this system and {name_of_python()}, and compiling it can "
                "take an hour.\nChoose another Python, as in `make PYTHON=python3.12`, "
                "or compile it with `make COMPILE=yes`."
            )

    def _can_download(self, *packages: str) -> bool:
        with tempfile.TemporaryDirectory() as folder:
            options = "--no-deps", "--dest", folder, "--constraint", str(LIMITS)
            return self._pip_succeeds("download", *options, *packages)

    def _pip_succeeds(self, command: str, *arguments: str) -> bool:
        done = subprocess.run(self._pip(command, "--retries=1", *arguments), capture_output=True)
        return done.returncode == 0


def size_of(file: Path) -> int | None:
    try:
        return file.stat().st_size
    except OSError:
        return None


def name_of_python() -> str:
    kind = "free-threaded " if "t" in sys.abiflags else ""
    return "{}Python {}.{}".format(kind, *sys.version_info)


def provide(environment: Environment, levels: list[Level]) -> None:
    """Leave the environment with these levels, of which the last includes the others."""
    level = levels[-1]
    if environment.is_ours():
        if environment.is_stamped(level):
            fault = environment.removed_package(level) or environment.fault(level)
            if not fault:
                return
            print(f"Repairing {environment.name}: {fault}", flush=True)
        fault = environment.install(levels) if environment.has_pip() else "pip does not start"
        if not fault:
            return
        print(f"Giving up on this {environment.name}: {fault}", flush=True)
    environment.make_anew()
    fault = environment.install(levels)
    if fault:
        raise Failed(f"{environment.name} is new, and still does not work: {fault}")


def main(argv: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("requirements", type=Path, nargs="?", help="default: only the demo's")
    parser.add_argument("--compile", action="store_true", help="compile grpcio if need be")
    args = parser.parse_args(argv)
    levels = [DEMO, level_with(args.requirements)] if args.requirements else [DEMO]
    try:
        provide(Environment(args.folder, args.compile), levels)
    except Failed as failure:
        print(failure, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
