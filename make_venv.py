"""Give the make targets their virtual environment. The Makefile runs this each time.

An environment that works is used as it is, whoever has made it, and needs no network. pip adds what
it lacks, and a moved one is adapted to its place. If it still does not work, this script stops.
Only `clean` deletes anything.
"""

from __future__ import annotations

import argparse
import ast
import contextlib
import functools
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

SCRIPTS = Path(__file__).parent / "venv_scripts"  # for the environment's own Python
# In the environment: the fingerprints with which pip has found nothing to install. It is not at
# the top, where `make clean` of an earlier release would take it for a file of the user's.
SATISFIED = "lib/make-satisfied.txt"
MAX_FINGERPRINTS = 50  # Each target has its own, and `make bench` one for each package.
BOUNDS = "labtools/requirements.txt"
# A new environment gets only these packages, so that the demo starts soon.
DEMO_PACKAGES = "pyzmq", "grpcio", "grpcio-tools", "protobuf", "psutil"
DEMO_MODULES = "zmq", "grpc", "grpc_tools.protoc", "google.protobuf.descriptor", "psutil"
TOOL_MODULES = "greenlet", "jinja2", "tqdm", "yaml"
WHEELS_ONLY = "--only-binary", "grpcio,grpcio-tools"
COMPILING = (
    "If the network works but pip finds no grpcio, there is no wheel for this system and Python.\n"
    "Compiling it can take an hour: `make COMPILE=yes`. Or choose another Python, as in "
    "`make clean venv PYTHON=python3.12`."
)
ICLOUD = "On a Mac, iCloud Drive may hide a .pth file from Python: keep the project outside it."

# The user's other settings for pip apply, such as an index, a proxy or a certificate.
IGNORED_PIP_SETTINGS = {
    # These install into another place, or for another Python.
    *("user", "target", "prefix", "root", "python"),
    *("platform", "python-version", "implementation", "abi"),
    # These install too little, or hide the reason.
    *("dry-run", "no-deps", "no-dependencies", "require-hashes", "quiet"),
    *("no-build-isolation", "no-binary", "only-deps"),
    # These replace packages that work.
    *("upgrade", "force-reinstall", "ignore-installed"),
}
# The system puts these into a folder that the user takes for empty, such as a new volume.
OF_THE_SYSTEM = {"lost+found", ".DS_Store"}
OF_AN_ENVIRONMENT = {
    *("pyvenv.cfg", "bin", "include", "lib", "lib64", "share", "etc", "man"),
    *("Scripts", "Include", "Lib"),  # from Windows
    *(".gitignore", ".lock", "CACHEDIR.TAG"),
    *("origin", "demo", "ready", "dask", "mutants", "bench"),  # stamps of earlier releases
}


class Failed(Exception):
    """The script must stop; the message says why, and what to do."""


def variables_without(*prefixes: str) -> dict[str, str]:
    """Return the user's variables but these, and but Python's.

    With PYTHONPATH or `pip install --user`, a package that the environment lacks could seem to be
    installed.
    """
    prefixes += "PYTHON", "PYTEST"
    kept = {name: value for name, value in os.environ.items() if not name.startswith(prefixes)}
    return kept | {"PYTHONNOUSERSITE": "1"}


