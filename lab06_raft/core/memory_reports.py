"""What each message of a server without a data directory tells of its memory (memories.py)."""

import re
from typing import NamedTuple

_REPORT = re.compile(rb"([01]) ([01]) ([01]) (\d{1,20}) (\d{1,20}) (\d{1,20})")


class History(NamedTuple):
    """A line of leaders that have each continued the log of the one before.

    Of two histories, the one that compares as greater stays.
    """

    has_write: bool = False  # of a client; also one that is not known to be committed
    name: int = 0  # the time of day at which it began, in microseconds; 0 if none is known


class Report(NamedTuple):
    """What a server knows at the moment when it sends a message."""

    remembers: bool
    knows_of_commit: bool  # it has committed an entry of its history, or has heard that a peer has
    history: History
    log_end: tuple[int, int]  # term and index of its last entry; the greater log is the better


PLAIN = Report(True, False, History(), (0, 0))  # stands for a plain solution, which reports nothing


def encode_report(report: Report) -> bytes:
    if report is PLAIN:
        return b""
    numbers = report.remembers, report.knows_of_commit, *report.history, *report.log_end
    return b"%d %d %d %d %d %d" % numbers


def decode_report(memory: bytes) -> Report:
    """Undo `encode_report`; raise ValueError for anything else."""
    if not memory:
        return PLAIN
    match = _REPORT.fullmatch(memory)
    if not match:
        raise ValueError("the report of the sender's memory is unreadable")
    remembers, knows_of_commit, has_write, name, last_term, last_index = map(int, match.groups())
    history = History(bool(has_write), name)
    return Report(bool(remembers), bool(knows_of_commit), history, (last_term, last_index))
