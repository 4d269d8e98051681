"""Which failure a student is told to fix first."""

from dataclasses import replace

import pytest

from labtools.catalog import OPTIONAL, REQUIRED
from labtools.datatypes.failures import Failure
from labtools.datatypes.results import LabResult, Result
from labtools.grading.engine.order import simplest_first
from labtools.grading.loader import basic_jobs, known
from labtools.grading.reports import words
from labtools.records.trace import Event

PAIR = "own_programs_survive_a_bad_network"
CORNER = "data_without_a_session_is_survived"
SENDS = "client_sends_file"
ACKS = "data_is_acked"
AWAITS = "client_takes_the_awaited_ack_only"
TWICE = "duplicate_data_is_acked_once_saved"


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


ARGUMENTS = "command_lines_are_as_assigned"
REGISTERS = "registry_lists_all_nodes"


def seen_in_lab_5(name, seen):
    test = next(test for test in known.get(5).rubric() if test.test == name)
    return Result(test, 0, "failed", seen=seen, failure=Failure("wrong"))


@pytest.mark.parametrize("seen, first", [("a crash", REGISTERS), ("no node", ARGUMENTS)])
def test_a_check_gives_way_only_if_another_one_has_seen_the_same(seen, first):
    results = [seen_in_lab_5(ARGUMENTS, "a crash"), seen_in_lab_5(REGISTERS, seen)]
    assert simplest_first(results)[0].test.test == first


def test_the_results_of_a_lab_that_is_not_loaded_keep_their_order():
    results = [seen_in_lab_5(ARGUMENTS, "a crash"), seen_in_lab_5(REGISTERS, "a crash")]
    results = [replace(result, test=replace(result.test, lab="absent")) for result in results]
    assert simplest_first(results) == results


def test_each_lab_has_a_basic_job_and_its_parts_are_checks_of_that_lab():
    jobs = []
    for lab in *REQUIRED, *OPTIONAL:
        checks = known.get(lab).checks.keys()
        own = [job for job in basic_jobs.PARTS if job in checks]
        assert own and all(checks >= set(basic_jobs.PARTS[job]) for job in own)
        jobs += own
    assert jobs == list(basic_jobs.PARTS)


def unsafe(name, cap=70, **fields):
    result = failed(name, **fields)
    trace = [Event(0, "failure", "grader", "a whole file")]
    return replace(result, test=replace(result.test, cap=cap), status="unsafe", trace=trace)


@pytest.mark.parametrize(
    "failures, first",
    [
        pytest.param([unsafe(AWAITS)], AWAITS, id="a cap"),
        pytest.param([unsafe(TWICE), unsafe(AWAITS, cap=50)], AWAITS, id="the lowest cap"),
        pytest.param([unsafe(AWAITS, cap=None)], ACKS, id="no cap"),
        pytest.param([replace(unsafe(AWAITS), score=2)], ACKS, id="the teacher gave points"),
        pytest.param([unsafe(AWAITS), failed(PAIR)], ACKS, id="the basic job fails"),
        pytest.param([unsafe(AWAITS), failed(CORNER, gap=2)], ACKS, id="an earlier TODO"),
        pytest.param([unsafe(TWICE), failed(SENDS, gap=5)], TWICE, id="a later TODO"),
        pytest.param([replace(unsafe(TWICE), trace=[]), unsafe(AWAITS)], AWAITS, id="withheld"),
    ],
)
def test_the_first_step_lifts_the_cap_of_work_that_is_written_and_does_its_job(failures, first):
    lab = LabResult(1, "lab1", results=[failed(ACKS), *failures])
    assert failed(first).test.name in words.first_step(lab)
    assert len(words.by_urgency(lab)) == len(lab.results)
