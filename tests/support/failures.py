"""A plugin of pytest that ends every hang, and closes a failed run with the command to repeat it.

At a test's time limit, pytest-timeout raises an exception in it, so that its fixtures clean up. But
a test can still hang, as when it then joins a stuck thread. Such a test ends its whole worker
a little later; xdist reports it as failed, and starts another worker for the remaining tests.
Without workers it ends pytest, and without pytest-timeout there is no limit.
"""

import contextlib
import faulthandler
import os
import sys

import pytest

from labtools.common.words import for_shell
from tests.support.packages import MISSING

GRACE = 1.25  # times the limit, until the worker ends
MOST_NAMED = 10  # failed tests, so that they fit on one screen
CONTINUATION = " " if sys.platform == "win32" else " \\\n  "  # Windows' two shells differ in this.
STDERR = pytest.StashKey[int]()
LIMIT = pytest.StashKey[tuple]()  # the Settings of pytest-timeout


def pytest_configure(config):
    # During a test, descriptor 2 is a file of pytest's, which a worker that ends takes with it.
    config.stash[STDERR] = os.dup(2)
    config.add_cleanup(lambda: os.close(config.stash[STDERR]))


@pytest.hookimpl(optionalhook=True)
def pytest_timeout_set_timer(item, settings):
    import pytest_timeout

    item.stash[LIMIT] = settings
    if not pytest_timeout.is_debugging():
        stderr = item.config.stash[STDERR]
        faulthandler.dump_traceback_later(settings.timeout * GRACE, file=stderr, exit=True)


@pytest.hookimpl(optionalhook=True)
def pytest_timeout_cancel_timer():
    faulthandler.cancel_dump_traceback_later()


@pytest.hookimpl(trylast=True)
def pytest_exception_interact(node):
    """Limit the teardown of a failed test too: pytest-timeout has just stopped its timer."""
    limit = node.stash.get(LIMIT, None)
    if limit and not limit.func_only:
        node.ihook.pytest_timeout_set_timer(item=node, settings=limit)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node, error):
    """Kill the processes that a crashed worker has left. They have inherited its variables."""
    if not error or "psutil" in MISSING:
        return
    import psutil

    worker_variables = {
        "PYTEST_XDIST_TESTRUNUID": node.workerinput["testrunuid"],
        "PYTEST_XDIST_WORKER": node.workerinput["workerid"],
    }
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error):
            if worker_variables.items() <= process.environ().items():
                process.kill()


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_terminal_summary(terminalreporter, config):
    """Name the failed tests after pytest's own summary, which in CI has their whole messages."""
    yield
    reports = terminalreporter.getreports("failed") + terminalreporter.getreports("error")
    root = os.path.relpath(config.rootpath, config.invocation_params.dir)
    failed = sorted({f"{root}/{report.nodeid}".removeprefix("./") for report in reports})
    if not failed or config.getoption("--labs", None):
        return
    python = sys.executable.removeprefix(f"{config.invocation_params.dir}{os.sep}")
    command = for_shell([python, "-m", "pytest"])
    names = [for_shell([name]) for name in failed[:MOST_NAMED]]
    terminalreporter.section("to repeat the failed tests")
    terminalreporter.line(CONTINUATION.join([command, *names]))
    if len(failed) > MOST_NAMED:
        terminalreporter.line(f"Or all {len(failed)} of them: {command} --last-failed")
