"""Choose, of the lines behind a failure, the few that fit on one screen."""

import math

from labtools.grading.runner.line_log import LineLog, Row

_MAX_HEIGHT = 17  # lines, and titles of functions
_MAX_FUNCTIONS = 5
# The distances by which a line comes nearer, if the wrong answer has a value from it.
_DIRECTLY = 1.0
_INDIRECTLY = 0.5  # With more, a long chain of assignments displaces the conditions.


def choose(distances: dict[Row, float], log: LineLog) -> list[Row]:
    """Prefer the rows that set what the answer came from, are near, compute, and run seldom.

    Args:
        distances: of each row from the first one, which has made the wrong answer.
    """
    answer, *others = distances
    origins = _origins(answer, others)
    writers = [row for row in others if any(_sets_state(row, reader) for reader in origins)]
    bonus = dict.fromkeys([*origins, *writers], _INDIRECTLY)
    bonus |= {row: _DIRECTLY for row in origins if _feeds(row, answer)}

    def rank(row: Row) -> float:
        statement = row.statement
        for_set_up = 1 if statement.is_start else 0
        for_repetition = math.log(log.times_run(statement)) / 2
        return distances[row] - statement.weight - bonus.get(row, 0) + for_set_up + for_repetition

    chosen = [answer]
    for row in sorted(others, key=rank):
        if _fits([*chosen, row]):
            chosen.append(row)
    return chosen


def _fits(rows: list[Row]) -> bool:
    lines = sum(len(row.statement.numbers) for row in rows)
    functions = len({row.frame for row in rows})
    return lines + functions <= _MAX_HEIGHT and functions <= _MAX_FUNCTIONS


def _origins(answer: Row, candidates: list[Row]) -> list[Row]:
    """Return the rows that have computed the answer, through local variables and return values."""
    origins = [answer]
    for reader in origins:  # The list grows.
        origins += [row for row in candidates if row not in origins and _feeds(row, reader)]
    return origins


def _feeds(row: Row, reader: Row) -> bool:
    """Tell whether a row has decided what a call returns to the reader, or set its variable."""
    statement = row.statement
    if row.frame.caller is reader:
        returns_a_value = row.frame.result().statement.text.startswith("return ")
        return returns_a_value and statement.text.startswith(("return ", "if ", "elif ", "while "))
    if row.frame is not reader.frame or row.time > reader.time or statement.is_start:
        return False
    return bool(statement.local_writes & reader.statement.names) or _sets_state(row, reader)


def _sets_state(row: Row, reader: Row) -> bool:
    """Tell whether a row has written state that a later row of the same program reads."""
    is_earlier = row.frame.lane == reader.frame.lane and row.time < reader.time
    return is_earlier and bool(row.statement.writes & reader.statement.reads)
