"""A signal handler that raises, as a job queue's time limit does, at each point of a blocking call.

Python runs a handler when a function begins, or when a built-in one returns. A profiler is called
at the same points, so these tests raise from one, at each point in turn.
"""

import asyncio
import gc
import inspect
import itertools
import sys
import threading

import pytest

from lab05_chord.chord_client.process import Background
from labtools.common.waiting import wait_until

pytestmark = pytest.mark.filterwarnings(
    "error::pytest.PytestUnraisableExceptionWarning",
    "error::pytest.PytestUnhandledThreadExceptionWarning",
    "ignore::ResourceWarning",  # of sockets that were just being made or closed
)


class Abort(BaseException):
    """An exception that `except Exception` lets pass."""


@pytest.fixture(autouse=True)
def collect_garbage():
    """Free those sockets while their warnings are still ignored."""
    yield
    gc.collect()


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


async def nothing():
    pass


@pytest.mark.slow
@pytest.mark.parametrize("is_first_call", [True, False])
@pytest.mark.parametrize("kind", [TimeoutError, RuntimeError, Abort])
def test_an_exception_at_any_point_of_a_call_arrives_unchanged_and_spares_later_calls(
    kind, is_first_call
):
    async def current_thread():
        return threading.current_thread()

    for point in itertools.count():
        background = Background()
        if not is_first_call:
            background.wait_for(nothing())
        work = nothing()
        has_raised = is_interrupted(point, kind, background.wait_for, work)
        thread = background.wait_for(current_thread())
        background.close(nothing)
        assert not thread.is_alive()
        work.close()  # The first points come before wait_for() can do that.
        if not has_raised:
            break


@pytest.mark.slow
def test_an_exception_right_after_the_wake_up_cancels_the_work_in_its_own_thread():
    cancelled_in = []
    has_begun = threading.Event()

    async def work():
        try:
            has_begun.set()
            await asyncio.sleep(60)
        finally:
            cancelled_in.append(threading.current_thread())

    def call_soon_and_raise(callback):
        Background.call_soon(background, callback)
        assert has_begun.wait(20)
        raise LookupError

    background = Background()
    background.call_soon = call_soon_and_raise
    with pytest.raises(LookupError):
        background.wait_for(work())
    assert wait_until(lambda: cancelled_in) != [threading.current_thread()]
    background.close(nothing)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [TimeoutError, Abort])
def test_an_exception_at_any_point_of_close_arrives_unchanged_and_a_second_close_works(kind):
    async def last():
        closed.append(point)

    closed = []
    for point in itertools.count():
        background = Background()
        background.wait_for(nothing())
        has_raised = is_interrupted(point, kind, background.close, last, False)
        background.close(last)
        assert closed == list(range(point + 1))
        if not has_raised:
            break


@pytest.mark.parametrize("method", [Background.wait_for, Background.submit])
def test_work_that_a_closed_client_refuses_is_closed_and_so_gives_no_warning(method):
    background = Background()
    background.close(nothing)
    work = nothing()
    with pytest.raises(ConnectionError):
        method(background, work)
    assert inspect.getcoroutinestate(work) == inspect.CORO_CLOSED
