"""What a command line of pytest means: which tests run, how strictly, and in how many processes.

This is here and not in tests/, so that pytest also reads it in a lab's folder. So it is read for a
user's own tests too. A run with any of these is an ordinary run of pytest, without our workers and
tests/support/strict.py. The user's package may be named `tests`, so ours is imported only for ours.
"""

import os
import sys
from fnmatch import fnmatch
from pathlib import Path

import pytest

from labtools.catalog import LABS, ROOT

TESTS = ROOT / "tests"
# ROOT with the links by which pytest has come. By a second path it would load this file twice.
GIVEN_ROOT = Path(__file__).parent
# Plain `pytest` does not even import these folders of TESTS, since every worker would have to.
FURTHER = (
    *("all_labs", "checks", "designs", "grading", "harness", "sandbox", "semester"),
    *("simulation", "tools", "tutorial"),
)
OURS = (  # in TESTS; every other test is a user's
    *(lab[:5] for lab in LABS),
    "commands",
    "windows",
    *FURTHER,
)
STRICT = "tests.support.strict"
OLDEST_PYTEST = 9, 2  # as in requirements.txt
WORKERS = 6  # Most tests wait for a timer of some lab, so six run at once even on two cores.
MANY_FILES = 3
MANY_TESTS = 50
NOT_SLOW = "not (slow and our_suite)"
ASSIGNMENT_ON_WINDOWS = "tests/windows/test_labs.py::test_the_assignment_holds"
NOTES = pytest.StashKey[list[str]]()  # lines to print before the first test


@pytest.hookimpl(tryfirst=True)  # before xdist reads its options; each worker calls this too
def pytest_cmdline_main(config):
    option = config.option
    here = config.invocation_params.dir
    config.stash[NOTES] = []
    if option.help or option.version:
        return
    arguments = []
    for argument in config.args:
        arguments += tests_for(config, argument)
    config.args = arguments
    paths = {(here / argument).resolve() for argument in config.args}
    if not any(map(has_our_tests, paths)):
        return
    require_packages(paths)
    by_name = option.keyword or config.getoption("lf", None)
    if paths <= {ROOT, TESTS} and not (by_name or option.markexpr):
        option.markexpr = NOT_SLOW
    users_tests = sorted(test for path in paths for test in users_tests_in(config, path))
    if users_tests:
        config.stash[NOTES].append(
            f"{users_tests[0]} is no test of the project, so this run has pytest's usual settings: "
            "not the project's workers, time limit and strict warnings."
        )
        if any(map(is_in_another_tests_package, users_tests)):
            option.importmode = "importlib"  # In no other mode can two packages have one name.
    else:
        config.pluginmanager.import_plugin(STRICT)
        choose_workers(config, paths, by_name)


def choose_workers(config, paths: set[Path], by_name: bool) -> None:
    """Workers start before any test is collected, so only the paths can tell how many come."""
    option = config.option
    files = sum(map(os.path.isfile, paths))
    is_large = any(map(os.path.isdir, paths)) or files >= MANY_FILES
    if may_add_workers(config) and not by_name and is_large:
        option.numprocesses = WORKERS
    if config.getoption("numprocesses", None) and option.dist == "no":
        option.dist = "worksteal"


def is_ours(path: Path) -> bool:
    """Tell whether this is a folder, file or test of the project's suite."""
    file = real_path(Path(str(path).partition("::")[0]))
    return any(file.is_relative_to(TESTS / name) for name in OURS)


def real_path(path: Path) -> Path:
    """Return a path that can be compared with TESTS: pytest resolves no links, but ROOT does."""
    return path if path.is_relative_to(TESTS) else Path(os.path.realpath(path))


def is_in_another_tests_package(file: Path) -> bool:
    folders = [folder for folder in file.parents if folder.name == "tests" and folder != TESTS]
    return any((folder / "__init__.py").exists() for folder in folders)


def has_our_tests(path: Path) -> bool:
    return is_ours(path) or TESTS.is_relative_to(path)


def users_tests_in(config, path: Path) -> list[Path]:
    """Return the files of a user that pytest will collect for a path of its command line."""

    def matches(name: str, setting: str) -> bool:
        return any(fnmatch(name, pattern) for pattern in config.getini(setting))

    if not os.path.isdir(path):
        return [] if is_ours(path) else [path]
    found = []
    for folder, subfolders, files in os.walk(path):
        is_environment = "pyvenv.cfg" in files or "conda-meta" in subfolders
        if is_environment or is_ours(Path(folder)):
            subfolders.clear()
            continue
        subfolders[:] = [name for name in subfolders if not matches(name, "norecursedirs")]
        found += [Path(folder, name) for name in files if matches(name, "python_files")]
    return found


