# Shared, so that each lab runs alone: edit lab05_chord/cli/output.py, then run `make copies`.
"""Lines on stdout and stderr, the log, and text from peers that is safe to show."""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import sys
import unicodedata

_CONTROL_CATEGORIES = ("Cc", "Cf", "Cs", "Zl", "Zp")
_JOINERS = "\u200c\u200d"  # They are in the category Cf, but Persian words and emoji need them.


def show(line: str) -> None:
    """Print a result, or a server's ready line. If that fails, end the script."""
    try:
        print(f"{line}\n", end="", flush=True)  # in one piece, since threads share stdout
    except OSError as error:
        if error.errno in (errno.EPIPE, errno.EINVAL):  # The second is what Windows reports.
            os._exit(0)  # The reader has gone, as `head` does.
        os._exit(complain(f"cannot write: {error.strerror}"))


def say(line: str, stream: str = "stdout") -> None:
    """Print a report on "stdout" or "stderr". If that fails, the script goes on."""
    with contextlib.suppress(OSError):
        print(f"{line}\n", end="", file=getattr(sys, stream), flush=True)


def complain(reason: str, status: int = 1) -> int:
    """Print "<script>: <reason>" on stderr; return the exit status."""
    say(f"{os.path.basename(sys.argv[0])}: {reason}", "stderr")
    return status


def printable(text: str) -> str:
    """Return text from a peer as one line, with all characters escaped that control a terminal."""
    if text.isprintable():
        return text
    escapes = {
        ord(character): character.encode("unicode_escape").decode()
        for character in set(text).difference(_JOINERS)
        if unicodedata.category(character) in _CONTROL_CATEGORIES
    }
    return text.translate(escapes)


def shortened(text: str, length: int = 400) -> str:
    """Cut the middle out of a message that quotes a huge input: the reason is at either end."""
    half = length // 2
    return text if len(text) <= length else f"{text[:half]}...{text[-half:]}"


class _Formatter(logging.Formatter):
    """Escapes each line of a record, since it may quote a peer."""

    default_msec_format = "%s.%03d"

    def formatMessage(self, record: logging.LogRecord) -> str:
        return printable(shortened(super().formatMessage(record), 1000))

    def format(self, record: logging.LogRecord) -> str:
        lines = super().format(record).split("\n")  # the message, and perhaps a stack trace
        return "\n".join(map(printable, lines))


def start_log(verbose: bool) -> None:
    """Log to stderr: errors always, also those of gRPC and asyncio, and events with --verbose."""
    handler = logging.StreamHandler()
    handler.setFormatter(_Formatter("%(asctime)s %(message)s"))
    logging.basicConfig(handlers=[handler], level=logging.INFO if verbose else logging.WARNING)
