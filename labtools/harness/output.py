"""What a program under test prints. Students answer on stdout or on stderr, so both count."""

import codecs
import re
import select
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import IO

from labtools.harness.tracebacks import Traceback

MAX_TEXT = 4_000_000  # bytes of a stream that are kept; the rest is read and dropped
MAX_LINE = 100_000  # characters after which a line counts as complete
CATCH_UP_TIME = 0.5  # s; the timeout of `catch_up`, since some programs print without a pause
LAST_LINES = 15  # that a report shows
TRACEBACK = "Traceback (most recent call last)"
RPC_ERROR = "RPC that terminated with:"  # this exception goes on for some lines
_THREAD_ENDS = "Exception in thread"
_THREAD_HEADING = re.compile(rf"{_THREAD_ENDS} .*:")  # Python's, which a traceback follows
_FATAL_PREFIXES = _THREAD_ENDS, "NotImplementedError"
# Python prints one of these between two tracebacks that belong to one exception.
_CHAIN_PREFIXES = (
    "During handling of the above exception",
    "The above exception was the direct cause",
)
# The line above a stack trace, which Node, Java, Go and Rust print first. A frame has "(" or ".".
_ERROR = re.compile(r"(?i)(?!\s).*(error|exception|panic|panicked)\b(?![(.])")
TERMINAL_CODE = re.compile(r"\x1b\[[\d;?]*[A-Za-z]")  # such as a colour; its digits are no answer
LIBRARY_LOG = re.compile(r"[IWE]\d{4} [\d:.]+ +\d+ \S+:\d+\]|WARNING: All log messages before absl")