def tests_for(config, argument: str) -> list[str]:
    """Expand a lab's folder to our tests of that lab, and those that a user has put into it."""
    folder = (config.invocation_params.dir / argument).resolve()
    lab = next((lab for lab in LABS if folder.is_relative_to(ROOT / lab)), None)
    if not lab or not os.path.isdir(folder):
        return [argument]
    ours = [str(GIVEN_ROOT / "tests" / lab[:5])]
    if sys.platform == "win32":  # The lab's folder of tests is skipped there.
        ours.append(f"{GIVEN_ROOT}/{ASSIGNMENT_ON_WINDOWS}[lab{lab[4]}]")
    if not users_tests_in(config, folder):
        return ours
    if folder != ROOT / lab:  # It is a user's folder of tests.
        return [argument]
    if all((folder / "tests" / name).exists() for name in ("__init__.py", "conftest.py")):
        # pytest has already imported that package for its conftest.py.
        config.stash[NOTES].append(
            "The project's tests are left out, since their package is named `tests` as yours is. "
            f"To run them: pytest {ours[0]}"
        )
        return [argument]
    return [*ours, argument]


def require_packages(paths: set[Path]) -> None:
    """End with one line if our tests need a package that this Python lacks."""
    from tests.support.packages import MISSING, OF_LABS

    missing = sorted(package for module, package in OF_LABS.items() if module in MISSING)
    need_none = [TESTS / lab[:5] for lab in LABS[:2]]
    ours = filter(has_our_tests, paths)
    need_them = [path for path in ours if not any(map(path.is_relative_to, need_none))]
    lacking = missing if need_them else []
    if pytest.version_tuple < OLDEST_PYTEST:
        lacking.append("pytest {}.{} or later".format(*OLDEST_PYTEST))
    if lacking:
        raise pytest.UsageError(
            f"{sys.executable} lacks {', '.join(lacking)}: activate .venv, "
            "or run `python -m pip install -r requirements.txt` in a virtual environment"
        )


def may_add_workers(config) -> bool:
    """Tell whether xdist is there, was given no number, and would hide no print or prompt."""
    return (
        config.getoption("numprocesses", 0) is None
        and sys.platform != "win32"  # Its few tests start many processes, which is slow there.
        and not hasattr(config, "workerinput")
        and config.getoption("capture", None) in ("fd", "sys")
        and not any(config.getoption(name, None) for name in ("tx", "usepdb", "trace", "stepwise"))
    )


@pytest.hookimpl(tryfirst=True)  # before tests/conftest.py asks for the marker
def pytest_pycollect_makemodule(module_path, parent):
    if is_ours(parent.path):
        if not parent.get_closest_marker("our_suite"):
            parent.add_marker("our_suite")
            if is_further(parent.path):
                parent.add_marker("further")
    elif real_path(module_path.parent).is_relative_to(TESTS) and not is_ours(module_path):
        # A user's test can import the files in tests/, as it could without our __init__.py.
        sys.path.append(str(TESTS))


def is_plain_run(config) -> bool:
    """Tell whether the command line has chosen none of our tests by path, name or marker."""
    return config.option.markexpr == NOT_SLOW


def is_further(path: Path) -> bool:
    path = real_path(path)
    return any(path.is_relative_to(TESTS / name) for name in FURTHER)


def pytest_ignore_collect(collection_path, config):
    if is_plain_run(config) and is_further(collection_path):
        return True
    return None  # False would overrule pytest's own reasons, such as --ignore.


def pytest_report_header(config):
    if is_plain_run(config) and sys.platform != "win32":
        return [
            f"Left out: the slow tests, and these folders of tests/: {', '.join(FURTHER)}.",
            "`make test-all` runs them too.",
        ]
    return None


def pytest_report_collectionfinish(config, items):
    is_long = len(items) >= MANY_TESTS and not config.option.collectonly
    if is_long and config.pluginmanager.has_plugin(STRICT) and may_add_workers(config):
        return f"These run one by one; `-n {WORKERS}` is faster."
    return config.stash.get(NOTES, None)
