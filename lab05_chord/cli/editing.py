# Shared, so that each lab runs alone: edit lab05_chord/cli/editing.py, then run `make copies`.
"""Line editing for shell.py: readline's history, and the mode into which it puts the terminal.

Windows has no readline and needs none of this: its console edits lines and keeps a history itself.
"""

import contextlib
import os
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

try:
    import readline
    import termios
    import tty
except ImportError:
    AVAILABLE = False
else:
    AVAILABLE = True

HISTORY_LENGTH = 1000  # lines
FOREGROUND_POLL = 0.05  # s; a shell sends no signal when `fg` brings back a job that runs


def set_up(
    redraw: Callable[[], None],
    complete: Callable[[str, int], str | None] | None = None,
    is_at_prompt: Callable[[], bool] = lambda: False,
) -> None:
    """Let Tab call `complete`; after Ctrl-Z and `fg`, go on editing and call `redraw`."""

    def suspend(number: int, frame: object) -> None:
        if is_libedit() and is_at_prompt():
            _take_over_from_libedit()
        restore_mode = save_mode()
        was_editing = is_editing()
        signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        signal.raise_signal(signal.SIGTSTP)  # returns when the process is continued
        signal.signal(signal.SIGTSTP, suspend)
        if was_editing:  # else a command is running, which may go on after `bg`
            wait_for_foreground()
        if restore_mode():
            redraw()

    if AVAILABLE:
        signal.signal(signal.SIGTSTP, suspend)
        readline.set_completer(complete)
        readline.set_completer_delims(" \t")
        readline.parse_and_bind("bind ^I rl_complete" if is_libedit() else "tab: complete")


def _take_over_from_libedit() -> None:
    """Leave signals and terminal as GNU readline has them at Ctrl-Z, for the rest of this line.

    While it reads a line, libedit has signal handlers of its own, which change the terminal's mode.
    The one for Ctrl-Z has just ended the editing. The others would stop a job in the background,
    at `bg` and even at `kill`.
    """
    for number in (signal.SIGCONT, signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
        signal.signal(number, signal.getsignal(number))  # the handler that Python has set
    if not is_in_background():
        with contextlib.suppress(termios.error):  # the window has been closed
            tty.setcbreak(0, termios.TCSANOW)  # With the next key, libedit sets its own mode.


def is_editing() -> bool:
    """Tell whether a line is being edited: readline then turns the terminal's own editing off."""
    try:
        is_plain = AVAILABLE and termios.tcgetattr(0)[3] & termios.ICANON
    except termios.error:  # the window has been closed
        return False
    return not is_plain and not is_in_background()  # there the mode is that of the user's shell


def is_in_background() -> bool:
    """Tell whether another job has the terminal."""
    try:
        return AVAILABLE and os.tcgetpgrp(0) != os.getpgrp()
    except OSError:  # the window has been closed, or has no jobs
        return False


def wait_for_foreground() -> None:
    """Wait while this process is a background job: the terminal would stop it, even for `kill`."""
    while is_in_background():
        time.sleep(FOREGROUND_POLL)


def is_libedit() -> bool:
    """Tell whether libedit stands in for GNU readline, as on macOS."""
    return "libedit" in (readline.__doc__ or "")


def typed() -> str:
    """Return the line that is being edited."""
    line = readline.get_line_buffer() if AVAILABLE else ""
    return "" if line.endswith("\n") else line  # Until the first key, libedit has the last line.


def save_mode() -> Callable[[], bool]:
    """Return a function that restores the terminal's present mode, and tells whether it could."""
    mode = termios.tcgetattr(0) if AVAILABLE and os.isatty(0) else None

    def restore() -> bool:
        if mode:
            with contextlib.suppress(OSError, termios.error):  # the window has been closed
                if os.tcgetpgrp(0) == os.getpgrp():  # a background job must leave it alone
                    termios.tcsetattr(0, termios.TCSANOW, mode)
                    return True
        return False

    return restore


def open_history() -> str | None:
    """Read this client's history of earlier sessions; return its file, or None if there is none."""
    if not AVAILABLE:
        return None
    readline.set_history_length(HISTORY_LENGTH)
    try:
        base = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state"
        folder = Path(base) / "distributed-systems-labs"
        lab = Path(sys.argv[0]).resolve().parent.name
        file = folder / f"{lab}.history"
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        file.touch(mode=0o600)
        if file.stat().st_size:  # libedit cannot read an empty file
            readline.read_history_file(file)
    except (OSError, RuntimeError):  # RuntimeError: there is no home
        return None
    return str(file)


def remember(history: str) -> None:
    """Keep the latest line for later sessions."""
    with contextlib.suppress(OSError):
        if is_libedit():  # it reads only files that begin with its header
            readline.write_history_file(history)
        else:
            readline.append_history_file(1, history)
