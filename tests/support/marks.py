"""Marks that choose the stage of a test, or of one of its cases: see docs/project/testing.md."""

import pytest

NEXT_STAGE = [pytest.mark.slow, pytest.mark.ci]  # `make test` leaves these to `make test-ci`.


def next_stage(test):
    """Mark a test as `slow` and `ci`."""
    return pytest.mark.slow(pytest.mark.ci(test))


def one_now(*cases):
    """Return the cases of a parameter: the first for `make test`, the others for the next stage."""
    first, *others = cases
    return [first, *(pytest.param(case, marks=NEXT_STAGE) for case in others)]


def one_row_now(*rows):
    """Do as `one_now`, for a table with several parameters."""
    first, *others = rows
    return [first, *(pytest.param(*row, marks=NEXT_STAGE) for row in others)]


def some_in_ci(cases, *chosen) -> list:
    """Return the cases of a slow test: these for .ci/run, the others for the release stage."""
    cases = list(cases)
    if unknown := [case for case in chosen if case not in cases]:
        raise ValueError(f"these are not among the cases: {unknown}")
    return [pytest.param(case, marks=pytest.mark.ci) if case in chosen else case for case in cases]


def named_rows_in_ci(rows, *chosen: str) -> list:
    """Do as `some_in_ci`, for rows that begin with their id and are chosen by it."""
    rows = list(rows)
    if unknown := set(chosen) - {name for name, *_ in rows}:
        raise ValueError(f"no row has these ids: {sorted(unknown)}")
    return [
        pytest.param(*values, id=name, marks=[pytest.mark.ci] if name in chosen else [])
        for name, *values in rows
    ]


def one_row_in_ci(*rows) -> list:
    """Return the rows of a slow test: the first for .ci/run, the others for the release stage."""
    first, *others = rows
    return [pytest.param(*first, marks=pytest.mark.ci), *others]


def seeds(count: int) -> list:
    """Return the seeds from 0 to count - 1. All but the first belong to the slow tests."""
    return [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, count))]
