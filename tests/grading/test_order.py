"""Which failure a student is told to fix first."""

from dataclasses import replace

import pytest

from labtools.catalog import OPTIONAL, REQUIRED
from labtools.grading.common.failures import Failure
from labtools.grading.common.results import Result
from labtools.grading.engine.order import simplest_first
from labtools.grading.loader import basic_jobs, known

PAIR = "own_programs_survive_a_bad_network"
CORNER = "data_without_a_session_is_survived"
SENDS = "client_sends_file"
ACKS = "data_is_acked"


def failed(name, passed=0, **fields):
    """Return a failure in lab 1, with so many test cases that pass."""
    test = next(test for test in known.get(1).rubric() if test.test == name)
    failure = replace(Failure("wrong"), **fields)
    return Result(test, 0, "failed", failure=failure, scenarios={"all": 3, "passed": passed})


@pytest.mark.parametrize(
    "failures, order",
    [
        ([failed(PAIR), failed(SENDS)], [SENDS, PAIR, CORNER]),
        ([failed(PAIR)], [PAIR, CORNER]),
        ([failed(PAIR), failed(SENDS), failed(ACKS)], [ACKS, SENDS, PAIR, CORNER]),
        ([failed(PAIR), failed(SENDS), failed(ACKS, passed=2)], [SENDS, ACKS, PAIR, CORNER]),
        ([failed(PAIR), failed(SENDS, set_up_by=[])], [PAIR, CORNER, SENDS]),
        ([failed(SENDS)], [CORNER, SENDS]),
        ([failed(PAIR, passed=1)], [CORNER, PAIR]),
        ([failed(PAIR), failed(SENDS, kind="gap", gap=5)], [CORNER, SENDS, PAIR]),
    ],
    ids=[
        "a part is the cause",
        "only the pair fails",
        "two parts",
        "one part works sometimes",
        "a part fails in its set-up",
        "the pair copies files",
        "it copies files without faults",
        "the client is not written yet",
    ],
)
def test_a_broken_basic_job_comes_before_a_corner_of_an_earlier_milestone(failures, order):
    results = simplest_first([failed(CORNER, kind="crash"), *failures])
    assert [result.test.test for result in results] == order


def test_each_lab_has_a_basic_job_and_its_parts_are_checks_of_that_lab():
    jobs = []
    for lab in *REQUIRED, *OPTIONAL:
        checks = known.get(lab).checks.keys()
        own = [job for job in basic_jobs.PARTS if job in checks]
        assert own and all(checks >= set(basic_jobs.PARTS[job]) for job in own)
        jobs += own
    assert jobs == list(basic_jobs.PARTS)
