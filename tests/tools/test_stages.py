"""Which tests plain `pytest`, `make test-ci` and the release stage run."""

import collections
import os
import re
import shlex
import subprocess

import pytest

from labtools.catalog import LABS, ROOT
from tests.support.machine import needs_programs
from tests.support.marks import next_stage
from tests.tools.commands import python

PRINTING_MAKE = """#!/bin/sh
shift # --no-print-directory
printf called:
printf ' "%s"' "$@"
echo
"""


def collect(*options):
    done = python("-m", "pytest", "-p", "no:cacheprovider", "--collect-only", "-q", *options)
    assert done.returncode == 0, done.stdout + done.stderr
    return re.findall(r"(?m)^tests/\S+::.*", done.stdout)


def options_of_pytest(*make_arguments):
    """Return the options of each run of pytest that make would start."""
    command = ["make", "--dry-run", *make_arguments]
    plan = subprocess.check_output(command, cwd=ROOT, text=True)
    return [shlex.split(options) for options in re.findall(r"(?m) -m pytest(.*)$", plan)]


@pytest.fixture
def release(tmp_path):
    """Run `.ci/run release` with a make that only prints its arguments."""
    make = tmp_path / "make"
    make.write_text(PRINTING_MAKE)
    make.chmod(0o755)
    environment = {**os.environ, "PATH": f"{tmp_path}{os.pathsep}{os.environ['PATH']}"}

    def run(*parts):
        command = ["bash", ROOT / ".ci/run", "release", *parts]
        return subprocess.run(command, env=environment, capture_output=True, text=True)

    return run


def calls_of_make(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return [shlex.split(line) for line in re.findall(r"(?m)^called:(.*)", done.stdout)]


@next_stage
def test_plain_pytest_has_the_labs_and_the_commands():
    folders = {test.split("/")[1] for test in collect()}
    assert folders == {"commands", *(lab[:5] for lab in LABS)}


@pytest.mark.slow
@needs_programs("make", "bash")
def test_each_test_is_in_exactly_one_stage(release):
    runs = options_of_pytest("test", "test-ci")
    for arguments in calls_of_make(release()):
        if arguments[0] == "test-slow":
            runs += options_of_pytest(*arguments)
    stages = collections.Counter(test for options in runs for test in collect(*options))
    assert stages == collections.Counter(collect("-m", "slow or not slow"))


@next_stage
@needs_programs("bash")
def test_the_workflow_has_a_job_for_each_part_that_needs_no_wine(release):
    workflow = (ROOT / ".github/workflows/release.yml").read_text("utf-8")
    jobs = re.search(r"part: \[(.*)\]", workflow)[1].split(", ")
    calls = [call for part in (*jobs, "windows") for call in calls_of_make(release(part))]
    assert ["zoo"] in calls
    assert sorted(calls) == sorted(calls_of_make(release()))


@needs_programs("bash")
def test_a_mistyped_part_is_refused_before_any_part_runs(release):
    done = release("labs", "gradng")
    assert (done.returncode, done.stdout) == (2, "")
    assert " grading " in done.stderr
