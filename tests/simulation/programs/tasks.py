"""Prints how the tasks, futures, locks, queues and loops of asyncio behave."""

import asyncio
import contextlib
import contextvars
import inspect
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

SHORT = 0.01  # s, only for waits that nothing can end
LONG = 60  # s, for waits that something does end
NODE = contextvars.ContextVar("node", default="unset")


async def show(label, action, *args, **kwargs):
    try:
        outcome = action(*args, **kwargs)
        if inspect.isawaitable(outcome):
            outcome = await outcome
    except (Exception, asyncio.CancelledError) as error:
        outcome = type(error).__name__
    print(f"{label}: {outcome}")


async def show_wait(label, awaitable):
    await show(label, lambda: awaitable)


async def start(coroutine):
    """Returns a task that has run up to its first wait."""
    task = asyncio.create_task(coroutine)
    await asyncio.sleep(0)
    return task


async def echo(value):
    return value


async def fail():
    raise KeyError("no such key")


async def hang(label):
    try:
        await asyncio.Event().wait()
    finally:
        await asyncio.sleep(0)
        print(f"{label}: cleans up")


async def show_task_order():
    async def take_turns(name):
        for turn in range(2):
            print("order:", name, turn)
            await asyncio.sleep(0)

    tasks = [asyncio.create_task(take_turns(name)) for name in "ab"]
    print("order: the creator goes on, among tasks:", len(asyncio.all_tasks()))
    await asyncio.wait(tasks)


async def show_cancellation():
    task = await start(hang("cancel"))
    print("cancel: accepted, cancelled at once:", task.cancel(), task.cancelled())
    await show_wait("cancel: await", task)
    print("cancel: accepted again, cancelled:", task.cancel(), task.cancelled())
    unstarted = asyncio.create_task(hang("never printed"))
    unstarted.cancel()
    await show_wait("cancel: before the start", unstarted)
    inner = await start(hang("shield"))
    await show("shield", asyncio.wait_for, asyncio.shield(inner), SHORT)
    print("shield: inner task is done:", inner.done())
    await show("wait_for: timeout", asyncio.wait_for, inner, SHORT)
    await show("wait_for: in time", asyncio.wait_for, echo("a"), LONG)


async def show_gather_and_wait():
    await show("gather", asyncio.gather, asyncio.sleep(SHORT, "slow"), echo("fast"))
    outcomes = await asyncio.gather(echo("a"), fail(), return_exceptions=True)
    print("gather: return_exceptions:", [type(outcome).__name__ for outcome in outcomes])
    stuck = await start(hang("sibling"))
    await show("gather: one fails", asyncio.gather, stuck, fail())
    for condition, coroutine in [("FIRST_COMPLETED", echo("a")), ("FIRST_EXCEPTION", fail())]:
        quick = asyncio.create_task(coroutine)
        done, pending = await asyncio.wait([stuck, quick], return_when=condition)
        print(f"wait: {condition}:", done == {quick}, pending == {stuck})
        await show(f"wait: {condition}: result", quick.result)
    done, pending = await asyncio.wait([stuck], timeout=SHORT)
    print("wait: timeout:", len(done), len(pending))
    for arrival in asyncio.as_completed([stuck, await start(echo("a"))], timeout=SHORT):
        await show_wait("as_completed", arrival)
    gathering = asyncio.gather(stuck)
    gathering.cancel()
    await show_wait("gather: cancelled", gathering)


async def show_timeout_and_task_group():
    try:
        async with asyncio.timeout(LONG) as limit:
            limit.reschedule(asyncio.get_running_loop().time() + SHORT)
            await hang("timeout")
    except TimeoutError:
        print("timeout: expired:", limit.expired())
    try:
        async with asyncio.TaskGroup() as group:
            stuck = group.create_task(hang("TaskGroup"))
            group.create_task(fail())
    except Exception as error:
        print("TaskGroup:", type(error).__name__, len(error.exceptions), stuck.cancelled())


