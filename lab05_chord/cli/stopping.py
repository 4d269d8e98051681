# Shared, so that each lab runs alone: edit lab05_chord/cli/stopping.py, then run `make copies`.
"""Ctrl-C, `kill`, a closed window, and Ctrl-Break on Windows: all of them ask a script to stop.

Python runs a signal handler only in the main thread, and not while that waits for a name server
or, on Windows, for a socket. So the handler does nothing here. signal.set_wakeup_fd() has the
number of each signal written to a socket, and a thread reads it from there.
"""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future

from .printing import complain, flush, say

ECHO_TIME = 0.5  # s after a request to stop in which further signals are the same request
_WAKE_INTERVAL = 0.05  # s
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM}
if sys.platform == "win32":
    STOP_SIGNALS.add(signal.SIGBREAK)
elif signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # as it is under nohup
    STOP_SIGNALS.add(signal.SIGHUP)


class Signals:
    """The stop signals that have come, and what the next one does."""

    def __init__(self) -> None:
        self.receiver, self.sender = socket.socketpair()
        self.sender.setblocking(False)
        self.lock = threading.Lock()
        self.act: Callable[[], object] | None = None  # None while no thread waits
        self.latest = 0  # the signal for which `act` was called last
        self._is_awake = True  # The main thread has run its handlers since the last Ctrl-Z.

    def on_next(self, act: Callable[[], object]) -> None:
        with self.lock:
            if self.act is None:
                threading.Thread(target=self.wait, daemon=True).start()
            self.act = act

    def wait(self) -> None:
        number = 0
        while number not in STOP_SIGNALS:
            (number,) = self.receiver.recv(1)
            if sys.platform != "win32" and number == signal.SIGTSTP:
                threading.Thread(target=self._wake_main_thread, daemon=True).start()
        with self.lock:
            act, self.act = self.act, None
            self.latest = number
        assert act is not None
        act()

    if sys.platform != "win32":

        def _wake_main_thread(self) -> None:
            """Interrupt the main thread with a harmless signal until it runs its handlers.

            At a prompt, Python runs them only after a signal has interrupted the wait for a key. So
            it misses a Ctrl-Z that comes while a key is echoed (CPython issue 112585).
            """
            self._is_awake = False
            while not self._is_awake:
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGURG)
                time.sleep(_WAKE_INTERVAL)


_signals: Signals | None = None


def catch_signals() -> Signals:
    """From now on keep each stop signal until on_signal() says what it does."""
    global _signals
    if _signals is None:
        _signals = Signals()
        atexit.register(ignore_signals)
    if threading.current_thread() is threading.main_thread():
        # Each time: on Windows a new event loop sets a socket of its own.
        signal.set_wakeup_fd(_signals.sender.fileno(), warn_on_full_buffer=False)
        for number in STOP_SIGNALS:
            signal.signal(number, lambda number, frame: None)
        if sys.platform != "win32":
            signal.signal(signal.SIGURG, _note_awake)
            # The caller or the parent process may have blocked them.
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {*STOP_SIGNALS, signal.SIGURG})
    return _signals


def _note_awake(number: int, frame: object) -> None:
    """Tell Signals._wake_main_thread() that the main thread runs its handlers again."""
    assert _signals is not None
    _signals._is_awake = True


def ignore_signals() -> None:
    """Keep a Ctrl-C during Python's own exit from changing the exit status."""
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def on_signal(act: Callable[[], object]) -> None:
    """Call `act` in a thread of its own for the next stop signal, and for that one only.

    Until then another call replaces `act`.
    """
    catch_signals().on_next(act)


async def stop_requested() -> None:
    """Return at the next stop signal; the event loop runs meanwhile."""
    import asyncio  # only here: it is slow to import, and labs 1 and 2 do not need it

    stop: Future[None] = Future()
    stop.set_running_or_notify_cancel()  # so that it takes a result even if we are cancelled
    on_signal(lambda: stop.set_result(None))
    await asyncio.wrap_future(stop)


async def stop_repeated() -> None:
    """Return when the user asks once more to stop, at least ECHO_TIME from now.

    One request may come as several signals: `timeout` signals its child and then its whole group.
    SIGHUP never counts: when a window is closed, the shell sends one and the kernel another.
    """
    earliest = time.monotonic() + ECHO_TIME
    while True:
        await stop_requested()
        is_hangup = signal.Signals(catch_signals().latest).name == "SIGHUP"
        if not is_hangup and time.monotonic() >= earliest:
            return


def end_on_signal(*last_words: str, tidy: Callable[[], object] = lambda: None) -> None:
    """Have the next stop signal end the process at once, with exit status 0.

    `tidy` is called first, then `last_words` are written. No thread is waited for.
    """

    def end() -> None:
        try:
            tidy()
        except Exception:
            logging.exception(
                "the clean-up at exit has failed because of a bug; exiting without it"
            )
        for line in last_words:
            say(line)
        flush()
        os._exit(0)

    on_signal(end)


@contextlib.contextmanager
def interruptible(reason: str) -> Iterator[None]:
    """A context in which a stop signal ends the process: `reason` on stderr, exit status 130."""
    ending = threading.Lock()  # taken by whichever comes first: a signal, or the context's end

    def end() -> None:
        with ending:
            if sys.stderr.isatty():
                say("", "stderr")  # a progress line may be there, and "^C"
            os._exit(complain(reason, 130))

    on_signal(end)
    try:
        yield
    finally:
        ending.acquire()
