"""How the blocking clients pass work from the threads of a program to their event loop."""

import asyncio
import concurrent.futures
import contextvars
import gc
import signal
import threading
from unittest import mock

import pytest

from lab05_chord.chord_client.inbox import BlockingCall, Inbox
from lab05_chord.chord_client.process import Background
from tests.benchmarks.callers import in_threads


@pytest.fixture
def background():
    background = Background()
    yield background
    background.close(lambda: asyncio.sleep(0))


@pytest.fixture
def sender():
    """The fake socket by which an inbox wakes its loop."""
    return mock.Mock()


@pytest.fixture
def inbox(sender):
    with mock.patch("socket.socketpair", return_value=(sender, None)):
        return Inbox()


def test_callbacks_share_a_wake_up_and_run_in_their_order(inbox, sender):
    called = []
    inbox.put(lambda: called.append(1))
    inbox.put(lambda: called.append(2))
    assert sender.send.call_count == 1
    inbox.buffer_updated(1)
    assert called == [1, 2]
    inbox.put(lambda: called.append(3))
    assert sender.send.call_count == 2


def test_ctrl_c_during_a_wake_up_does_not_strand_later_callbacks(inbox, sender):
    sender.send.side_effect = [KeyboardInterrupt, None]
    with pytest.raises(KeyboardInterrupt):
        inbox.put(print)
    inbox.put(print)
    assert sender.send.call_count == 2


def test_a_signal_handler_that_interrupts_a_wake_up_makes_one_of_its_own(inbox, sender):
    def wake_up(data):
        if sender.send.call_count == 1:
            inbox.put(print)  # as the handler does, which then waits for its result
            assert sender.send.call_count == 2

    sender.send.side_effect = wake_up
    inbox.put(print)


@pytest.mark.slow
def test_work_that_is_cancelled_before_it_has_begun_does_nothing(background):
    async def work():
        raise AssertionError("it has begun")

    call = BlockingCall(work())
    call.cancel()
    background.call_soon(call.begin)
    call.wait()
    with pytest.raises(concurrent.futures.CancelledError):
        call.result()


@pytest.mark.slow
def test_the_error_of_work_whose_caller_has_gone_is_not_logged(background, caplog):
    async def work():
        raise LookupError("its caller has left by sys.exit")

    background.call_soon(BlockingCall(work()).begin)
    background.wait_for(asyncio.sleep(0.001))
    gc.collect()
    assert "LookupError" not in caplog.text


@pytest.mark.slow
def test_each_thread_gets_its_own_results_and_errors_in_its_own_context(background):
    caller = contextvars.ContextVar("caller")

    async def work(fails):
        if fails:
            raise LookupError(caller.get())
        return caller.get()

    def call_often(number):
        caller.set(number)
        for _ in range(100):
            assert background.wait_for(work(fails=False)) == number
            with pytest.raises(LookupError, match=f"^{number}$"):
                background.wait_for(work(fails=True))

    in_threads(call_often, range(8))


@pytest.mark.slow
def test_work_that_is_cancelled_raises_an_ordinary_exception(background):
    async def work():
        raise asyncio.CancelledError

    with pytest.raises(concurrent.futures.CancelledError):
        background.wait_for(work())


@pytest.mark.slow
@pytest.mark.skipif(not hasattr(signal, "pthread_kill"), reason="needs POSIX signals")
@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit, TimeoutError, Exception])
def test_a_signal_handler_that_raises_cancels_the_work_and_the_thread_goes_on(background, kind):
    is_cancelled = threading.Event()

    def interrupt(number, frame):
        raise kind

    async def work():
        try:
            await asyncio.sleep(0.05)  # A signal just before the caller blocks would not wake it.
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            await asyncio.sleep(20)
        except asyncio.CancelledError:
            is_cancelled.set()
            raise

    handler = signal.signal(signal.SIGINT, interrupt)
    try:
        with pytest.raises(kind):
            background.wait_for(work())
    finally:
        signal.signal(signal.SIGINT, handler)
    assert is_cancelled.wait(20)
    assert background.wait_for(asyncio.sleep(0, "next")) == "next"
