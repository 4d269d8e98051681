"""A signal handler that raises, as a job queue's time limit does, at each point of a blocking call.

Python runs a handler when a function begins, or when a built-in one returns. A profiler is called
at the same points, so these tests raise from one, at each point in turn.
"""

import asyncio
import gc
import itertools
import sys
import threading

import pytest

from lab05_chord.chord_client.thread import library_thread
from tests.all_labs.libraries.runners import nothing, running

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("error::pytest.PytestUnraisableExceptionWarning"),
]


class Abort(BaseException):
    """An exception that `except Exception` lets pass."""


def is_interrupted(point, kind, function, *arguments):
    """Call a function and raise at one of its points; return False if it has too few."""
    error = kind("the time limit")
    points = itertools.count()
    caught = None

    def profile(frame, event, argument):
        if event in ("call", "c_return") and next(points) == point:
            raise error

    gc.disable()  # Python ignores the exceptions in finalizers.
    try:
        sys.setprofile(profile)
        function(*arguments)
    except BaseException as exception:
        caught = exception
    finally:
        sys.setprofile(None)
        gc.enable()
    has_raised = next(points) > point
    assert caught is (error if has_raised else None), f"at point {point}"
    return has_raised


@pytest.mark.parametrize("is_first_call", [True, False])
@pytest.mark.parametrize("kind", [TimeoutError, RuntimeError, Abort])
def test_an_exception_at_any_point_of_a_call_arrives_unchanged_and_spares_later_calls(
    kind, is_first_call
):
    for point in itertools.count():
        with running() as runner:
            if not is_first_call:
                runner.wait_for(nothing)
            has_raised = is_interrupted(point, kind, runner.wait_for, nothing)
            assert runner.wait_for(asyncio.sleep, 0, point) == point
        if not has_raised:
            break


def test_an_exception_right_after_the_wake_up_cancels_the_work(monkeypatch):
    has_begun = threading.Event()
    is_cancelled = threading.Event()

    async def work():
        try:
            has_begun.set()
            await asyncio.sleep(60)
        finally:
            is_cancelled.set()

    def put_and_raise(calls):
        monkeypatch.undo()
        library_thread().put(calls)
        assert has_begun.wait(20)
        raise LookupError

    monkeypatch.setattr(library_thread(), "put", put_and_raise)
    with running() as runner:
        with pytest.raises(LookupError):
            runner.wait_for(work)
        assert is_cancelled.wait(20)


@pytest.mark.parametrize("kind", [TimeoutError, Abort])
def test_an_exception_at_any_point_of_close_arrives_unchanged_and_a_second_close_works(kind):
    async def close():
        closed.add(point)

    closed = set()
    for point in itertools.count():
        with running(close) as runner:
            runner.wait_for(nothing)
            has_raised = is_interrupted(point, kind, runner.close)
        assert point in closed and runner not in library_thread().clients
        if not has_raised:
            break
