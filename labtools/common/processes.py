"""Run the labs' scripts as processes, type lines into them, and wait for what they print.

    server = Script(labs / "lab01_udp/server.py", "0", cwd=tmp_path)
    port = server.port()                      # from its ready line
    client = Script(labs / "lab01_udp/client.py", f"127.0.0.1:{port}", "a.bin", "b.bin")
    assert client.wait() == 0

Every process has MARK in its environment, so that the tests also find orphans.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import uuid
from collections.abc import Sequence
from pathlib import Path

from labtools.catalog import ROOT
from labtools.common import system
from labtools.common.streams import Stream
from labtools.common.waiting import PATIENCE, Failure, wait_until

PYTHON = (sys.executable,)
# A demo that a test starts inherits the test's mark.
MARK = f"LABS_TEST_RUN={os.environ.get('LABS_TEST_RUN') or uuid.uuid4().hex}"
STATE = Path(tempfile.gettempdir()) / MARK  # where clients save their history


class Script:
    """A running script of a lab.

    Args:
        path: the script. args: its command line, each turned into a string.
        cwd: its working directory (default: the script's folder).
        tty: give it a terminal instead of three pipes; `out` then also has its stderr.
        env: variables to add to the inherited ones.
        host: a host of namespaces.py, on which it runs (default: this one).
        head: close its stdout after so many lines: 1 as `| head -1` does, 0 as `| true` does.
        interpreter: the command that runs the script, () if it is a program of its own.
    """

    def __init__(
        self,
        path: Path,
        *args,
        cwd: Path | None = None,
        env: dict[str, str] | None = None,
        host=None,
        tty: bool = False,
        head: int | None = None,
        interpreter: Sequence[str] = PYTHON,
    ):
        self.command = [*interpreter, str(path), *map(str, args)]
        name = f"{path.parent.name}/{path.name} {' '.join(map(str, args))}".strip()
        self.name = name.encode("utf-8", "backslashreplace").decode()  # for failure messages
        self.tty = tty
        key, _, value = MARK.partition("=")
        environment = {**os.environ, key: value}
        environment.pop("PYTHONUNBUFFERED", None)  # would hide that a script does not flush
        environment["XDG_STATE_HOME"] = str(STATE)
        environment |= env or {}
        if tty:
            master, slave = os.openpty()
        end = slave if tty else subprocess.PIPE
        if host:
            self.command[:0] = host.enter
        self.process = subprocess.Popen(
            self.command,
            cwd=cwd or path.parent,
            env=environment,
            preexec_fn=system.take_terminal if tty else None,
            stdin=end,
            stdout=end,
            stderr=end,
            **system.OWN_GROUP,
        )
        self.pid = self.process.pid
        if tty:
            os.close(slave)
            self._stdin = os.dup(master)
            self.out_stream = self.err_stream = Stream(master)
        else:
            self._stdin = self._adopt(self.process.stdin)
            self.out_stream = Stream(self._adopt(self.process.stdout), head)
            self.err_stream = Stream(self._adopt(self.process.stderr))
        self.out_stream.thread.start()
        if not tty:
            self.err_stream.thread.start()

    @staticmethod
    def _adopt(pipe) -> int:
        """Return a file descriptor of a pipe, in place of the file object."""
        fd = os.dup(pipe.fileno())
        pipe.close()
        return fd

    @property
    def out(self) -> str:
        """What it has written to stdout so far."""
        return self.out_stream.text

    @property
    def err(self) -> str:
        """What it has written to stderr so far."""
        return self.err_stream.text

    @property
    def lines(self) -> list[str]:
        """The lines of stdout so far."""
        return self.out.splitlines()

    def expect(self, pattern: str, timeout: float = PATIENCE) -> re.Match:
        """Wait for the next match in its stdout; in a pipe, only whole lines count."""
        return self._expect(self.out_stream, pattern, timeout)

    def expect_err(self, pattern: str, timeout: float = PATIENCE) -> re.Match:
        """Wait for the next match in its stderr."""
        return self._expect(self.err_stream, pattern, timeout)

    def _expect(self, stream: Stream, pattern: str, timeout: float) -> re.Match:
        if match := stream.expect(pattern, timeout, whole_lines=not self.tty):
            return match
        if stream.closed:
            with contextlib.suppress(subprocess.TimeoutExpired):  # it may run on without the stream
                self.process.wait(1)
        if not self.running:
            status = self.process.returncode
            raise Failure(f"ended with exit status {status}: {self.transcript()}")
        raise Failure(f"{pattern!r} did not come within {timeout:g} s from {self.transcript()}")

    def port(self) -> int:
        """Return the port that the ready line names: the first after a "host:"."""
        return int(self.expect(r"[\w\]]:(\d+)\b")[1])

    def send(self, line: str) -> None:
        """Type a line."""
        self.write(line + "\n")

    def write(self, text: str) -> None:
        """Type text without a line end; on a terminal, control characters act as keys."""
        data = text.encode("utf-8", "surrogateescape")
        while data:
            data = data[os.write(self._stdin, data) :]

    def close_stdin(self) -> None:
        """End its input, as Ctrl-D does."""
        if self._stdin is not None:
            os.close(self._stdin)
            self._stdin = None

    def signal(self, signum: int) -> None:
        """Send a signal to this process alone, if it still runs."""
        self.process.send_signal(signum)

    def interrupt(self) -> None:
        """Send SIGINT, as Ctrl-C does."""
        self.signal(system.INTERRUPT)

    def kill(self) -> None:
        """Send SIGKILL, and wait until it has ended."""
        self.process.kill()
        self.process.wait()

    def pause(self) -> None:
        """Send SIGSTOP, and on Linux wait until all its threads hang."""
        self.signal(signal.SIGSTOP)
        if sys.platform == "linux" and self.running:
            # WNOWAIT leaves the exit status to Popen, in case it has ended instead.
            options = os.WSTOPPED | os.WEXITED | os.WNOWAIT | os.WNOHANG
            wait_until(lambda: os.waitid(os.P_PID, self.pid, options), "all threads to stop")

    def resume(self) -> None:
        """Send SIGCONT: it goes on."""
        self.signal(signal.SIGCONT)

    @property
    def running(self) -> bool:
        return self.process.poll() is None

    def wait(self, timeout: float = PATIENCE) -> int:
        """Wait for its end and for all its output; return its exit status."""
        try:
            status = self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            raise Failure(f"still running after {timeout:g} s: {self.transcript()}") from None
        for stream in (self.out_stream, self.err_stream):
            stream.join(timeout)
            if not stream.closed:
                raise Failure(f"its output is still open: {self.transcript()}")
        return status

    def stop(self) -> None:
        """Kill it if it still runs, and close its streams."""
        if self.running:
            self.kill()
        self.close_stdin()
        self.wait()

    def transcript(self) -> str:
        """Return its command, exit status and output, for a failure message."""
        parts = [f"$ {self.name}   [{'running' if self.running else self.process.returncode}]"]
        parts += [f"  {line}" for line in self.out.splitlines()]
        if self.err_stream is not self.out_stream:
            parts += [f"! {line}" for line in self.err.splitlines()]
        return "\n".join(parts)


@contextlib.contextmanager
def spawning(labs: Path = ROOT):
    """Return a function that starts scripts; all of them end with the with statement."""
    with contextlib.ExitStack() as stack:

        def start(script: str, *args, **options) -> Script:
            with signals_later():  # or Ctrl-C could leave a process behind that has just started
                start.scripts.append(Script(labs / script, *args, **options))
                stack.callback(start.scripts[-1].stop)
            return start.scripts[-1]

        start.scripts = []
        yield start


@contextlib.contextmanager
def signals_later():
    """Call the handlers of SIGINT, SIGTERM and SIGHUP only after the with statement."""
    signals = system.STOP_SIGNALS
    if threading.current_thread() is not threading.main_thread():
        signals = ()  # the main thread alone runs handlers
    handlers = {each: found for each in signals if callable(found := signal.getsignal(each))}
    came = []
    try:
        for signum in handlers:
            signal.signal(signum, lambda signum, frame: came.append(signum))
        yield
    finally:
        for signum, handler in handlers.items():
            signal.signal(signum, handler)
        for signum in came:
            signal.raise_signal(signum)
