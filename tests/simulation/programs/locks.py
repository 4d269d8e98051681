"""Prints how the locks, conditions, semaphores, events and barriers of threading behave."""

import threading
import time

SHORT = 0.01  # s, only for waits that nothing can end
LONG = 60  # s, for waits that something does end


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


def in_another_thread(action, *args):
    start(action, *args).join()


def join_all(threads):
    for thread in threads:
        thread.join()


def is_free(lock):
    acquired = lock.acquire(blocking=False)
    if acquired:
        lock.release()
    return acquired


def spin_until(predicate):
    while not predicate():
        time.sleep(0.001)


def show_lock_states():
    lock = threading.Lock()
    show("lock: new is locked", lock.locked)
    show("lock: acquire", lock.acquire)
    show("lock: held is locked", lock.locked)
    show("lock: non-blocking when held", lock.acquire, blocking=False)
    show("lock: zero timeout when held", lock.acquire, timeout=0)
    show_timed("lock: timed when held", lock.acquire)
    show("lock: release", lock.release)
    show("lock: release when free", lock.release)
    show("lock: timed when free", lock.acquire, timeout=LONG)
    in_another_thread(show, "lock: release by another thread", lock.release)
    show("lock: locked afterwards", lock.locked)


def show_lock_in_with_block():
    lock = threading.Lock()

    def fail_inside():
        with lock as entered:
            print("lock: with gives:", entered)
            raise KeyError

    show("lock: error in with", fail_inside)
    show("lock: locked after the error", lock.locked)


def show_bad_arguments_of_locks():
    for name, lock in [("lock", threading.Lock()), ("rlock", threading.RLock())]:
        show(f"{name}: non-blocking with timeout", lock.acquire, False, 1)
        show(f"{name}: negative timeout", lock.acquire, timeout=-2)
        show(f"{name}: timeout None", lock.acquire, timeout=None)
        show(f"{name}: timeout as text", lock.acquire, timeout="1")
        show(f"{name}: huge timeout", lock.acquire, timeout=threading.TIMEOUT_MAX * 2)
        show(f"{name}: timeout -1", lock.acquire, timeout=-1)


def show_release_wakes_a_waiter():
    lock = threading.Lock()
    lock.acquire()
    waiter = start(show, "lock: waiter acquires", lock.acquire, True, LONG)
    waiter.join(SHORT)
    print("lock: waiter is blocked:", waiter.is_alive())
    lock.release()
    waiter.join()


def show_lock_excludes():
    lock = threading.Lock()
    total = 0

    def count():
        nonlocal total
        for _ in range(5):
            with lock:
                before = total
                time.sleep(0.0005)  # Without the lock, this would lose updates.
                total = before + 1

    join_all([start(count) for _ in range(3)])
    print("lock: total of three counters:", total)


def show_rlock_counts_its_depth():
    lock = threading.RLock()
    show("rlock: release when free", lock.release)
    show("rlock: acquire", lock.acquire)
    show("rlock: acquire again", lock.acquire, blocking=False)
    in_another_thread(show, "rlock: free at depth 2", is_free, lock)
    in_another_thread(show_timed, "rlock: timed in another thread", lock.acquire)
    in_another_thread(show, "rlock: release by another thread", lock.release)
    lock.release()
    in_another_thread(show, "rlock: free at depth 1", is_free, lock)
    lock.release()
    in_another_thread(show, "rlock: free at depth 0", is_free, lock)
    show("rlock: one release too many", lock.release)


def show_condition_needs_its_lock():
    for name, lock in [("default", None), ("plain", threading.Lock())]:
        condition = threading.Condition(lock)
        show(f"condition, {name} lock not held: wait", condition.wait)
        show(f"condition, {name} lock not held: wait_for", condition.wait_for, lambda: False)
        show(f"condition, {name} lock not held: notify", condition.notify)
        show(f"condition, {name} lock not held: notify_all", condition.notify_all)
        show(f"condition, {name} lock not held: release", condition.release)
        with condition:
            in_another_thread(show, f"condition, {name} lock: stranger notifies", condition.notify)


def show_condition_times_out():
    condition = threading.Condition()
    with condition:
        condition.notify()
        show_timed("condition: wait after an earlier notify", condition.wait)
        show("condition: zero timeout", condition.wait, 0)
        show("condition: negative timeout", condition.wait, -1)
        show_timed("condition: wait_for gives the false value", condition.wait_for, list)
        show("condition: wait_for gives the true value", condition.wait_for, lambda: "ready")
        in_another_thread(show, "condition: free after a timeout", is_free, condition)


def show_wait_for_sees_a_change():
    lock = threading.Lock()
    condition = threading.Condition(lock)
    letters = []

    def deliver():
        with lock:
            letters.append("a")
            condition.notify()

    with condition:
        sender = start(deliver)
        show("condition: wait_for", condition.wait_for, lambda: letters, LONG)
        show("condition: holds the given lock", lock.locked)
    sender.join()