async def show_timers():
    loop = asyncio.get_running_loop()
    ended = asyncio.Event()
    began = loop.time()
    loop.call_at(began + SHORT, print, "call_at: later")
    loop.call_at(began + SHORT / 2, print, "call_at: earlier")
    loop.call_later(2 * SHORT, ended.set)
    loop.call_later(0, print, "never printed").cancel()
    loop.call_soon(print, "call_soon: first")
    loop.call_soon(print, "call_soon: second")
    # A virtual clock must advance here too, although the loop is never idle.
    while not ended.is_set():
        await asyncio.sleep(0)
    print("spin: ended by a timer, waited:", loop.time() - began >= SHORT)
    loop.call_later(SHORT, print, "time.sleep: overdue timer")
    time.sleep(2 * SHORT)
    print("time.sleep: blocks the loop")
    await asyncio.sleep(SHORT)


async def show_futures_and_callbacks():
    loop = asyncio.get_running_loop()
    future = loop.create_future()
    future.add_done_callback(lambda done: print("future: callback:", done.result()))
    await show("future: early result", future.result)
    await show("future: set_result", future.set_result, "a")
    await show("future: second set_result", future.set_result, "b")
    await asyncio.sleep(0)
    reported = loop.create_future()
    loop.set_exception_handler(lambda _, report: reported.set_exception(report["exception"]))
    loop.call_soon(int, "not a number")
    await show_wait("exception handler", reported)
    loop.set_exception_handler(None)


async def show_locks():
    async def hold(label, guard, name):
        async with guard:
            print(f"{label}: {name} enters, locked:", guard.locked())
            await asyncio.sleep(0)
            print(f"{label}: {name} leaves")

    for label, guard in [("lock", asyncio.Lock()), ("semaphore", asyncio.Semaphore(2))]:
        await asyncio.gather(*[hold(label, guard, name) for name in "abc"])
    await show("lock: release when free", asyncio.Lock().release)
    await show("semaphore: release above the bound", asyncio.BoundedSemaphore().release)
    event = asyncio.Event()
    waiter = await start(event.wait())
    event.set()
    event.clear()
    await show_wait("event: set and cleared at once", waiter)


async def show_condition():
    async def consume():
        async with condition:
            await condition.wait_for(lambda: letters)
            return letters.pop()

    condition = asyncio.Condition()
    letters = []
    consumers = [await start(consume()) for _ in range(2)]
    await show("condition: notify without the lock", condition.notify)
    async with condition:
        letters.extend("ab")
        condition.notify_all()
    await show("condition: notify_all", asyncio.gather, *consumers)


async def show_queues():
    for kind in [asyncio.Queue, asyncio.LifoQueue, asyncio.PriorityQueue]:
        queue = kind()
        for number in [2, 3, 1]:
            queue.put_nowait(number)
        print(f"{kind.__name__}:", [await queue.get() for _ in range(3)])
    queue = asyncio.Queue(1)
    await show("queue: get_nowait when empty", queue.get_nowait)
    await queue.put("a")
    await show("queue: put_nowait when full", queue.put_nowait, "b")
    await show("queue: put when full", asyncio.wait_for, queue.put("b"), SHORT)
    await show("queue: get", queue.get)
    await show("queue: join before task_done", asyncio.wait_for, queue.join(), SHORT)
    queue.task_done()
    await show("queue: join", queue.join)


async def show_context_variables():
    async def rename():
        print("context: task inherits:", NODE.get())
        NODE.set("child")

    NODE.set("parent")
    await asyncio.create_task(rename())
    await show("context: after the task", NODE.get)
    await show("context: to_thread", asyncio.to_thread, NODE.get)
    await show("context: executor", asyncio.get_running_loop().run_in_executor, None, NODE.get)


async def count(label, closed):
    try:
        for number in range(3):
            yield number
    finally:
        await asyncio.sleep(SHORT)
        print(f"{label}: cleans up")
        closed.set()


@contextlib.asynccontextmanager
async def session():
    try:
        yield await echo("entered")
    except KeyError:
        print("async with:", await echo("swallows the error"))


async def show_generators():
    print("generator:", [number async for number in count("generator", asyncio.Event())])
    closed = asyncio.Event()
    async for _ in count("dropped generator", closed):
        break
    print("dropped generator: closed at once:", closed.is_set())
    await closed.wait()
    async with session() as state:
        print("async with:", state)
        await fail()


