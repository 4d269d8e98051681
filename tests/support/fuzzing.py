"""Hypothesis for the files test_fuzz.py. Where it is missing, importing this skips the file."""

from tests.support.packages import need

need("hypothesis")

from hypothesis import assume, given, settings  # noqa: E402
from hypothesis import strategies as st  # noqa: E402

__all__ = ["assume", "given", "settings", "st"]
