"""The fixtures that the tests of all parts of the grader share."""

from tests.grading.fixtures import *  # noqa: F403
