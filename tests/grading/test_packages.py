"""`--with` installs packages also in an environment without pip, as `uv tool install` makes it."""

import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from labtools.grading.commands import cli
from labtools.grading.submissions import Unusable


@pytest.fixture(autouse=True)
def no_pip(monkeypatch, tmp_path):
    monkeypatch.setitem(sys.modules, "pip", None)
    monkeypatch.setenv("PATH", str(tmp_path))


def test_uv_installs_for_this_python(tmp_path, monkeypatch):
    (tmp_path / "uv").touch(0o755)
    run = Mock(return_value=Mock(returncode=0))
    monkeypatch.setattr(cli.subprocess, "run", run)
    with cli.installed(["sympy"]) as site:
        program, *options, target, package = run.call_args.args[0]
    assert Path(program).name == "uv"
    assert options[:2] == ["pip", "install"]
    assert options[options.index("--python") + 1] == sys.executable
    assert (options[-1], Path(target).resolve(), package) == ("--target", Path(site), "sympy")


def test_without_uv_the_error_names_the_way_out():
    with pytest.raises(Unusable, match="-m ensurepip"), cli.installed(["sympy"]):
        pass


def test_a_run_without_packages_needs_no_installer():
    with cli.installed([]) as site:
        assert site == ""
