"""Read what a process writes as soon as it comes, and wait for what a test expects in it."""

import codecs
import contextlib
import os
import re
import threading
import time


class Stream:
    """What a process has written to one file descriptor; a thread reads it.

    Args:
        fd: the reading end. head: lines after which it is closed; later writes of the process fail.
    """

    def __init__(self, fd: int, head: int | None = None):
        self.text = ""
        self.fd = fd
        self.head = head
        self.closed = False
        self.cursor = 0  # expect() searches from here
        self.changed = threading.Condition()
        self.thread = threading.Thread(target=self._read, daemon=True)

    def join(self, timeout: float) -> None:
        """Return when the process has closed its side and all of it is read."""
        self.thread.join(timeout)

    def _read(self) -> None:
        decoder = codecs.getincrementaldecoder("utf-8")("replace")
        with contextlib.suppress(OSError):  # a terminal whose other side has gone gives EIO
            while self._is_wanted() and (data := os.read(self.fd, 65536)):
                with self.changed:
                    self.text += decoder.decode(data).replace("\r\n", "\n")
                    self.changed.notify_all()
        os.close(self.fd)
        with self.changed:
            self.closed = True
            self.changed.notify_all()

    def _is_wanted(self) -> bool:
        return self.head is None or self.text.count("\n") < self.head

    def expect(self, pattern: str, timeout: float, whole_lines: bool) -> re.Match | None:
        """Return the next match of `pattern`, or None if it does not come."""
        regex = re.compile(pattern, re.MULTILINE)
        deadline = time.monotonic() + timeout
        with self.changed:
            while True:
                end = len(self.text)
                if whole_lines and not self.closed:
                    end = self.text.rfind("\n") + 1
                began = time.monotonic()
                if match := regex.search(self.text, self.cursor, max(end, self.cursor)):
                    self.cursor = match.end()
                    return match
                searched = time.monotonic() - began
                if self.closed or not self.changed.wait(max(0.0, deadline - time.monotonic())):
                    return None
                # A search keeps the reader waiting. After as much time for it, few searches of a
                # flood are needed.
                self.changed.wait_for(lambda: self.closed, searched)