def output_of(*command: str | Path, **variables: str) -> str:
    """Run a command and return what it prints; raise Failed with its error if it fails."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(
            words,
            env=variables_without("PIP_") | variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            errors="replace",
        )
    except OSError as error:
        raise Failed(f"{words[0]} cannot start: {error.strerror}") from None
    if done.returncode:
        raise Failed(f"`{shlex.join(words)}` has failed:\n{done.stdout}{done.stderr}".rstrip())
    return done.stdout.strip()


def succeeds(*command: str | Path, **variables: str) -> bool:
    try:
        output_of(*command, **variables)
    except Failed:
        return False
    return True


class Pip:
    """The pip of an environment."""

    def __init__(self, folder: Path, may_compile: bool) -> None:
        self._folder = folder
        self._python = folder / "bin/python"
        self._command = str(self._python), "-m", "pip", "--disable-pip-version-check"
        self._wheels_only = () if may_compile else WHEELS_ONLY

    @functools.cached_property
    def _is_available(self) -> bool:
        starts = succeeds(*self._command, "--version", PIP_CONFIG_FILE=os.devnull)
        # A new environment has no pip, nor has one of uv. To add it needs no network.
        if starts or succeeds(self._python, "-m", "ensurepip", "--default-pip"):
            return True
        print(  # It may have all packages even so, as from uv.
            f"{self._folder} has no pip and cannot get one, so make installs nothing into it. "
            "On Debian and Ubuntu: apt install python3-venv",
            flush=True,
        )
        return False

    def lacks(self, *requirements: str) -> bool:
        """Tell whether there is anything to install: only then pip fails without any source."""
        # pip takes seconds for this, so it is asked again only after a change.
        if self._fingerprint(requirements) in self._satisfied() or not self._is_available:
            return False
        fingerprint = self._fingerprint(requirements)  # pip itself may have been added.
        check = *self._command, "install", "--no-index", *requirements
        if not succeeds(*check, PIP_CONFIG_FILE=os.devnull):
            return True
        fingerprints = [fingerprint, *self._satisfied()][:MAX_FINGERPRINTS]
        with contextlib.suppress(OSError):  # The environment may be read-only.
            file = self._folder / SATISFIED
            file.unlink(missing_ok=True)  # In a copy, it may be a hard link to the original's.
            file.write_text("\n".join(fingerprints), "utf-8")
        return False

    def _fingerprint(self, requirements: tuple[str, ...]) -> str:
        """Return a digest of the requirements and the installed packages, or "" on failure."""
        try:
            return output_of(self._python, "-I", SCRIPTS / "fingerprint.py", *requirements)
        except Failed:
            return ""

    def _satisfied(self) -> list[str]:
        try:
            return (self._folder / SATISFIED).read_text("utf-8", "replace").split()
        except OSError:
            return []

    def install(self, description: str, *arguments: str, advice: str = "") -> None:
        print(f"Installing {description} ...", flush=True)
        command = *self._command, "install", "--quiet", *self._wheels_only, *arguments
        if subprocess.run(command, env=self._variables()).returncode:
            problem = "pip has failed. If it finds no package, check the network and $https_proxy."
            raise Failed(f"{problem}\n{advice}".rstrip())

    def _variables(self) -> dict[str, str]:
        """Return variables with which pip has all the user's settings but the ignored ones."""
        settings = self._settings()
        ignored = settings.keys() & IGNORED_PIP_SETTINGS
        if not ignored:
            return variables_without()
        print(f"  without your settings for pip's {', '.join(sorted(ignored))}", flush=True)
        # No variable can take back a path that a file has set, so pip must read no file at all.
        variables = variables_without("PIP_")
        for name in settings.keys() - ignored:
            variables["PIP_" + name.upper().replace("-", "_")] = settings[name]
        variables["PIP_CONFIG_FILE"] = os.devnull
        return variables

    def _settings(self) -> dict[str, str]:
        """Return the settings for `pip install`, from the user's files and variables."""
        listing = output_of(
            *self._command,
            *("config", "list"),
            PIP_CONFIG_FILE=os.getenv("PIP_CONFIG_FILE", ""),
            PIP_USER="0",  # If a file sets one of these two, pip lists too little.
            PIP_QUIET="0",
        )
        settings = {}
        for section in "global.", "install.":
            for line in listing.splitlines():
                if line.startswith(section):
                    name, _, quoted_value = line.removeprefix(section).partition("=")
                    settings[name] = ast.literal_eval(quoted_value)
        for name, value in os.environ.items():
            if name.startswith("PIP_") and value:
                settings[name.removeprefix("PIP_").lower().replace("_", "-")] = value
        return settings


