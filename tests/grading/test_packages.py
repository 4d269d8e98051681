"""`--with` installs packages also in an environment without pip, as `uv tool install` makes it."""

import sys
from pathlib import Path

import pytest

from labtools.grading.commands import cli
from labtools.grading.submissions import Unusable

FAKE_UV = """#!/bin/sh
while [ "$1" != --target ]; do before="$before $1"; shift; done
echo "$before" > "$2/$3"
"""


@pytest.fixture(autouse=True)
def no_pip(monkeypatch, tmp_path):
    monkeypatch.setitem(sys.modules, "pip", None)
    monkeypatch.setenv("PATH", str(tmp_path))


@pytest.mark.slow
def test_uv_installs_for_this_python(tmp_path):
    (tmp_path / "uv").write_text(FAKE_UV)
    (tmp_path / "uv").chmod(0o755)
    with cli.installed(["sympy"]) as site:
        called = Path(site, "sympy").read_text()
    assert called.startswith(" pip install ") and f" --python {sys.executable} " in called


def test_without_uv_the_error_names_the_way_out():
    with pytest.raises(Unusable, match="-m ensurepip"), cli.installed(["sympy"]):
        pass


def test_a_run_without_packages_needs_no_installer():
    with cli.installed([]) as site:
        assert site == ""
