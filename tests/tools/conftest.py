"""Fixtures of the tests of the tools."""

from tests.tools.launching import open_page, start, watch
from tests.tools.twice import only_this_test_knows_its_labs

__all__ = ["only_this_test_knows_its_labs", "open_page", "start", "watch"]
