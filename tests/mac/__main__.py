"""Run Python on an imitated Mac: python -m tests.mac -m pytest tests/lab02

All arguments go to Python. It gets a network and mounts of its own, in which

- TMPDIR is a link to a folder with a path of 56 characters, and a process has 256 descriptors;
- there is no /proc, no 127.0.0.2 and no IPv6;
- the environment names a proxy, which refuses every connection;
- the checkout is read-only;
- the tools and the tests take their branches for macOS: see inside.py.

The kernel, the C library and Python itself are still those of Linux.
"""

import os
import resource
import shutil
import signal
import site
import subprocess
import sys
import sysconfig
import tempfile
import venv
from pathlib import Path

from labtools.catalog import ROOT
from labtools.common.libc import libc
from labtools.sandbox import mounts
from labtools.sandbox.namespaces import CLONE_NEWNET, CLONE_NEWNS, become_root

TMPDIR_LENGTH = 56  # as /private/var/folders/xx/<30 characters>/T
DESCRIPTORS = 256
PROXY = "http://127.0.0.1:3128"


def enter_namespaces() -> None:
    become_root()
    libc("unshare", CLONE_NEWNS | CLONE_NEWNET)
    mounts.mount(None, "/", None, mounts.MS_REC | mounts.MS_PRIVATE)


def leave_one_address() -> None:
    ipv6_switch = Path("/proc/sys/net/ipv6/conf/all/disable_ipv6")
    if ipv6_switch.exists():
        ipv6_switch.write_text("1")
    for command in "link set lo up", "address flush dev lo", "address add 127.0.0.1/32 dev lo":
        subprocess.run(["ip", *command.split()], check=True)


def protect_checkout() -> None:
    subprocess.run(["mount", "--rbind", "--read-only", ROOT, ROOT], check=True)
    os.chdir(os.getcwd())  # The current folder is still the one below the new mount.


def move_proc(target: Path) -> None:
    """Leave /proc to psutil alone, which has other sources on a Mac."""
    target.mkdir()
    mounts.mount("/proc", str(target), None, mounts.MS_BIND | mounts.MS_REC)
    mounts.mount("tmpfs", "/proc", "tmpfs", 0)
    Path("/proc/stat").symlink_to(target / "stat")  # psutil reads this one while it is imported.
    # A Mac has /dev/fd and /dev/stdin, which on Linux are links to this folder.
    Path("/proc/self").mkdir()
    Path("/proc/self/fd").symlink_to(target / "self/fd")


def make_tmpdir(work: Path) -> str:
    folder = Path(f"{work}/".ljust(TMPDIR_LENGTH, "T"))
    folder.mkdir()
    link = work / "var"
    link.symlink_to(folder)
    return f"{link}/"


def make_python(folder: Path, proc: Path) -> Path:
    """Return a Python that has the packages of this one, and runs inside.py at each start."""
    venv.create(folder, symlinks=True)
    packages = Path(sysconfig.get_path("purelib", vars={"base": folder}))
    shutil.copyfile(Path(__file__).with_name("inside.py"), packages / "inside_a_mac.py")
    lines = [f"import site; site.addsitedir({path!r})" for path in site.getsitepackages()]
    lines.append(f"import inside_a_mac; inside_a_mac.begin({str(proc)!r})")
    (packages / "mac.pth").write_text("\n".join(lines), "utf-8")
    return folder / "bin/python"


def become_python(work: Path, arguments: list[str]) -> None:
    python = make_python(work / "python", work / "proc")
    enter_namespaces()
    leave_one_address()
    protect_checkout()
    move_proc(work / "proc")
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTORS, hard_limit))
    variables = {"TMPDIR": make_tmpdir(work), "http_proxy": PROXY, "https_proxy": PROXY}
    variables["no_proxy"] = ""
    os.execve(python, [str(python), *arguments], os.environ | variables)


def main(arguments: list[str]) -> int:
    # A child enters the namespaces, so that this process can remove the folder without its mounts.
    with tempfile.TemporaryDirectory(prefix="mac-", dir="/tmp") as work:
        child = os.fork()
        if child == 0:
            try:
                become_python(Path(work), arguments)
            except (OSError, subprocess.CalledProcessError) as error:
                print(f"tests.mac: needs namespaces, `ip` and `mount`: {error}", file=sys.stderr)
            finally:
                os._exit(2)
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # The child gets Ctrl-C too, and cleans up.
        _, status = os.waitpid(child, 0)
    return os.waitstatus_to_exitcode(status)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
