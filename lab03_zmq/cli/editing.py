# Shared, so that each lab runs alone: edit lab05_chord/cli/editing.py, then run `make copies`.
"""What readline needs at a Unix terminal: a history for later sessions, and Ctrl-Z."""

import contextlib
import os
import readline
import signal
import termios
import tty
from collections.abc import Callable, Iterator
from pathlib import Path

_HISTORY_LENGTH = 1000  # lines


@contextlib.contextmanager
def session(prompt: str, is_at_prompt: Callable[[], bool]) -> Iterator[None]:
    """A context in which the user edits lines."""

    def suspend(number: int, frame: object) -> None:
        with _stopped_job():
            # libedit's own handler for SIGCONT can run in two threads at once, and then crashes.
            signal.signal(signal.SIGCONT, signal.SIG_DFL)
            signal.signal(signal.SIGTSTP, signal.SIG_DFL)
            signal.raise_signal(signal.SIGTSTP)  # It returns after `fg` or `bg`.
            signal.signal(signal.SIGTSTP, suspend)
            if is_at_prompt():  # The user's shell has put the terminal back into line mode.
                tty.setcbreak(0, termios.TCSADRAIN)
                print(f"\r{prompt}{typed()}", end="", flush=True)

    with _stopped_job():
        termios.tcdrain(0)  # A job that is started with & stops here.
    signal.signal(signal.SIGTSTP, suspend)
    readline.set_completer_delims(" \t")
    history = _read_history()
    try:
        yield
    finally:
        if history:
            with contextlib.suppress(OSError):
                readline.write_history_file(history)


@contextlib.contextmanager
def _stopped_job() -> Iterator[None]:
    """A context for waiting until `fg`: the system stops a background job that uses the terminal.

    Meanwhile `kill %1` ends the job at once. A clean exit would use the terminal, and stop again.
    """
    handler = signal.signal(signal.SIGTERM, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])  # It would interrupt the wait.
    with contextlib.suppress(OSError, termios.error):  # The terminal is closed.
        yield
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
    signal.signal(signal.SIGTERM, handler)


def _read_history() -> Path | None:
    """Load the lines of earlier sessions; return their file, or None if it cannot be used."""
    lab = Path(__file__).resolve().parents[1].name
    try:
        state = os.getenv("XDG_STATE_HOME") or Path.home() / ".local/state"
        file = Path(state, "distributed-systems-labs", f"{lab}.history")
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        file.touch(mode=0o600)
        if file.stat().st_size:  # libedit, which macOS has for readline, refuses an empty file.
            readline.read_history_file(file)
    except (OSError, RuntimeError):  # RuntimeError: the user has no home.
        return None
    readline.set_history_length(_HISTORY_LENGTH)
    return file


def typed() -> str:
    """Return the line that is being edited."""
    line = readline.get_line_buffer()
    return "" if line.endswith("\n") else line  # Until the first key, libedit has the last line.
