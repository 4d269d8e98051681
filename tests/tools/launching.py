"""Fixtures that start the `labs` command, and end it with Ctrl-C after the test."""

import sys

import pytest

from labtools.catalog import ROOT
from tests.support.watch_page import Page
from tests.tools.watched import plain, watching


@pytest.fixture
def start(spawn):
    started = []

    def start(*arguments, cwd=ROOT):
        process = spawn(sys.executable, "-m", "labtools", *arguments, interpreter=(), cwd=cwd)
        started.append(process)
        return process

    yield start
    for process in started:  # After kill -9 its children end only a moment later.
        process.interrupt()
        process.wait()


@pytest.fixture
def watch(spawn):
    with watching(spawn) as watch:
        yield watch


@pytest.fixture
def open_page(browser, watch, tmp_path):
    def open_page(lab, *edits, count=3):
        what = "ring" if lab == "lab5" else "cluster"
        return Page(browser, watch(what, plain(tmp_path, lab, *edits), count))

    return open_page
