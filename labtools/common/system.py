"""What the tools do differently on Windows: signals, process groups, output and file locks."""

import contextlib
import io
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, BinaryIO

# Options of Popen for a child that gets INTERRUPT from us, and no Ctrl-C from the terminal.
OWN_GROUP: dict[str, Any]

if sys.platform == "win32":
    import msvcrt

    STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGBREAK
    INTERRUPT = signal.CTRL_BREAK_EVENT  # Ctrl-C cannot be sent to a single process group
    OWN_GROUP = {"creationflags": subprocess.CREATE_NEW_PROCESS_GROUP}
    USER = "user"  # each user has a temporary folder, so names in it need not differ

    def lock_byte(file: BinaryIO, offset: int) -> None:
        """Lock one byte until the file is closed; raise OSError if another process has it."""
        os.lseek(file.fileno(), offset, os.SEEK_SET)
        msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)

else:
    import fcntl
    import termios

    STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
    INTERRUPT = signal.SIGINT
    OWN_GROUP = {"start_new_session": True}
    USER = str(os.getuid())

    def lock_byte(file: BinaryIO, offset: int) -> None:
        """Lock one byte until the file is closed; raise OSError if another process has it."""
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, offset)

    def take_terminal() -> None:
        """In a child: make its stdin its controlling terminal."""
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)


def on_stop(handler: Callable[[int, FrameType | None], object]) -> None:
    """Handle Ctrl-C and the other stop signals; under nohup, SIGHUP stays ignored."""
    for signum in STOP_SIGNALS:
        if signum.name != "SIGHUP" or signal.getsignal(signum) != signal.SIG_IGN:
            signal.signal(signum, handler)


def resume(process: subprocess.Popen[bytes]) -> None:
    """Let a process go on that `kill -STOP` has stopped: until then it handles no signal."""
    if sys.platform != "win32":
        process.send_signal(signal.SIGCONT)


def kill_group(process: subprocess.Popen[bytes]) -> None:
    """Kill a process that was started with OWN_GROUP; on Unix also its children."""
    if sys.platform == "win32":
        process.kill()
    else:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)


def use_utf8() -> None:
    """Write UTF-8 as the labs do: on Windows a pipe or a file would get a narrow code page."""
    if sys.platform == "win32" and not os.getenv("PYTHONIOENCODING"):
        for file in (sys.stdout, sys.stderr):
            if isinstance(file, io.TextIOWrapper):
                file.reconfigure(encoding="utf-8", errors="backslashreplace")
