"""The mark of the tests that compare sources, which need the extra `similarity`."""

import pytest

from labtools.semester.similarity import comparison

needs_copydetect = pytest.mark.skipif(
    not comparison.is_available(), reason="needs copydetect: pip install -r requirements-dev.txt"
)

if comparison.is_available():
    # Its first import starts a process that lists the fonts, which no quick test may do.
    import copydetect  # noqa: F401
