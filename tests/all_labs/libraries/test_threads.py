"""How operations get from the threads and loops of a program to the library's thread, and back."""

import asyncio
import concurrent.futures
import errno
import gc
import random
import signal
import threading
import time
from unittest import mock

import pytest

from lab05_chord.chord_client import thread
from tests.all_labs.libraries.runners import nothing, running
from tests.benchmarks.callers import in_threads

pytestmark = pytest.mark.slow


@pytest.fixture
def runner():
    with running() as runner:
        yield runner


@pytest.fixture
def without_ticks(monkeypatch):
    """A tick would make up for a lost wake-up, and so hide it."""
    monkeypatch.setattr(thread, "_TICK", 3600)


@pytest.mark.parametrize("seed", range(3))
def test_clients_that_come_and_go_get_their_own_outcomes_in_order(seed, without_ticks):
    """Each call begins once and in its caller's order, and ends, while the thread restarts."""

    async def operate(begun, number):
        begun.append(number)
        await asyncio.sleep(0)
        if number % 3:
            return number
        raise LookupError(number)

    def by_blocking(runner, begun, numbers):
        return [outcome(runner.wait_for, operate, begun, number) for number in numbers]

    def by_futures(runner, begun, numbers):
        futures = [runner.submit(operate, begun, number) for number in numbers]
        return [future.exception() or future.result() for future in futures]

    def by_tasks(runner, begun, numbers):
        async def gather():
            calls = (runner.run(operate, begun, number) for number in numbers)
            return await asyncio.gather(*calls, return_exceptions=True)

        return asyncio.run(gather())

    def use_clients(caller):
        chance = random.Random(f"{seed} {caller}")
        for _ in range(25):
            numbers = chance.sample(range(1000), chance.randrange(6))
            begun = []
            with running() as runner:
                way = chance.choice([by_blocking, by_futures, by_tasks])
                outcomes = way(runner, begun, numbers)
            assert begun == numbers
            assert list(map(repr, outcomes)) == [
                repr(n if n % 3 else LookupError(n)) for n in begun
            ]
            time.sleep(chance.choice([0, 0.001, 0.01]))

    in_threads(use_clients, range(3))


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except LookupError as error:
        return error


def test_the_calls_of_one_round_of_a_loop_cross_together_both_ways(runner):
    async def scene():
        await runner.run(nothing)
        loop = asyncio.get_running_loop()
        with (
            mock.patch.object(
                loop, "call_soon_threadsafe", wraps=loop.call_soon_threadsafe
            ) as back,
            mock.patch.object(library, "put", wraps=library.put) as forth,
        ):
            await asyncio.gather(*(runner.run(nothing) for _ in range(100)))
        return forth.call_count, back.call_count

    library = thread.library_thread()
    assert asyncio.run(scene()) == (1, 1)


def test_a_cancelled_task_cancels_its_operation(runner):
    has_begun = threading.Event()
    is_cancelled = threading.Event()

    async def work():
        try:
            has_begun.set()
            await asyncio.sleep(60)
        finally:
            is_cancelled.set()

    async def scene():
        task = asyncio.create_task(runner.run(work))
        await asyncio.to_thread(has_begun.wait, 20)
        task.cancel()

    asyncio.run(scene())
    assert is_cancelled.wait(20)


def test_the_error_of_work_whose_caller_has_gone_is_not_logged(runner, caplog):
    async def work():
        raise LookupError("its caller has left by sys.exit")

    runner.submit(work)
    runner.wait_for(asyncio.sleep, 0.001)
    gc.collect()
    assert "LookupError" not in caplog.text


def test_work_that_is_cancelled_raises_an_ordinary_exception(runner):
    async def work():
        raise asyncio.CancelledError

    with pytest.raises(concurrent.futures.CancelledError):
        runner.wait_for(work)


@pytest.mark.parametrize(
    "what, error",
    [
        ("_thread.start_new_thread", RuntimeError("can't start new thread")),
        ("asyncio.SelectorEventLoop", OSError(errno.EMFILE, "Too many open files")),
    ],
)
def test_calls_fail_while_the_thread_cannot_start_and_work_later(runner, monkeypatch, what, error):
    begun = []

    async def work():
        begun.append(True)

    monkeypatch.setattr(thread, "_by_process", {})  # Another test's client may still be open.
    with mock.patch(what, side_effect=error):
        with pytest.raises(type(error)):
            runner.wait_for(work)
        with pytest.raises(type(error)):
            asyncio.run(runner.run(work))
    runner.wait_for(work)
    runner.close()
    assert begun == [True]


def test_a_finalizer_in_the_library_s_thread_cannot_block_it(runner):
    async def collect_garbage():
        with pytest.raises(RuntimeError, match="own thread"):
            other.wait_for(nothing)
        other.close()

    with running() as other:
        other.wait_for(nothing)
        runner.wait_for(collect_garbage)
        with pytest.raises(ConnectionError, match="closed"):
            other.wait_for(nothing)


@pytest.mark.skipif(not hasattr(signal, "pthread_kill"), reason="needs POSIX signals")
@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit, TimeoutError, Exception])
def test_a_signal_handler_that_raises_cancels_the_work_and_the_thread_goes_on(runner, kind):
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
            runner.wait_for(work)
    finally:
        signal.signal(signal.SIGINT, handler)
    assert is_cancelled.wait(20)
    assert runner.wait_for(asyncio.sleep, 0, "next") == "next"
