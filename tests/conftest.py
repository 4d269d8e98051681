"""Settings and fixtures of the suite, and the proof that it leaves nothing behind (on Linux).

The settings are not in pyproject.toml, where they would also apply to a user's tests.
"""

import contextlib
import ctypes.util
import gc
import os
import shutil
import signal
import sys
import threading
from pathlib import Path

import pytest

from labtools.catalog import LABS, ROOT
from labtools.common.processes import STATE, spawning
from labtools.common.waiting import Failure, wait_until
from tests.support import chromium, environment, namespaces, tiers
from tests.support.names import FakeNames, SilentNameServer
from tests.support.packages import MISSING, TOOLS, need, require_packages_of_labs
from tests.support.processes import leftovers
from tests.support.sharing import SharedServers
from tests.support.tiers import OF_TOOLS, folder_of, is_ours

SHARED = SharedServers(ROOT)  # each worker of xdist has its own
TIMEOUT = 600  # s for a test with its fixtures. The limit is only for hangs.
WARNINGS = pytest.mark.filterwarnings(
    "error::ResourceWarning",
    "error::pytest.PytestUnhandledThreadExceptionWarning",
    "error::pytest.PytestUnraisableExceptionWarning",
    # Hypothesis gives this warning of a generator of its own, which it does keep.
    "ignore:It looks like `register_random` was passed",
)


def pytest_configure(config):
    config.pluginmanager.register(tiers)
    # Hypothesis would put its cache into the current folder, which may be a lab's.
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(config.rootpath / ".hypothesis"))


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


def pytest_collectstart(collector):
    if folder_of(collector.path) not in (None, "lab01", "lab02"):
        require_packages_of_labs()


def pytest_collect_directory(path, parent):
    needs_tools = folder_of(path) in {*OF_TOOLS, "windows"} - {"all_labs"}
    if needs_tools and MISSING & TOOLS:
        return NeedsTools.from_parent(parent, path=path)
    return None


def pytest_pycollect_makemodule(module_path, parent):
    if not is_ours(parent):
        # A user's test can import the files in tests/, as it could without our __init__.py.
        sys.path.append(str(tiers.TESTS))
    if sys.platform == "win32" and is_ours(parent) and parent.name != "windows":
        return NeedsUnix.from_parent(parent, path=module_path)
    need_tools = "all_labs/test_earlier_work.py", "all_labs/test_interface.py"
    if MISSING & TOOLS and any(map(module_path.match, need_tools)):
        return NeedsTools.from_parent(parent, path=module_path)
    return None


def pytest_itemcollected(item):
    if not is_ours(item):
        return
    item.add_marker(WARNINGS, append=False)
    if item.config.getoption("timeout", None) is None:
        item.add_marker(pytest.mark.timeout(TIMEOUT))
    if item.get_closest_marker("linux") and sys.platform != "linux":
        item.add_marker(pytest.mark.skip(reason="needs Linux"))


def pytest_collection_finish():
    gc.freeze()  # The collected tests stay to the end, and would slow down each garbage collection.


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
    """Start scripts for all tests of a file, which must not harm them."""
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


@pytest.fixture(params=["readline", "edit"])
def line_editor(request):
    """Return the environment of a script whose module `readline` uses this library (Linux)."""
    library = ctypes.util.find_library(request.param)
    if not library:
        pytest.skip(f"needs lib{request.param}")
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


@pytest.fixture(scope="module")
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
def nothing_left_behind(request):
    """After the last test: no process of ours, thread, file in a lab's folder or blocked signal."""
    threads = _threads()
    files = set(_lab_files())
    yield
    SHARED.close()
    shutil.rmtree(STATE, ignore_errors=True)
    if not all(map(is_ours, request.session.items)):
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


@pytest.fixture(scope="module", autouse=True)
def own_environment(request, tmp_path_factory):
    """Keep the user's variables from our tests, but not from the user's own."""
    with pytest.MonkeyPatch.context() as patch:
        if is_ours(request.node):
            environment.replace(patch, tmp_path_factory.mktemp("cache"))
        yield
