"""What a command line of pytest means: which tests run, and in how many processes.

This is here and not in tests/, so that pytest also reads it in a lab's folder.
"""

import gc
import os
import sys
from pathlib import Path

import pytest

from labtools.catalog import LABS, ROOT
from tests.support.packages import MISSING, OF_LABS

pytest_plugins = ["tests.support.failures"]
WORKERS = 6  # Most tests wait for a timer of some lab, so six run at once even on two cores.
MANY_FILES = 3
MANY_TESTS = 50
ASSIGNMENT_ON_WINDOWS = "tests/windows/test_labs.py::test_the_assignment_holds"

# The suite starts the same scripts hundreds of times: let Python keep them compiled, also in a
# container that switches this off.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False
# Hypothesis would put its cache into the current folder, which may be a lab's.
os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(ROOT / ".hypothesis"))


def pytest_addoption(parser):
    text = "grade the folders lab01_udp to lab06_raft in DIR, instead of testing this project"
    parser.addoption("--labs", metavar="DIR", type=os.path.expanduser, help=text)


@pytest.hookimpl(tryfirst=True)  # before xdist reads its options; each worker calls this too
def pytest_cmdline_main(config):
    option = config.option
    here = config.invocation_params.dir
    arguments = []
    for argument in config.args:
        arguments += tests_for(here / argument) or [argument]
    config.args = arguments
    if option.labs:
        config.args = own_labs(option.labs, config.args)
    paths = {(here / argument).resolve() for argument in config.args}
    if not (option.help or option.version):
        require_packages(paths)
    by_name = option.keyword or config.getoption("lf", None)
    if paths <= {ROOT, ROOT / "tests"} and not (by_name or option.markexpr):
        option.markexpr = "not slow"
    # Workers start before any test is collected, so only the command line can tell how many come.
    files = sum(map(os.path.isfile, paths))
    is_large = any(map(os.path.isdir, paths)) or files >= MANY_FILES
    grades_several_labs = option.labs and len(paths) > 1
    if may_add_workers(config) and not by_name and (is_large or grades_several_labs):
        option.numprocesses = WORKERS
    if config.getoption("numprocesses", None) and option.dist == "no":
        option.dist = "worksteal"


def tests_for(folder: Path) -> list[str]:
    """Return the tests of the lab that has this folder, and those that a user has put into it."""
    for lab in LABS:
        if os.path.isdir(folder) and folder.resolve().is_relative_to(ROOT / lab):
            own = sorted({*folder.rglob("test_*.py"), *folder.rglob("*_test.py")})
            tests = [str(path.resolve()) for path in (ROOT / "tests" / lab[:5], *own)]
            if sys.platform == "win32":  # The lab's folder of tests is skipped there.
                tests.append(f"{ROOT}/{ASSIGNMENT_ON_WINDOWS}[lab{lab[4]}]")
            return tests
    return []


def require_packages(paths: set[Path]) -> None:
    """End with one line if these tests need a package of the labs that this Python lacks."""
    missing = sorted(package for module, package in OF_LABS.items() if module in MISSING)
    need_none = [ROOT / "tests" / lab[:5] for lab in LABS[:2]]
    ours = [path for path in paths if path == ROOT or path.is_relative_to(ROOT / "tests")]
    need_them = [path for path in ours if not any(map(path.is_relative_to, need_none))]
    if missing and need_them:
        raise pytest.UsageError(
            f"{sys.executable} lacks {', '.join(missing)}: activate .venv, "
            "or run `python -m pip install -r requirements.txt` in a virtual environment"
        )


def own_labs(folder: str, paths: list[str]) -> list[str]:
    """Return the tests that grade a user's labs; `--labs=DIR tests/lab03` means lab 3 alone."""
    if not any(Path(folder, lab).is_dir() for lab in LABS):
        raise pytest.UsageError(f"--labs: {folder} has none of {', '.join(LABS)}")

    def is_named(lab: str) -> bool:
        return any(lab[:5] in path for path in paths)

    chosen = [lab for lab in LABS if is_named(lab)] or LABS
    return [f"{ROOT}/tests/own_labs.py::test_the_lab_gets_all_points[{lab}]" for lab in chosen]


def may_add_workers(config) -> bool:
    """Tell whether xdist is there, was given no number, and would hide no print or prompt."""
    return (
        config.getoption("numprocesses", 0) is None
        and sys.platform != "win32"  # Its few tests start many processes, which is slow there.
        and not hasattr(config, "workerinput")
        and config.getoption("capture", None) in ("fd", "sys")
        and not any(config.getoption(name, None) for name in ("tx", "usepdb", "trace", "stepwise"))
    )


def pytest_pycollect_makemodule(module_path):
    """Let a user's test in a lab's folder import the files beside it, as pytest usually does."""
    if any(module_path.is_relative_to(ROOT / lab) for lab in LABS):
        sys.path.insert(0, str(module_path.parent))


def pytest_report_header(config):
    if config.option.markexpr == "not slow" and sys.platform != "win32":
        return "The slow tests are left out; `make test-all` has them too."
    return None


def pytest_report_collectionfinish(config, items):
    if may_add_workers(config) and len(items) >= MANY_TESTS and not config.option.collectonly:
        return f"These run one by one; `-n {WORKERS}` is faster."
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector away from the collected tests, which stay to the end."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()
