"""A plugin of pytest with the settings for a run that has only the project's own tests.

They are not in pyproject.toml, where they would apply to a user's tests too. The conftest.py in the
project's root decides whether a run gets them.
"""

import gc
import os
import sys
from collections.abc import Generator

import pytest

pytest_plugins = ["tests.support.failures"]
# Seconds for a test with its fixtures; see failures.py. The limit is only for hangs: beside the
# other workers, a test can take six times as long as it does by itself.
TIMEOUT = 600
WARNINGS_THAT_FAIL = (
    "ResourceWarning",
    "pytest.PytestUnhandledThreadExceptionWarning",
    "pytest.PytestUnraisableExceptionWarning",
    "pytest.PytestUnknownMarkWarning",
)
USUAL_SUMMARY = "fE"  # pytest's default for -r


@pytest.hookimpl(tryfirst=True)  # before pytest-timeout and the terminal read their options
def pytest_configure(config: pytest.Config) -> None:
    for warning in WARNINGS_THAT_FAIL:
        config.addinivalue_line("filterwarnings", f"error::{warning}")
    # Hypothesis gives this warning of a generator of its own, which it does keep.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed")
    if config.getoption("reportchars", None) == USUAL_SUMMARY:
        config.option.reportchars = "a"  # It also says why tests are skipped.
    if config.pluginmanager.hasplugin("timeout") and not is_timeout_given(config):
        config.option.timeout = TIMEOUT
    # The suite starts the same scripts hundreds of times: let Python keep them compiled, also in a
    # container that switches this off.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    # Hypothesis would put its cache into the current folder, which may be a lab's.
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(config.rootpath / ".hypothesis"))


def is_timeout_given(config: pytest.Config) -> bool:
    values = config.option.timeout, os.getenv("PYTEST_TIMEOUT"), config.getini("timeout")
    return any(value not in (None, "") for value in values)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the garbage collector away from the collected tests, which stay to the end."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()
