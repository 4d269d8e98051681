"""Fixtures of the whole suite, and the proof that it leaves nothing behind (on Linux)."""

import collections
import contextlib
import ctypes.util
import gc
import random
import shutil
import signal
import sys
import threading
from pathlib import Path

import pytest

from labtools.catalog import LABS, ROOT
from labtools.common.processes import STATE, spawning
from labtools.common.waiting import Failure, wait_until
from tests.support import chromium, environment, namespaces
from tests.support.names import FakeNames, SilentNameServer
from tests.support.packages import MISSING, TOOLS, need
from tests.support.processes import leftovers
from tests.support.sharing import SharedServers

SHARED = SharedServers(ROOT)  # each worker of xdist has its own


def is_ours(node) -> bool:
    """Tell whether a test, file or folder is of this suite: a user may put others beside them."""
    return node.get_closest_marker("our_suite") is not None


def has_only_ours(config) -> bool:
    return config.pluginmanager.has_plugin("tests.support.strict")


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    """Give our tests the same examples of Hypothesis in each run, however slow the machine is.

    A test keeps the settings that were in force when its file was imported.
    """
    if collector.path.name != "test_fuzz.py" or not is_ours(collector) or "hypothesis" in MISSING:
        return (yield)
    from hypothesis import HealthCheck, settings

    slowly = {"deadline": None, "suppress_health_check": [HealthCheck.too_slow]}
    settings.register_profile("before labs", settings())
    settings.register_profile("labs", derandomize=True, database=None, **slowly)
    settings.load_profile("labs")
    try:
        return (yield)
    finally:
        settings.load_profile("before labs")


class NeedsTools(pytest.File):
    """Skips a file or folder without importing it. A Directory would import its conftest.py."""

    def collect(self):
        need(*TOOLS)


class NeedsUnix(pytest.File):
    """Skips a file without importing it, as it may use signals or terminals."""

    def collect(self):
        pytest.skip(
            "needs Linux or macOS; on Windows, `pytest` in the project's root runs tests/windows, "
            "as `python -m tests.windows` does"
        )


def pytest_collect_directory(path, parent):
    need_tools = (
        *("checks", "commands", "designs", "grading", "harness", "sandbox", "semester"),
        *("simulation", "tools", "tutorial", "windows"),
    )
    if MISSING & TOOLS and path.name in need_tools:
        return NeedsTools.from_parent(parent, path=path)
    return None


def pytest_pycollect_makemodule(module_path, parent):
    if sys.platform == "win32" and is_ours(parent) and parent.name != "windows":
        return NeedsUnix.from_parent(parent, path=module_path)
    need_tools = "all_labs/test_earlier_work.py", "all_labs/test_interface.py"
    if MISSING & TOOLS and any(map(module_path.match, need_tools)):
        return NeedsTools.from_parent(parent, path=module_path)
    return None


def pytest_itemcollected(item):
    if not is_ours(item):
        return
    if "browser" in item.fixturenames:
        item.add_marker("slow")
    if item.get_closest_marker("linux") and sys.platform != "linux":
        item.add_marker(pytest.mark.skip(reason="needs Linux"))


def is_slow(item) -> bool:
    return item.get_closest_marker("slow") is not None


def row_of(item):
    """Return what a test has in common with the tests that should run in a row with it."""
    if "browser" in item.fixturenames:
        return "browser"
    # Each worker unpacks and compiles a release for itself.
    if hasattr(item, "callspec") and "release" in item.callspec.params:
        return item.callspec.params["release"]
    if "shared_spawn" in item.fixturenames or item.get_closest_marker("in_a_row"):
        return item.path
    if "shared" in item.fixturenames:
        return item.path.parent
    # Hypothesis searches all our modules for constants, once in each worker that uses it.
    return "hypothesis" if item.path.name == "test_fuzz.py" else item


@pytest.hookimpl(trylast=True)  # when `-m` has left some tests out
def pytest_collection_modifyitems(config, items):
    # xdist gives each worker one contiguous piece. Mix tests that wait with tests that compute,
    # and start what tests share for one worker only. Idle workers take over the end of a piece, so
    # it has no slow test, and no row whose servers each of them would start again. The tests in a
    # browser are the longest row: it begins at once.
    workers = getattr(config, "workerinput", {}).get("workercount")
    if workers and has_only_ours(config):
        groups = collections.defaultdict(list)
        for item in items:
            groups[row_of(item)].append(item)
        chance = random.Random(0).random

        def moment(group):
            is_early = len(group) > 1 or any(map(is_slow, group))
            return chance() * (0.6 if is_early else 1)

        ordered = [groups.pop("browser", []), *sorted(groups.values(), key=moment)]
        pieces = [ordered[first::workers] for first in range(workers)]
        items[:] = [item for piece in pieces for group in piece for item in group]


@pytest.fixture(scope="session")
def labs() -> Path:
    """Return the folder that holds the six lab folders."""
    return ROOT


@contextlib.contextmanager
def no_signal_ignored():
    """Keep new processes from inheriting the signals that `nohup pytest` and `pytest &` ignore.

    A handler that does nothing is not inherited. It is only for the moment: other children, such
    as the browser, share pytest's terminal and must survive its end.
    """
    in_main = threading.current_thread() is threading.main_thread()  # no other can set a handler
    signals = (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT) if in_main else ()
    with contextlib.ExitStack() as stack:
        for signum in signals:
            if signal.getsignal(signum) == signal.SIG_IGN:
                stack.callback(signal.signal, signum, signal.signal(signum, lambda *_: None))
        yield


