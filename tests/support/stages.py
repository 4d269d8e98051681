"""The marker for a test that `make test` leaves to CI's next stage, `make test-ci`."""

import pytest

NEXT_STAGE = [pytest.mark.slow, pytest.mark.ci]


def next_stage(test):
    """Mark a test as `slow` and `ci`."""
    return pytest.mark.slow(pytest.mark.ci(test))


def one_now(*cases):
    """Return the cases of a parameter: the first for `make test`, the others for the next stage."""
    first, *others = cases
    return [first, *(pytest.param(case, marks=NEXT_STAGE) for case in others)]