async def show_threads():
    loop = asyncio.get_running_loop()
    await show("to_thread: raises", asyncio.to_thread, int, "not a number")
    await show("to_thread: has no loop", asyncio.to_thread, asyncio.get_running_loop)
    opened = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        blocked = loop.run_in_executor(pool, opened.wait)
        await show("executor: blocked", asyncio.wait_for, asyncio.shield(blocked), SHORT)
        opened.set()
        await show_wait("executor: released", blocked)
        await show("wrap_future", asyncio.wrap_future, pool.submit(pow, 2, 3))
    woken = loop.create_future()
    threading.Timer(SHORT, loop.call_soon_threadsafe, [woken.set_result, "woken"]).start()
    await show_wait("call_soon_threadsafe", woken)


async def show_signal_handlers():
    loop = asyncio.get_running_loop()
    await show("signal: add", loop.add_signal_handler, signal.SIGTERM, print)
    await show("signal: add for a coroutine", loop.add_signal_handler, signal.SIGTERM, fail)
    await show("signal: remove", loop.remove_signal_handler, signal.SIGTERM)
    await show("signal: remove again", loop.remove_signal_handler, signal.SIGTERM)


async def show_mistakes():
    coroutine = echo("a")
    await show("mistake: nested run", asyncio.run, coroutine)
    await show("mistake: nested run_forever", asyncio.get_running_loop().run_forever)
    await show("mistake: task in a thread", asyncio.to_thread, asyncio.create_task, coroutine)
    await coroutine
    await show_wait("mistake: second await", coroutine)
    await show("mistake: task of a function", asyncio.create_task, echo)
    await show("mistake: gather of a list", asyncio.gather, [])
    await show("mistake: wait for nothing", asyncio.wait, [])
    await show("mistake: plain with", contextlib.ExitStack().enter_context, asyncio.Lock())


async def show_debug_mode():
    loop = asyncio.get_running_loop()
    await show("debug: is on", loop.get_debug)
    await show("debug: sleep", asyncio.sleep, SHORT, "slept")
    await show("debug: call_soon in another thread", asyncio.to_thread, loop.call_soon, int)


def show_loop_in_second_thread():
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    answer = asyncio.run_coroutine_threadsafe(asyncio.sleep(SHORT, "slept"), loop)
    print("second thread:", answer.result(LONG), loop.is_running())
    failure = asyncio.run_coroutine_threadsafe(fail(), loop)
    print("second thread: raises:", type(failure.exception()).__name__)
    asyncio.run(show_wait("mistake: future of another loop", loop.create_future()))
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()


def show_own_loop():
    loop = asyncio.new_event_loop()
    print("own loop: run_until_complete:", loop.run_until_complete(echo("a")))
    task = loop.create_task(echo("b"))
    loop.call_later(SHORT, loop.stop)
    loop.run_forever()
    print("own loop: run_forever:", task.result(), loop.is_running(), loop.is_closed())
    loop.close()
    asyncio.run(show("mistake: closed loop", loop.call_soon, print))


async def leave_work_behind(leftovers):
    generator = count("leftover generator", asyncio.Event())
    await anext(generator)
    # The caller holds both, so that asyncio.run ends them and not the garbage collector.
    leftovers.append(generator)
    leftovers.append(await start(hang("leftover task")))
    return "returned"


async def show_all_in_one_loop():
    await show_task_order()
    await show_cancellation()
    await show_gather_and_wait()
    if hasattr(asyncio, "TaskGroup"):
        await show_timeout_and_task_group()
    await show_timers()
    await show_futures_and_callbacks()
    await show_locks()
    await show_condition()
    await show_queues()
    await show_context_variables()
    await show_generators()
    await show_threads()
    await show_signal_handlers()
    await show_mistakes()


def main():
    asyncio.run(show_all_in_one_loop())
    asyncio.run(show_debug_mode(), debug=True)
    show_loop_in_second_thread()
    show_own_loop()
    leftovers = []
    print("run:", asyncio.run(leave_work_behind(leftovers)))


if __name__ == "__main__":
    main()
