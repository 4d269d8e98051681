"""Fixtures that simulate a few lines of Python, or step through a cluster."""

import itertools
import textwrap

import pytest

from tests.simulation.simulated import simulate
from tests.simulation.stepped import stepping


@pytest.fixture
def script(tmp_path):
    """Return a function that writes a script, and returns it with a new folder to run in.

    Its keyword arguments are the sources of modules that the script may import.
    """
    numbers = itertools.count()

    def script(source, **modules):
        home = tmp_path / str(next(numbers))
        (home / "run").mkdir(parents=True)
        (home / "main.py").write_text(textwrap.dedent(source).lstrip())
        for name, text in modules.items():
            (home / "run" / f"{name}.py").write_text(textwrap.dedent(text))
        return home / "main.py", home / "run"

    return script


@pytest.fixture
def output(script):
    """Return a function that returns the lines that some source prints."""
    return lambda source, **options: simulate(*script(source), **options)


@pytest.fixture
def step(spawn):
    """Return a function that starts `labs simulate --watch` with these arguments."""
    with stepping(spawn) as step:
        yield step