class Environment:
    """An environment that exists. Its methods raise Failed if it cannot do what they ask."""

    def __init__(self, folder: Path, may_compile: bool) -> None:
        self._folder = folder
        self._python = folder / "bin/python"
        self._may_compile = may_compile
        self._require_our_python()
        self._pip = Pip(folder, may_compile)

    def provide_demo(self) -> None:
        # With --constraint, pip would report a missing network as a conflict of versions.
        lines = Path(BOUNDS).read_text("utf-8").splitlines()
        wanted = [line for line in lines if re.split("[<>=]", line)[0] in DEMO_PACKAGES]
        if self._pip.lacks(*wanted):
            advice = "" if self._may_compile else COMPILING
            self._pip.install("what the demo needs", *wanted, advice=advice)
        self._run_code(f"import {', '.join(DEMO_MODULES)}")

    def provide_tools(self, requirements: str) -> None:
        """Provide the demo's packages, those of a file, and the `labs` command."""
        self._adapt_to_its_place()
        wanted = f"--requirement={requirements}", f"--requirement={BOUNDS}"
        was_lacking = self._pip.lacks(*wanted)
        if was_lacking:
            self.provide_demo()
            # Compiling would take most of the time, and few of these modules are ever imported.
            self._pip.install(f"the packages of {requirements}", "--no-compile", *wanted)
        self._run_code(f"import {', '.join(DEMO_MODULES + TOOL_MODULES)}, pytest")
        self._provide_labs()
        if was_lacking:
            self._pip.lacks(*wanted)  # It records the fingerprint, so that the next run is quick.

    def add(self, requirement: str) -> None:
        """Provide one package, or those of a file."""
        wanted = f"--requirement={requirement}" if os.path.isfile(requirement) else requirement
        if self._pip.lacks(wanted):
            self._pip.install(requirement, wanted)

    def _run_code(self, code: str) -> str:
        return output_of(self._python, "-I", "-c", code)  # -I: not with the checkout's modules

    def _require_our_python(self) -> None:
        """Refuse another version than runs this script, which is the one that make was told."""
        code = "import sys; print('%d.%d' % sys.version_info[:2] + sys.abiflags)"
        version = self._run_code(code)
        wanted = output_of(sys.executable, "-c", code)
        if version != wanted:
            raise Failed(
                f"{self._folder} has Python {version}, but PYTHON names {wanted}. "
                f"To have both, add VENV=.venv-{wanted}."
            )

    def _adapt_to_its_place(self) -> None:
        """Mend a moved or copied environment: its commands still run the one in the old place."""
        if not is_virtual_environment(self._folder):  # conda has paths in binary files too.
            return
        old_places = output_of(self._python, "-I", SCRIPTS / "relocate.py")
        if old_places:
            print(
                f"Adapted {self._folder}, which was at {old_places}. "
                "Activate it again in each open terminal.",
                flush=True,
            )

    def _provide_labs(self) -> None:
        labs = self._folder / "bin/labs"
        wanted = output_of(self._python, "-m", "labtools", "--version")
        version = ""
        with contextlib.suppress(Failed):
            version = output_of(labs, "--version")
        if version != wanted:
            self.add("pip>=21.3")  # The one in Python 3.10.0 cannot do this without a setup.py.
            self._pip.install("the labs command", "--no-deps", "--editable", ".")
            try:
                output_of(labs, "--version")
            except Failed as failure:
                raise Failed(f"{failure}\n{ICLOUD}") from None
        source = Path(self._run_code("import labtools; print(labtools.__path__[0])"))
        if not source.samefile("labtools"):
            print(
                f"{labs} runs the copy in {source}, and sees no edits in this folder. "
                f"To change that: {self._python} -m pip install --editable ."
            )


def names_in(folder: Path) -> set[str]:
    return set(os.listdir(folder)) - OF_THE_SYSTEM if folder.exists() else set()


def is_virtual_environment(folder: Path) -> bool:
    return (folder / "pyvenv.cfg").is_file()


def create_if_missing(folder: Path) -> None:
    if is_virtual_environment(folder) or (folder / "conda-meta").is_dir():
        return
    if names_in(folder):
        raise Failed(
            f"{folder} has files but is no virtual environment, so neither make nor `make clean` "
            "touches it. Move it away, or name a new folder with VENV=FOLDER."
        )
    print(f"Making {folder} ...", flush=True)
    # pip comes later: it takes seconds, and a Ctrl-C in these would leave no `activate`.
    output_of(sys.executable, "-m", "venv", "--without-pip", folder.resolve())


def clean(folder: Path) -> None:
    """Delete a folder if it is a virtual environment and nothing else; of a link, only the link."""
    names = names_in(folder)
    if names and not is_virtual_environment(folder):
        raise Failed(f"{folder} is no virtual environment (no pyvenv.cfg), so nothing is deleted.")
    if folder.is_symlink():
        folder.unlink()
        print(f"Deleted the link {folder}")
        return
    if not names:
        return
    foreign = sorted(names - OF_AN_ENVIRONMENT)
    if foreign:
        raise Failed(
            f"{folder} holds more than a virtual environment, so nothing is deleted. "
            f"First move these out of it: {', '.join(foreign)}"
        )
    for name in names - {"pyvenv.cfg"}:
        path = folder / name
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    (folder / "pyvenv.cfg").unlink()  # last, so that an interrupted run can go on
    with contextlib.suppress(OSError):  # A mount point stays.
        folder.rmdir()
    print(f"Deleted {folder}")


def provide(args: argparse.Namespace) -> None:
    create_if_missing(args.folder)
    try:
        environment = Environment(args.folder, args.compile)
        if args.add:
            environment.add(args.add)
        elif args.requirements:
            environment.provide_tools(args.requirements)
        else:
            environment.provide_demo()
    except Failed as failure:
        if not is_virtual_environment(args.folder):  # `make clean` leaves conda's to conda.
            raise
        variable = "" if args.folder == Path(".venv") else f" VENV={args.folder}"
        raise Failed(
            f"{failure}\nmake has kept {args.folder}. To start afresh, which needs a network, "
            f"delete it with `make clean{variable}` and repeat your command."
        ) from None


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path)
    job = parser.add_mutually_exclusive_group()
    job.add_argument("requirements", nargs="?", help="default: only the demo's")
    job.add_argument("--add", metavar="REQUIREMENT", help="only this package, or file of them")
    job.add_argument("--clean", action="store_true", help="delete the environment")
    parser.add_argument("--compile", action="store_true", help="compile grpcio if need be")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    try:
        if args.clean:
            clean(args.folder)
        else:
            provide(args)
    except (Failed, OSError) as failure:
        print(failure, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
