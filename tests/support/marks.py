"""Marks for the parameters of a test."""

import pytest


def seeds(count: int) -> list:
    """Return the seeds from 0 to count - 1. All but the first belong to the slow tests."""
    return [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, count))]
