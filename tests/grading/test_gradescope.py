"""Gradescope's autograder always leaves a valid results.json."""

import json
from types import SimpleNamespace

import pytest

from labtools.common.waiting import wait_until
from labtools.datatypes.jobs import Outcome
from labtools.grading.commands import gradescope
from labtools.grading.runner import budget
from tests.grading.scripted import HANGS, lab1


@pytest.fixture
def arguments(tmp_path, rubric):
    lab1(tmp_path / "submission")
    return ["--root", str(tmp_path), "--labs", "1", "--rubric", str(rubric)]


@pytest.fixture
def stored(tmp_path):
    return lambda: json.loads((tmp_path / "results/results.json").read_text())


def test_the_file_is_valid_from_the_start_and_grows_with_each_test(machine, arguments, stored):
    def run(job, *_, **__):
        if job.test == "gate":
            assert stored()["score"] == 0
            assert sum(test["max_score"] for test in stored()["tests"]) == 25
        if job.test == "file_is_saved":
            wait_until(lambda: stored()["score"] == 8 + 5, "the other two tests are stored")
        return Outcome("passed")

    machine.run = run
    assert (gradescope.main(arguments), stored()["score"]) == (0, 25)


def test_a_broken_rubric_is_explained(arguments, rubric, stored):
    rubric.write_text("[")
    assert gradescope.main(arguments) == 2
    assert "not set up right" in stored()["output"]


@pytest.mark.slow
def test_the_run_ends_at_its_deadline(arguments, stored, tmp_path):
    lab1(tmp_path / "submission", HANGS)
    assert gradescope.main([*arguments, "--deadline", "1"]) == 0
    assert "the deadline of the run has passed" in stored()["tests"][0]["output"]
    assert "Not all checks could be judged" in stored()["output"]


@pytest.mark.parametrize("limit, jobs", [(384 << 20, 1), (768 << 20, 3), (6 << 30, 4), ("max", 4)])
def test_the_container_s_memory_limits_the_jobs(monkeypatch, tmp_path, limit, jobs):
    (tmp_path / "limit").write_text(f"{limit}\n")
    monkeypatch.setattr(budget, "_MEMORY_LIMITS", [tmp_path / "absent", tmp_path / "limit"])
    monkeypatch.setattr("psutil.virtual_memory", lambda: SimpleNamespace(available=64 << 30))
    assert gradescope.parse_args([]).jobs == jobs
    assert gradescope.parse_args(["--jobs", "9"]).jobs == 9
