"""Fixtures that simulate a few lines of Python, or step through a cluster."""

import itertools
import textwrap

import pytest

from tests.simulation.simulated import simulate
from tests.simulation.stepped import stepping


@pytest.fixture
def script(tmp_path):
    """Return a function that writes a script, and returns it with an empty folder to run in."""
    numbers = itertools.count()

    def script(source):
        home = tmp_path / str(next(numbers))
        (home / "run").mkdir(parents=True)
        (home / "main.py").write_text(textwrap.dedent(source).lstrip())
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