class Output:
    """Reads both streams of a process.

    `text` has stdout and stderr, but no tracebacks: they quote the source, in which a check would
    find the very words that it waits for. `errors` has all of stderr.

    Args:
        on_line: called with each complete line. on_end: called when both streams are closed.
        on_text: called with each complete line of `text`.
    """

    def __init__(
        self,
        stdout: IO[bytes],
        stderr: IO[bytes],
        on_line: Callable[[str], None],
        on_end: Callable[[], None],
        on_text: Callable[[str], None] = lambda line: None,
    ) -> None:
        self.text = ""
        self.errors = ""
        self.traceback: list[str] = []  # the lines of the last traceback
        self._tracebacks: list[Traceback] = []
        self._line_before = ""  # the last line of stderr outside a traceback that is not blank
        self.broke_at = 0.0  # by time.monotonic: when a thread has died, or a gap was reached
        self.cursor = 0  # expect() searches from here
        self.changed = threading.Condition()
        self._on_line = on_line
        self._on_end = on_end
        self._on_text = on_text
        self._last: deque[str] = deque(maxlen=LAST_LINES)
        self._error = ""  # the last line of stderr that names an error
        self._unfinished = {stdout: "", stderr: ""}  # the last line of each open stream
        self._in_traceback = False
        self._room = dict.fromkeys((stdout, stderr), MAX_TEXT)  # bytes that each may still add
        self._has_dropped = False
        self._reading: set[IO[bytes]] = set()  # streams with data on its way into the text
        for pipe in (stdout, stderr):
            threading.Thread(target=self._read, args=(pipe, pipe is stderr), daemon=True).start()

    @property
    def closed(self) -> bool:
        return not self._unfinished

    @property
    def is_amid_traceback(self) -> bool:
        """Whether it has begun to print an exception, and has not come to the error's line."""
        with self.changed:
            if self._in_traceback:
                # Each line of an exception group is indented, so its end cannot be seen.
                return not self.traceback[0].startswith(" ")
            return bool(_THREAD_HEADING.fullmatch(self._line_before))

    def catch_up(self, timeout: float = CATCH_UP_TIME) -> None:
        """Wait until all that the process has written so far is in the text."""

        def is_behind() -> bool:
            return bool(_readable(list(self._unfinished), 0) or self._reading)

        if sys.platform != "win32":
            with self.changed:
                self.changed.wait_for(lambda: not is_behind(), timeout)

    def renew(self, room: int) -> bool:
        """Forget the text, and take about so many more bytes; tell whether any were dropped."""
        with self.changed:
            self.text = ""
            self.errors = ""
            del self._tracebacks[:-1]
            self._room = dict.fromkeys(self._room, room)
            has_dropped, self._has_dropped = self._has_dropped, False
        return has_dropped

    def tracebacks(self) -> list[Traceback]:
        """Return the exceptions that it has printed, in their order."""
        with self.changed:
            return [traceback for traceback in self._tracebacks if traceback.error]

    def last_lines(self) -> list[str]:
        """Return the last lines of both streams that are not blank, and the last error."""
        with self.changed:
            lines = list(self._last)
            if self._error and self._error not in lines:
                lines = [self._error, "...", *lines]
            lines += filter(str.strip, self._unfinished.values())
            return lines

    def expect(self, pattern: str, timeout: float) -> re.Match[str] | None:
        """Return the next match in the text, or None if it does not come."""
        regex = re.compile(pattern, re.MULTILINE)
        deadline = time.monotonic() + timeout
        while True:
            closed = self.closed
            text = self.text
            if match := regex.search(text, self.cursor):
                self.cursor = match.end()
                return match
            left = deadline - time.monotonic()
            if closed or left <= 0:
                return None
            self.grows(len(text), left)

    def grows(self, size: int, timeout: float) -> bool:
        """Tell whether the text gets longer than `size` in time."""
        with self.changed:
            self.changed.wait_for(lambda: len(self.text) > size or self.closed, timeout)
            return len(self.text) > size

    def _read(self, pipe: IO[bytes], is_stderr: bool) -> None:
        decoder = codecs.getincrementaldecoder("utf-8")("replace")
        while data := self._next_data(pipe):
            if self._room[pipe] <= 0:
                self._has_dropped = True
                time.sleep(0.01)  # a full pipe slows down a program that prints without end
                continue
            piece = TERMINAL_CODE.sub("", decoder.decode(data)).replace("\r\n", "\n")
            with self.changed:
                self._room[pipe] -= len(data)
                self._add(pipe, piece, is_stderr)
                self._reading.remove(pipe)
        with self.changed, pipe:
            if rest := self._unfinished[pipe]:
                self._take([rest], is_stderr)
            del self._unfinished[pipe]
            self._reading.remove(pipe)
            is_last = self.closed
            self.changed.notify_all()
        if is_last:
            self._on_end()

    def _next_data(self, pipe: IO[bytes]) -> bytes:
        if sys.platform != "win32":
            _readable([pipe], None)
        self._reading.add(pipe)
        return pipe.read(65536)

    def _add(self, pipe: IO[bytes], piece: str, is_stderr: bool) -> None:
        if is_stderr:
            self.errors += piece
        else:
            self.text += piece
        *lines, rest = (self._unfinished[pipe] + piece).split("\n")
        if len(rest) > MAX_LINE:
            lines.append(rest)
            rest = ""
        self._unfinished[pipe] = rest
        self._take(lines, is_stderr)

    def _take(self, lines: list[str], is_stderr: bool) -> None:
        answers = lines
        if is_stderr:
            answers = [line for line in lines if self._is_answer(line)]
            self.text += "".join(f"{line}\n" for line in answers)
        for line in filter(str.strip, answers):
            self._on_text(line)
        for line in filter(str.strip, lines):
            self._last.append(line)
            if is_stderr and _ERROR.match(line) and not LIBRARY_LOG.match(line):
                self._error = line
            self._on_line(line)
        self.changed.notify_all()

    def _is_answer(self, line: str) -> bool:
        """Take the next line of stderr; tell whether it is neither traceback nor library log."""
        if line.startswith(_FATAL_PREFIXES):
            self.broke_at = time.monotonic()
        if TRACEBACK in line:
            self._begin_traceback(line)
            return False
        if self._in_traceback:
            self._in_traceback = line.startswith((" ", "\t")) or line.endswith(RPC_ERROR)
            self.traceback.append(line)
            return False
        if line.strip():
            self._line_before = line
        return not LIBRARY_LOG.match(line)

    def _begin_traceback(self, line: str) -> None:
        ends_a_thread = self._line_before.startswith(_THREAD_ENDS)
        if self._tracebacks and self._line_before.startswith(_CHAIN_PREFIXES):
            # The program has caught the exception before this one.
            ends_a_thread = self._tracebacks.pop().ends_a_thread
        self._line_before = ""
        self._in_traceback = True
        self.traceback = [line]
        self._tracebacks.append(Traceback(self.traceback, time.perf_counter(), ends_a_thread))


def _readable(pipes: list[IO[bytes]], timeout: float | None) -> list[IO[bytes]]:
    return select.select(pipes, [], [], timeout)[0]