def show_wait_restores_the_depth():
    condition = threading.Condition()

    def notify():
        with condition:
            condition.notify()

    condition.acquire()
    condition.acquire()
    notifier = start(notify)
    show("condition: wait at depth 2", condition.wait)
    notifier.join()
    show("condition: first release", condition.release)
    in_another_thread(show, "condition: free after one release", is_free, condition)
    show("condition: second release", condition.release)
    show("condition: third release", condition.release)


def show_notify_wakes_the_oldest():
    condition = threading.Condition()
    arrived = threading.Semaphore(0)
    awake = threading.Semaphore(0)
    woken = []

    def wait(number):
        with condition:
            arrived.release()
            condition.wait()
            woken.append(number)
        awake.release()

    waiters = []
    for number in range(4):
        waiters.append(start(wait, number))
        arrived.acquire()
    with condition:
        condition.notify(2)
    awake.acquire()
    awake.acquire()
    show("condition: notify(2) wakes a third", awake.acquire, timeout=SHORT)
    print("condition: notify(2) woke:", sorted(woken))
    with condition:
        condition.notify_all()
    join_all(waiters)
    print("condition: notify_all woke:", sorted(woken[2:]))


def show_semaphore_counts():
    semaphore = threading.Semaphore(2)
    print("semaphore: three tries:", [semaphore.acquire(False) for _ in range(3)])
    show_timed("semaphore: timed at zero", semaphore.acquire)
    in_another_thread(semaphore.release, 3)
    print("semaphore: after release(3):", [semaphore.acquire(False) for _ in range(4)])
    waiters = [start(semaphore.acquire) for _ in range(2)]
    semaphore.release(2)
    join_all(waiters)
    show("semaphore: free after two waiters", is_free, semaphore)
    show("semaphore: negative start", threading.Semaphore, -1)
    show("semaphore: release(0)", semaphore.release, 0)
    show("semaphore: non-blocking with timeout", semaphore.acquire, False, 1)


def show_bounded_semaphore_has_a_limit():
    semaphore = threading.BoundedSemaphore()
    show("bounded: release when full", semaphore.release)
    with semaphore:
        show("bounded: free in with", is_free, semaphore)
        show("bounded: release(2)", semaphore.release, 2)
    show("bounded: free after with", is_free, semaphore)
    print("bounded: is a Semaphore:", isinstance(semaphore, threading.Semaphore))


def show_event_wakes_everybody():
    event = threading.Event()
    outcomes = []
    show("event: new is set", event.is_set)
    show_timed("event: timed wait", event.wait)
    show("event: negative timeout", event.wait, -1)
    show("event: timeout as text", event.wait, "1")
    waiters = [start(lambda: outcomes.append(event.wait(LONG))) for _ in range(3)]
    event.set()
    join_all(waiters)
    print("event: waiters got:", outcomes)
    show("event: wait when set", event.wait)
    event.clear()
    show("event: wait after clear", event.wait, 0)


def show_barrier_runs_its_action_each_round():
    rounds = []
    places = []
    barrier = threading.Barrier(3, action=lambda: rounds.append(len(rounds)))

    def meet_twice():
        places.append(barrier.wait())
        places.append(barrier.wait(LONG))

    join_all([start(meet_twice) for _ in range(3)])
    print("barrier: places:", sorted(places))
    print("barrier: actions:", rounds)
    print("barrier: parties, waiting, broken:", barrier.parties, barrier.n_waiting, barrier.broken)


def show_barrier_abort_and_reset():
    barrier = threading.Barrier(2)
    for interrupt in [barrier.reset, barrier.abort]:
        waiter = start(show, f"barrier: waiter at {interrupt.__name__}", barrier.wait)
        spin_until(lambda: barrier.n_waiting == 1)
        interrupt()
        waiter.join()
        print(f"barrier: broken after {interrupt.__name__}:", barrier.broken)
    show("barrier: wait when broken", barrier.wait)
    barrier.reset()
    partner = start(barrier.wait)
    print("barrier: works after reset:", barrier.wait() in (0, 1))
    partner.join()


def show_barrier_breaks():
    barrier = threading.Barrier(2)
    show_timed("barrier: timed wait", barrier.wait)
    print("barrier: broken after a timeout:", barrier.broken)
    show("barrier: default timeout", threading.Barrier(2, timeout=SHORT).wait)
    failing = threading.Barrier(1, action=lambda: 1 / 0)
    show("barrier: action raises", failing.wait)
    print("barrier: broken by its action:", failing.broken)


def main():
    show_lock_states()
    show_lock_in_with_block()
    show_bad_arguments_of_locks()
    show_release_wakes_a_waiter()
    show_lock_excludes()
    show_rlock_counts_its_depth()
    show_condition_needs_its_lock()
    show_condition_times_out()
    show_wait_for_sees_a_change()
    show_wait_restores_the_depth()
    show_notify_wakes_the_oldest()
    show_semaphore_counts()
    show_bounded_semaphore_has_a_limit()
    show_event_wakes_everybody()
    show_barrier_runs_its_action_each_round()
    show_barrier_abort_and_reset()
    show_barrier_breaks()


if __name__ == "__main__":
    main()
