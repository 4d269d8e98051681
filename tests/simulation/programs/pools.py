"""Prints how thread pools, queues, sched and multiprocessing's tools behave among threads."""

import multiprocessing
import queue
import sched
import sys
import threading
import time
from concurrent import futures

SHORT = 0.01  # s, only for waits that nothing can end
LONG = 60  # s, for waits that something does end


class Gate:
    """A job that runs until the gate is opened."""

    def __init__(self):
        self.arrivals = threading.Semaphore(0)
        self.opened = threading.Event()

    def job(self):
        self.arrivals.release()
        self.opened.wait()
        return "passed"

    def occupy(self, pool):
        future = pool.submit(self.job)
        self.arrivals.acquire()
        return future


def show(label, action, *args, **kwargs):
    try:
        outcome = action(*args, **kwargs)
    except Exception as error:
        outcome = type(error).__name__
    print(f"{label}: {outcome}")


def show_timed(label, action, *args, **kwargs):
    began = time.monotonic()
    show(label, action, *args, timeout=SHORT, **kwargs)
    # A little less than the timeout, since clocks round.
    print(f"{label}, waited:", time.monotonic() - began >= SHORT * 0.9)


def start(target, *args):
    thread = threading.Thread(target=target, args=args)
    thread.start()
    return thread


def show_state(label, future):
    print(f"{label}: running, done, cancelled:", end=" ")
    print(future.running(), future.done(), future.cancelled())


def invert(number):
    return 1 / number


def thread_name():
    return threading.current_thread().name


def show_results_and_errors():
    with futures.ThreadPoolExecutor(2) as pool:
        success = pool.submit(int, "ff", base=16)
        failure = pool.submit(invert, 0)
        print("submit: gives a Future:", isinstance(success, futures.Future))
        show("submit: result", success.result)
        show("submit: exception of a success", success.exception)
        show("submit: result of a failure", failure.result, LONG)
        print("submit: exception of a failure:", type(failure.exception()).__name__)
        print("submit: sys.exit in a job:", type(pool.submit(sys.exit).exception()).__name__)
        show_state("submit: finished", success)
        show("submit: cancel when finished", success.cancel)
    show("pool: no workers", futures.ThreadPoolExecutor, 0)


def show_map_keeps_the_order():
    gate = Gate()
    with futures.ThreadPoolExecutor(2) as pool:
        print("map:", list(pool.map(pow, [2, 3, 4], [3, 2, 1])))
        inverses = pool.map(invert, [2, 0, 4])
        show("map: before the failure", next, inverses)
        show("map: at the failure", next, inverses)
        show("map: timeout", list, pool.map(Gate.job, [gate], timeout=SHORT))
        gate.opened.set()


def show_timeouts_and_cancel():
    gate = Gate()
    with futures.ThreadPoolExecutor(1) as pool:
        running = gate.occupy(pool)
        queued = pool.submit(print, "cancel: WRONG, the job ran")
        show_state("cancel: running job", running)
        show_state("cancel: queued job", queued)
        show_timed("timeout: result", running.result)
        show_timed("timeout: exception", running.exception)
        show("cancel: when running", running.cancel)
        show("cancel: when queued", queued.cancel)
        show("cancel: again", queued.cancel)
        show_state("cancel: cancelled job", queued)
        show("cancel: result", queued.result)
        show("cancel: exception", queued.exception)
        gate.opened.set()
    show("timeout: result later", running.result)


def show_done_callbacks():
    def report(label):
        # The rest of a worker's name is its number.
        return lambda future: print(f"callback: {label}:", future.done(), thread_name()[:4])

    gate = Gate()
    with futures.ThreadPoolExecutor(1, thread_name_prefix="Pool") as pool:
        running = gate.occupy(pool)
        running.add_done_callback(report("first"))
        running.add_done_callback(report("second"))
        queued = pool.submit(int)
        queued.add_done_callback(report("at cancel"))
        queued.cancel()
        gate.opened.set()
    running.add_done_callback(report("after the end"))


def show_wait_and_as_completed():
    gate = Gate()
    with futures.ThreadPoolExecutor(2) as pool:
        slow = gate.occupy(pool)
        quick = pool.submit(invert, 2)
        names = {slow: "slow", quick: "quick"}

        def wait(**options):
            groups = futures.wait(names, **options)
            return [sorted(names[future] for future in group) for group in groups]

        show("wait: first completed", wait, return_when=futures.FIRST_COMPLETED)
        show_timed("wait: timeout", wait)
        names[pool.submit(invert, 0)] = "failing"
        show("wait: first exception", wait, return_when=futures.FIRST_EXCEPTION)
        show("as_completed: timeout", list, futures.as_completed([slow], timeout=SHORT))
        for future in futures.as_completed([slow, quick]):
            print("as_completed:", names[future])
            gate.opened.set()
        show("wait: all", wait)


def show_future_without_a_pool():
    future = futures.Future()
    setter = start(future.set_result, 5)
    show("own future: result", future.result)
    setter.join()
    show("own future: second set_result", future.set_result, 6)


def show_max_workers_is_a_limit():
    gate = Gate()
    with futures.ThreadPoolExecutor(2) as pool:
        jobs = [pool.submit(gate.job) for _ in range(3)]
        gate.arrivals.acquire()
        gate.arrivals.acquire()
        show("limit: a third job starts", gate.arrivals.acquire, timeout=SHORT)
        print("limit: running:", [job.running() for job in jobs])
        gate.opened.set()
    print("limit: done after the with block:", [job.done() for job in jobs])
    show("with block: submit afterwards", pool.submit, int)


