"""The table of moved names serves any module of labtools, in every way of importing."""

import importlib
import importlib.util

import pytest

from labtools.compat import redirects
from tests.support.marks import one_now
from tests.tools.commands import python

ROWS = {
    "gone": "waiting",
    "gone.inner": "gone.other",
    "gone.other": "ports gone.inner KIND=catalog:ROOT.name",
    "common.streams": "ports",
}
PROGRAMS = {
    "a module of a package that is gone": "from labtools.gone import other; other.free_port",
    "a name of a package that is gone": "from labtools.gone import wait_until",
    "a name that has moved twice": "from labtools.gone.inner import free_port, KIND",
    "rows that name each other": "import labtools.gone.inner as m; assert not hasattr(m, 'no')",
    "all names of a module that is gone": "from labtools.gone.inner import *; free_port, KIND",
    "all names of a module that has lost some": "from labtools.common.streams import *;"
    " free_port, os",
    "all names of a module that lists them": "from labtools.grading.submissions import *;"
    " read_overrides, read_map",
    "setting a name in a module that is gone": "from labtools.gone import other;"
    " from labtools import ports; other.free_port = 1; assert ports.free_port == 1",
    "the table's own earlier place": "from labtools import moved; moved.install()",
}


@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_a_row_serves(program):
    done = python(
        "-c", f"from labtools.compat.redirects import _MOVED; _MOVED |= {ROWS}\n{program}"
    )
    assert done.returncode == 0, done.stderr


def test_every_row_leads_to_modules_and_names_that_are_there():
    for old in redirects._MOVED:
        if old == "grading.spread" and not importlib.util.find_spec("distributed"):
            continue
        module = importlib.import_module(f"labtools.{old}")
        assert all(hasattr(module, name) for name in module.__all__), old


@pytest.mark.parametrize("module", one_now("grading", "grading.check", "grading.gradescope"))
def test_a_command_runs_at_its_earlier_place(module):
    done = python("-m", f"labtools.{module}", "--help")
    assert done.returncode == 0 and "--rubric" in done.stdout, done.stderr


@pytest.mark.parametrize("module", ["demo", "launcher"])
def test_a_module_that_has_become_a_package_keeps_its_main_function(module, capsys):
    with pytest.raises(SystemExit, match="0"):
        importlib.import_module(f"labtools.{module}").main(["--help"])
    assert capsys.readouterr().out.startswith("usage: ")


@pytest.mark.parametrize("module", ["demo", "launcher"])
def test_python_m_accepts_such_a_package_and_does_nothing_as_with_the_module(module):
    done = python("-m", f"labtools.{module}")
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
