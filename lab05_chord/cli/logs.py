# Shared, so that each lab runs alone: edit lab05_chord/cli/logs.py, then run `make copies`.
"""The log on stderr: errors with their tracebacks always, events with --verbose."""

from __future__ import annotations

import argparse
import logging
import traceback
from datetime import datetime
from typing import TYPE_CHECKING, Any

from .printing import say
from .text import printable

if TYPE_CHECKING:
    import asyncio
    from concurrent import futures

LONGEST_LOG_LINE = 1000  # characters
logger = logging.getLogger(__name__)


class Handler(logging.Handler):
    """Writes each record with its time, and escaped: it may quote a peer."""

    def emit(self, record: logging.LogRecord) -> None:
        if isinstance(record.args, tuple):
            record.args = tuple(map(readable, record.args))
        time = datetime.fromtimestamp(record.created).isoformat(" ", "milliseconds")
        lines = [f"{time} {record.getMessage()}"]
        if record.exc_info:
            lines += "".join(traceback.format_exception(*record.exc_info)).splitlines()
        say("\n".join(printable(line)[:LONGEST_LOG_LINE] for line in lines), "stderr")


def readable(value: object) -> object:
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else value


def add_verbose(parser: argparse.ArgumentParser, events: str) -> None:
    """Add the option --verbose to a server's arguments; start_log() gets its value."""
    help = f"write a line with the time to stderr for {events} (default: no such lines)"
    parser.add_argument("--verbose", action="store_true", help=help)


def start_log(verbose: bool) -> None:
    """Send all logs to stderr, also those in which gRPC and asyncio report exceptions."""
    logging.basicConfig(handlers=[Handler()])
    logging.getLogger().setLevel(logging.INFO if verbose else logging.WARNING)


def log(text: str, *values: object) -> None:
    """Log an event for --verbose; `text` is a %-format for `values`."""
    logger.info(text, *values)


def report_crash(work: asyncio.Future[Any] | futures.Future[Any]) -> None:
    """Log the exception of work that is never awaited: `task.add_done_callback(report_crash)`."""
    if not work.cancelled() and work.exception():
        logger.error(
            "background work has failed because of a bug; the stack trace below shows which. The"
            " program goes on without that work, so restart the program",
            exc_info=work.exception(),
        )