def show_shutdown_variants():
    for cancel_futures in [False, True]:
        label = f"shutdown, cancel_futures={cancel_futures}"
        gate = Gate()
        pool = futures.ThreadPoolExecutor(1)
        running = gate.occupy(pool)
        queued = pool.submit(invert, 4)
        pool.shutdown(wait=False, cancel_futures=cancel_futures)
        show_state(f"{label}: running job", running)
        show_state(f"{label}: queued job", queued)
        show(f"{label}: submit", pool.submit, int)
        gate.opened.set()
        pool.shutdown()
        show(f"{label}: result of the running job", running.result, 0)
        show(f"{label}: result of the queued job", queued.result, 0)


def show_initializer():
    local = threading.local()
    options = {"initializer": setattr, "initargs": (local, "word", "ready")}
    with futures.ThreadPoolExecutor(1, thread_name_prefix="worker", **options) as pool:
        show("initializer: ran in the worker", pool.submit(getattr, local, "word").result)
        show("initializer: worker's name", pool.submit(thread_name).result)


def show_orders_of_queues():
    for kind in [queue.Queue, queue.LifoQueue, queue.PriorityQueue, queue.SimpleQueue]:
        name = kind.__name__.removeprefix("_Py")
        numbers = kind()
        for number in [2, 3, 1]:
            numbers.put(number)
        print(f"{name}: size, empty:", numbers.qsize(), numbers.empty())
        print(f"{name}: order:", [numbers.get() for _ in range(3)])
        show(f"{name}: get_nowait when empty", numbers.get_nowait)
        show_timed(f"{name}: timed get", numbers.get)
        show(f"{name}: negative timeout", numbers.get, timeout=-1)
        consumer = start(show, f"{name}: get in another thread", numbers.get)
        numbers.put(4)
        consumer.join()


def show_full_queue_blocks():
    letters = queue.Queue(maxsize=1)
    letters.put("a")
    show("maxsize: full", letters.full)
    show("maxsize: put_nowait", letters.put_nowait, "b")
    show_timed("maxsize: timed put", letters.put, "b")
    producer = start(letters.put, "c")
    producer.join(SHORT)
    show("maxsize: producer is blocked", producer.is_alive)
    print("maxsize: contents:", letters.get(), letters.get(timeout=LONG))
    producer.join()


def show_join_waits_for_task_done():
    tasks = queue.Queue()
    tasks.put("task")
    joiner = start(tasks.join)
    tasks.get()
    joiner.join(SHORT)
    show("task_done: join is blocked after get", joiner.is_alive)
    tasks.task_done()
    joiner.join()
    show("task_done: join without tasks", tasks.join)
    show("task_done: once too often", tasks.task_done)


def show_scheduler():
    for name, clocks in [("default", ()), ("wall", (time.time, time.sleep))]:
        scheduler = sched.scheduler(*clocks)
        words = []
        began = scheduler.timefunc()
        scheduler.enterabs(began + 2 * SHORT, 1, words.append, ["late"])
        scheduler.enterabs(began + SHORT, 2, words.append, ["minor"])
        scheduler.enterabs(began + SHORT, 1, words.append, ["urgent"])
        cancelled = scheduler.enter(LONG, 1, words.append, ["cancelled"])
        scheduler.cancel(cancelled)
        show(f"sched, {name} clock: second cancel", scheduler.cancel, cancelled)
        scheduler.run()
        print(f"sched, {name} clock: order, empty:", words, scheduler.empty())
        print(f"sched, {name} clock: waited:", scheduler.timefunc() >= began + 2 * SHORT)


def show_multiprocessing_queue():
    messages = multiprocessing.Queue(1)
    show("mp queue: get_nowait when empty", messages.get_nowait)
    show_timed("mp queue: timed get", messages.get)
    message = {"term": 1}
    start(messages.put, message).join()
    show("mp queue: put_nowait when full", messages.put_nowait, "more")
    received = messages.get()
    print("mp queue: received, is a copy:", received, received is not message)
    consumer = start(show, "mp queue: get in another thread", messages.get)
    messages.put("hello")
    consumer.join()
    messages.close()
    messages.join_thread()
    show("mp queue: put when closed", messages.put, "more")


def show_multiprocessing_lock():
    lock = multiprocessing.Lock()
    with lock:
        show("mp lock: non-blocking when held", lock.acquire, block=False)
        show_timed("mp lock: timed when held", lock.acquire)
        waiter = start(show, "mp lock: waiter acquires", lock.acquire)
    waiter.join()
    show("mp lock: release by another thread", lock.release)


def show_multiprocessing_event():
    event = multiprocessing.Event()
    show_timed("mp event: timed wait", event.wait)
    waiter = start(show, "mp event: waiter gets", event.wait)
    event.set()
    waiter.join()
    show("mp event: is set", event.is_set)
    event.clear()
    show("mp event: is set after clear", event.is_set)


def main():
    show_results_and_errors()
    show_map_keeps_the_order()
    show_timeouts_and_cancel()
    show_done_callbacks()
    show_wait_and_as_completed()
    show_future_without_a_pool()
    show_max_workers_is_a_limit()
    show_shutdown_variants()
    show_initializer()
    show_orders_of_queues()
    show_full_queue_blocks()
    show_join_waits_for_task_done()
    show_scheduler()
    show_multiprocessing_queue()
    show_multiprocessing_lock()
    show_multiprocessing_event()


if __name__ == "__main__":
    main()
