"""Install Python for Windows under Wine, with the packages of the labs, the tools and the tests."""

import contextlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from importlib import metadata
from pathlib import Path
from subprocess import PIPE, STDOUT

VERSION = "3.15"
# Outside the checkout: a Wine prefix has a link to /, which tools that walk a tree would follow.
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
HOME = CACHE / "distributed-systems-labs" / "windows"
PYTHON = HOME / "python"
SITE_PACKAGES = PYTHON / "Lib" / "site-packages"
PACKAGES = (
    *("pyzmq", "grpcio", "grpcio-tools", "protobuf"),
    *("jinja2", "msgspec", "pyyaml", "tqdm", "psutil", "greenlet"),
    *("pytest", "pytest-timeout", "pytest-xdist", "hypothesis"),
)
# pip evaluates `sys_platform == "win32"` for the system that it runs on, also with --platform.
WINDOWS_ONLY = ("colorama", "tzdata")
PROGRAMS = {
    "wine": "Debian, Ubuntu: apt install wine wine64",
    "micromamba": "https://mamba.readthedocs.io",  # it fetches Python for Windows
}


class SetupFailed(Exception):
    """Python for Windows cannot be installed; the message says why."""


def windows_path(path: Path) -> str:
    """Return the name of an absolute path under Wine, whose drive Z: is the root directory."""
    return "Z:" + str(path).replace("/", "\\")


def environment() -> dict[str, str]:
    """Return the environment in which `command` runs."""
    return os.environ | {
        "WINEPREFIX": str(HOME / "prefix"),
        "WINEPATH": ";".join(map(windows_path, (PYTHON, PYTHON / "Library" / "bin"))),
        # No offer to download .NET or a browser, and no WMI: platform.uname() crashes in Wine 8's.
        "WINEDLLOVERRIDES": "mscoree,mshtml,wbemprox=",
        "WINEDEBUG": "-all",
        "LC_ALL": "C.UTF-8",  # the encoding of file names on the Linux side
    }


def command(*arguments: str) -> list[str]:
    """Return the command line that runs Python for Windows."""
    return ["wine", str(PYTHON / "python.exe"), *arguments]


def call(arguments: list[str], cwd: Path) -> int:
    """Run Python for Windows; its output goes through a pipe, since it fails on a Linux file."""
    with _start(arguments, cwd) as process:
        assert process.stdout
        while data := os.read(process.stdout.fileno(), 4096):
            print(data.decode(errors="replace").replace("\r", ""), end="", flush=True)
    return process.returncode


@contextlib.contextmanager
def running() -> Iterator[None]:
    """Keep Wine's services up. Else a script would start them, and they would keep its pipes."""
    with _start(["-c", "import sys; print(flush=True); sys.stdin.read()"], HOME) as idle:
        assert idle.stdout
        idle.stdout.readline()
        yield


def _start(arguments: list[str], cwd: Path) -> subprocess.Popen[bytes]:
    return subprocess.Popen(
        command(*arguments), cwd=cwd, env=environment(), stdin=PIPE, stdout=PIPE, stderr=STDOUT
    )


def set_up() -> None:
    """Install the package versions that this Python has, unless that is done; raise SetupFailed."""
    packages = [f"{name}=={metadata.version(name)}" for name in PACKAGES] + list(WINDOWS_ONLY)
    stamp = HOME / "installed.txt"
    wanted = "\n".join([VERSION, *packages])
    is_installed = stamp.exists() and stamp.read_text() == wanted
    _require(["wine"] if is_installed else list(PROGRAMS))
    if not is_installed:
        _install(packages)
        stamp.write_text(wanted)
    shutil.copy(Path(__file__).with_name("ctrl_break.py"), SITE_PACKAGES / "sitecustomize.py")


def _install(packages: list[str]) -> None:
    print(f"Installing Python {VERSION} for Windows in {HOME}", flush=True)
    shutil.rmtree(HOME, ignore_errors=True)
    HOME.mkdir(parents=True)
    _run(
        *("micromamba", "create", "--yes", "--prefix", str(PYTHON), "--platform", "win-64"),
        *("--override-channels", "--channel", "conda-forge", f"python={VERSION}"),
    )
    _run(
        *(sys.executable, "-m", "pip", "install", "--target", str(SITE_PACKAGES)),
        *("--platform", "win_amd64", "--python-version", VERSION, "--only-binary=:all:"),
        *("--no-compile", "--upgrade", *packages),
    )
    _run("wine", "wineboot", "--init")
    _run("wine", "winecfg", "-v", "win10")


def _require(programs: list[str]) -> None:
    missing = [f"{name} ({PROGRAMS[name]})" for name in programs if not shutil.which(name)]
    if missing:
        raise SetupFailed(f"install {' and '.join(missing)}")


def _run(*words: str) -> None:
    done = subprocess.run(words, env=environment(), capture_output=True, text=True)
    if done.returncode:
        raise SetupFailed(f"`{' '.join(words)}` failed:\n{done.stdout}{done.stderr}")
