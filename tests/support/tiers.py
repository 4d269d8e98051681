"""The two tiers of the suite, as a plugin of pytest. docs/project/testing.md has the rule.

A test that starts a process or opens a socket has the marker `slow`, and this plugin fails one that
lacks it. Each commit runs the other tests, each lab's assignment, and those of real_tests.txt.
"""

import functools
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from labtools.catalog import LABS, ROOT

TESTS = ROOT / "tests"
# The folders of the suite. Any other test is a user's, and none of our settings apply to it.
OF_LABS = (*(lab[:5] for lab in LABS), "windows")
OF_TOOLS = (
    *("all_labs", "checks", "commands", "designs", "grading", "harness", "sandbox", "semester"),
    *("simulation", "tools", "tutorial"),
)
REAL_TESTS = set((TESTS / "real_tests.txt").read_text("utf-8").splitlines())
STARTING_FIXTURES = {"spawn", "shared", "shared_spawn", "browser"}


@functools.cache
def folder_of(path: Path) -> str | None:
    """Return the name of the suite's folder that holds a path, or None for a user's path."""
    real_path = path.resolve()  # pytest resolves no links, but ROOT does.
    folders = (name for name in OF_LABS + OF_TOOLS if real_path.is_relative_to(TESTS / name))
    return next(folders, None)


def is_ours(node: pytest.Item | pytest.Collector) -> bool:
    return folder_of(node.path) is not None


def is_slow(item: pytest.Item) -> bool:
    return item.get_closest_marker("slow") is not None


def is_in_plain_run(path: Path) -> bool:
    """Tell whether plain `pytest` runs this file of ours."""
    return path.name == "test_assignment.py" or folder_of(path) == "windows"


def is_in_second_tier(item: pytest.Item) -> bool:
    if not is_ours(item) or not is_slow(item) or is_in_plain_run(item.path):
        return False
    function = item.nodeid.partition("[")[0]
    file = item.nodeid.partition("::")[0]
    return REAL_TESTS.isdisjoint([item.nodeid, function, file])


# Which tests run


def has_filter(config: pytest.Config) -> bool:
    return bool(config.option.keyword or config.option.markexpr or config.getoption("lf", False))


def is_plain_run(config: pytest.Config) -> bool:
    return config.args_source is pytest.Config.ArgsSource.TESTPATHS and not has_filter(config)


def pytest_report_header(config: pytest.Config) -> str | None:
    if is_plain_run(config):
        return "These are the labs' assignments. `pytest tests` runs all tests of a commit."
    return None


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    folder = folder_of(collection_path)
    if folder and is_plain_run(config):
        is_other_file = collection_path.is_file() and not is_in_plain_run(collection_path)
        if folder in OF_TOOLS or is_other_file:
            return True
    return None  # False would overrule pytest's own reasons, such as --ignore.


def pytest_itemcollected(item: pytest.Function) -> None:
    if is_ours(item) and STARTING_FIXTURES.intersection(item.fixturenames):
        item.add_marker("slow")


def pytest_collection_modifyitems(
    session: pytest.Session, config: pytest.Config, items: list[pytest.Item]
) -> None:
    """Leave out the second tier, unless the command line names its file or has a filter."""
    if has_filter(config):
        return
    selected, deselected = [], []
    for item in items:
        if is_in_second_tier(item) and not session.isinitpath(item.path):
            deselected.append(item)
        else:
            selected.append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


# A quick test stays in its process


class OneProcess:
    """Fails a quick test that starts a process other than protoc, or that opens a socket.

    It does not see the sockets of gRPC and ZeroMQ, which Python does not open.
    """

    EVENTS = {"subprocess.Popen", "os.fork", "socket.bind", "socket.connect"}
    ALLOWED = "grpc_tools.protoc", "--show-toplevel"  # Hypothesis asks git after a test has failed.

    def __init__(self) -> None:
        self.is_watching = False

    def audit(self, event: str, arguments: tuple) -> None:
        if event not in self.EVENTS or not self.is_watching:
            return
        if not any(command in str(arguments) for command in self.ALLOWED):
            pytest.fail(f"A test that causes {event} needs @pytest.mark.slow.")

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Iterator[None]:
        self.is_watching = is_ours(item) and not is_slow(item)
        try:
            return (yield)
        finally:
            self.is_watching = False

    # Not the teardown, which may end what the slow tests of a file have shared.
    pytest_runtest_setup = pytest_runtest_call


def pytest_configure(config: pytest.Config) -> None:
    guard = OneProcess()
    config.pluginmanager.register(guard)
    sys.addaudithook(guard.audit)