@pytest.fixture
def spawn(request, labs):
    """Start scripts: `spawn("lab01_udp/server.py", 0)`. All of them end with the test."""
    with spawning(labs) as start:
        request.node.scripts = start.scripts
        yield no_signal_ignored()(start)


@pytest.fixture
def shared(request):
    """Return `start(spawn, *arguments)`, called once for a folder: `shared(start, *arguments)`.

    Use it for servers that a test only asks. The test fails if one ends or prints a traceback.
    """
    request.node.shared_scripts = SHARED.scripts
    yield SHARED.get
    SHARED.check()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item, nextitem):
    """End the shared servers before a test of another folder, which may count the processes."""
    try:
        return (yield)
    finally:
        if nextitem and nextitem.path.parent != item.path.parent:
            SHARED.close()


@pytest.fixture(scope="module")
def shared_spawn(request, labs):
    """Start scripts for all tests of a file, which then run in a row and must not harm them."""
    with spawning(labs) as start:
        request.node.scripts = start.scripts
        yield start


@pytest.fixture
def patched(tmp_path_factory):
    """Return the environment of a script that runs some code before its own."""

    def environment(code):
        # In a new folder: an edit within the same second would not be compiled anew.
        folder = tmp_path_factory.mktemp("patch")
        (folder / "sitecustomize.py").write_text(code)
        return {"PYTHONPATH": str(folder)}

    return environment


@pytest.fixture(params=["Python's own", "libedit"])
def line_editor(request):
    """Return the environment of a script whose module `readline` uses this library (Linux)."""
    if request.param != "libedit":
        return {}
    library = ctypes.util.find_library("edit")
    if not library:
        pytest.skip("needs libedit")
    return {"LD_PRELOAD": library}


@pytest.fixture
def spawn_after(spawn, tmp_path_factory):
    """Start scripts whose process runs some code first: `spawn_after("os.close(1)", script)`."""

    def start(code, script, *arguments, **options):
        first = tmp_path_factory.mktemp("first") / "first.py"
        first.write_text(f"import os, sys\n{code}\nos.execv(sys.executable, sys.argv[1:])\n")
        return spawn(first, sys.executable, ROOT / script, *arguments, **options)

    return start


@pytest.fixture
def network(spawn):
    """A network of several hosts, see namespaces.py; its scripts end before it does."""
    try:
        network = namespaces.Network()
    except namespaces.Unavailable as reason:
        pytest.skip(str(reason))
    with network:
        yield network


@pytest.fixture
def name_server(network, tmp_path):
    """A host whose scripts wait long for each name that the test has not published."""
    with SilentNameServer(network.host(), tmp_path) as name_server:
        yield name_server


@pytest.fixture
def names(monkeypatch):
    """The names that end in ".test", for the code in this process."""
    with FakeNames(monkeypatch) as names:
        yield names


@pytest.fixture(scope="package")
def chrome(tmp_path_factory):
    with chromium.browsing(tmp_path_factory.mktemp("profile")) as browser:
        yield browser


@pytest.fixture
def browser(chrome):
    """Return a browser with one empty tab, see chromium.py."""
    yield chrome
    first, *others = chrome.window_handles
    for tab in others:
        chrome.switch_to.window(tab)
        chrome.close()
    chrome.switch_to.window(first)
    chrome.get("about:blank")
    chromium.look(chrome)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if report.failed:
        for node in item.listchain():
            for script in getattr(node, "shared_scripts", []) + getattr(node, "scripts", []):
                report.sections.append(("process", script.transcript()))
    return report


@pytest.fixture(scope="session", autouse=True)
def nothing_left_behind(pytestconfig):
    """After the last test: no process of ours, thread, file in a lab's folder or blocked signal."""
    threads = _threads()
    files = set(_lab_files())
    yield
    SHARED.close()
    shutil.rmtree(STATE, ignore_errors=True)
    if not has_only_ours(pytestconfig):
        return
    if sys.platform == "linux" and "psutil" not in MISSING:
        assert leftovers() == []
    if sys.platform != "win32":
        held_back = signal.pthread_sigmask(signal.SIG_BLOCK, ())  # scripts inherit it
        assert not held_back & {signal.SIGINT, signal.SIGTERM}
    gc.collect()  # A thread of grpc.aio runs until its last object is gone.
    with contextlib.suppress(Failure):
        wait_until(lambda: _threads() <= threads)
    assert _threads() - threads == set()
    assert set(_lab_files()) <= files


def _threads() -> set[threading.Thread]:
    """Return all threads but the timer of the running test, which pytest-timeout has on Windows."""
    running = threading.enumerate()
    return {thread for thread in running if not thread.name.startswith("pytest_timeout")}


def _lab_files() -> list[Path]:
    found = [file for lab in LABS for file in (ROOT / lab).rglob("*")]
    return [file for file in found if "__pycache__" not in file.parts and "_pb2" not in file.name]


def _while_ours_run(fixture_name, config):
    return "package" if has_only_ours(config) else "module"


@pytest.fixture(scope=_while_ours_run, autouse=True)
def own_environment(request, tmp_path_factory):
    """Keep the user's variables from our tests, but not from the user's own."""
    with pytest.MonkeyPatch.context() as patch:
        if has_only_ours(request.config) or is_ours(request.node):
            environment.replace(patch, tmp_path_factory.mktemp("cache"))
        yield
