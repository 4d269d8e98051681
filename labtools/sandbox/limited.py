"""What the sandboxes of Linux share: programs have no privileges, and limits."""

import contextlib
import os
import resource
import shutil
import threading
import time
from pathlib import Path

import psutil

from labtools.sandbox.plain import Sandbox, descendants, kill_all, let_trackers_clean_up

MAX_PROCESSES = 300
MAX_MEMORY = 2 << 30  # bytes, of all processes together
LIMITS = {  # that the kernel enforces, by their names in prlimit(1)
    "nproc": 600,  # threads of all processes; more than MAX_PROCESSES, which ends the check
    # Bytes that one process may map for writing. Node and Java reserve far more address space.
    "data": 6 << 30,
    "fsize": 256 << 20,  # bytes in a file
    "nofile": 2048,  # open files
    "core": 0,
}
WATCH_INTERVAL = 0.5  # s
# User ids that accounts rarely have; a rootless container knows only those below 65536.
SPARE_UIDS = range(1_000_000, 6_000_000), range(30_000, 60_000)


def tool(name: str) -> str:
    """Return the path of a program of util-linux or coreutils."""
    path = shutil.which(name, path="/usr/bin:/usr/sbin:/bin:/sbin") or shutil.which(name)
    if not path:
        raise OSError(f"{name} is not installed")
    return str(Path(path).parent.resolve() / name)


def spare_uid() -> int | None:
    """Return a user id for this judge's programs, or None if it cannot change to another."""
    if os.geteuid() != 0:
        return None
    rows = [line.split() for line in Path("/proc/self/uid_map").read_text().splitlines()]
    mapped = [range(int(first), int(first) + int(count)) for first, _, count in rows]
    for spare in SPARE_UIDS:
        uid = spare[os.getpid() % len(spare)]
        if any(uid in uids for uids in mapped):
            return uid
    return None


class Limited(Sandbox):
    """Runs programs without privileges, and ends them when they exceed a limit."""

    uid: int | None = None  # of the programs; None for that of the judge

    def seal(self) -> None:
        self.give(self.home)
        threading.Thread(target=self._watch, daemon=True).start()

    def give(self, top: Path) -> None:
        if self.uid is not None:
            for path in (*top.rglob("*"), top):
                os.chown(path, self.uid, self.uid, follow_symlinks=False)

    def _confinement(self, cwd: Path) -> list[str]:
        if self.uid is None:
            drop_privileges = ["--bounding-set=-all", "--inh-caps=-all"]
        else:
            drop_privileges = [f"--reuid={self.uid}", f"--regid={self.uid}", "--clear-groups"]
        return [tool("setpriv"), "--no-new-privs", *drop_privileges, *within_limits(LIMITS, cwd)]

    def _watch(self) -> None:
        while True:
            time.sleep(WATCH_INTERVAL)
            processes = descendants()
            self.overrun = self.overrun or _exceeded(processes)
            if self.overrun:
                let_trackers_clean_up(processes)
                kill_all(processes)


def within_limits(limits: dict[str, int], cwd: Path) -> list[str]:
    """Return the words before a command that is to run with these limits, in this directory."""
    options = [f"--{name}={limit}" for name, limit in _attainable(limits).items()]
    return [tool("prlimit"), *options, tool("env"), "-C", str(cwd)]


def allow_open_files() -> None:
    """Let programs open as many files without a sandbox as in one. macOS begins with 256."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = _attainable(LIMITS)["nofile"]
    if soft != resource.RLIM_INFINITY and soft < wanted:
        with contextlib.suppress(OSError, ValueError):  # macOS has a further limit of its own.
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def _attainable(wanted: dict[str, int]) -> dict[str, int]:
    """Return these limits, or this process's hard limit where it is lower: it cannot be raised."""
    limits = {}
    for name, limit in wanted.items():
        _, hard = resource.getrlimit(getattr(resource, f"RLIMIT_{name.upper()}"))
        limits[name] = limit if hard == resource.RLIM_INFINITY else min(limit, hard)
    return limits


def _exceeded(processes: list[psutil.Process]) -> str:
    """Return the limit that these processes exceed together, if any."""
    if len(processes) > MAX_PROCESSES:
        return f"more than {MAX_PROCESSES} processes"
    memory = 0
    for process in processes:
        with contextlib.suppress(psutil.Error):
            memory += process.memory_info().rss
    return f"more than {MAX_MEMORY >> 30} GB of memory" if memory > MAX_MEMORY else ""
