"""The tools around the labs: demo, launcher, course and grader."""

import sys

__version__ = "1.17.0"  # pyproject.toml reads it here

if sys.version_info < (3, 15):  # noqa: UP036  (a checkout runs without pip's check)
    sys.exit(f"labs: needs Python 3.15 or later, this is {sys.version.split()[0]}")
