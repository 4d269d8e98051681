"""Prints how threads, timers and thread-local data behave."""

import re
import sys
import threading
import time

SHORT = 0.01  # s, only for waits that nothing can end
LONG = 60  # s, for waits that something does end


class Squarer(threading.Thread):
    def __init__(self, number):
        super().__init__(name="squarer")
        self.number = number
        self.square = None

    def run(self):
        print("subclass: is the current thread:", threading.current_thread() is self)
        self.square = self.number**2


class Forgetful(threading.Thread):
    def __init__(self):
        pass


class RepeatingTimer(threading.Timer):
    def run(self):
        while not self.finished.wait(self.interval):
            self.function(*self.args, **self.kwargs)


class Basket(threading.local):
    def __init__(self, first):
        self.fruits = [first]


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


def start(target, *args, **options):
    thread = threading.Thread(target=target, args=args, **options)
    thread.start()
    return thread


def do_nothing():
    pass


def living_names():
    return sorted(thread.name for thread in threading.enumerate())


def show_main_thread():
    current = threading.current_thread()
    print("main: name, daemon, alive:", current.name, current.daemon, current.is_alive())
    print("main: is main_thread:", current is threading.main_thread())
    print("main: is a Thread:", isinstance(current, threading.Thread))
    print("main: ident is get_ident:", current.ident == threading.get_ident())
    show("main: joins itself", current.join)


def show_names():
    # The numbers depend on how many threads were made before this script began.
    print("name: default:", re.sub(r"\d+", "N", threading.Thread().name))
    print("name: with target:", re.sub(r"\d+", "N", threading.Thread(target=do_nothing).name))
    print("name: defaults differ:", threading.Thread().name != threading.Thread().name)
    print("name: a number becomes:", repr(threading.Thread(name=7).name))
    thread = threading.Thread(target=lambda: print("name: inside:", living_names()), name="old")
    thread.name = "new"
    thread.start()
    thread.join()


def show_arguments():
    start(print, "arguments:", 1, 2, kwargs={"sep": " | "}).join()
    thread = threading.Thread(target=print, args=["arguments: run() without start()"])
    thread.run()
    print("arguments: started by run():", thread.ident is not None)


def show_subclass():
    squarer = Squarer(7)
    squarer.start()
    squarer.join()
    print("subclass: result:", squarer.name, squarer.square)
    show("subclass: start without __init__", Forgetful().start)


def show_life_of_a_thread():
    release = threading.Event()
    thread = threading.Thread(target=release.wait)
    print("life: new has alive, ident:", thread.is_alive(), thread.ident)
    show("life: join before start", thread.join)
    show("life: start", thread.start)
    show("life: alive when started", thread.is_alive)
    show("life: second start", thread.start)
    show("life: set daemon when started", setattr, thread, "daemon", True)
    show_timed("life: timed join", thread.join)
    show("life: join with zero timeout", thread.join, 0)
    show("life: join with negative timeout", thread.join, -1)
    show("life: alive after the timeouts", thread.is_alive)
    release.set()
    show("life: join", thread.join, LONG)
    show("life: alive after join", thread.is_alive)
    show("life: second join", thread.join)
    show("life: start after the end", thread.start)
    print("life: keeps its ident:", thread.ident is not None)
    start(show, "life: joins itself", lambda: threading.current_thread().join()).join()


def show_daemon_is_inherited():
    def report(parent):
        print(f"daemon: child of {parent}:", threading.Thread().daemon)
        print(f"daemon: timer of {parent}:", threading.Timer(LONG, do_nothing).daemon)
        print(f"daemon: non-daemon child of {parent}:", threading.Thread(daemon=False).daemon)

    report("main")
    start(report, "a daemon", daemon=True).join()


def show_exit_ends_only_its_thread():
    def leave():
        try:
            sys.exit(3)
        finally:
            print("exit: finally runs")

    thread = start(leave)
    thread.join()
    show("exit: alive", thread.is_alive)


def show_enumerate_and_idents():
    everybody = threading.Barrier(3)
    release = threading.Event()
    idents = {}

    def stay():
        idents[threading.current_thread().name] = threading.get_ident()
        everybody.wait()
        release.wait()

    threads = [start(stay, name=name) for name in "ab"]
    everybody.wait()
    print("enumerate: with two threads:", living_names(), threading.active_count())
    print("ident: distinct:", len({threading.get_ident(), *idents.values()}))
    print("ident: same inside:", [idents[thread.name] == thread.ident for thread in threads])
    release.set()
    for thread in threads:
        thread.join()
    print("enumerate: afterwards:", living_names(), threading.active_count())


def show_timer_fires():
    began = time.monotonic()
    timer = threading.Timer(SHORT, print, args=["timer: fires", 1], kwargs={"sep": " with "})
    timer.start()
    timer.join()
    # A little less than the interval, since clocks round.
    print("timer: waited:", time.monotonic() - began >= SHORT * 0.9)
    print("timer: is a Thread:", isinstance(timer, threading.Thread))
    show("timer: finished", timer.finished.is_set)
    show("timer: cancel after the end", timer.cancel)
    show("timer: second start", timer.start)


def show_timer_is_cancelled():
    timer = threading.Timer(LONG, print, args=["timer: WRONG, fired after cancel"])
    timer.start()
    show("timer: alive while waiting", timer.is_alive)
    timer.cancel()
    timer.join()
    show("timer: finished after cancel", timer.finished.is_set)
    early = threading.Timer(0, print, args=["timer: WRONG, fired after an early cancel"])
    early.cancel()
    early.start()
    early.join()
    show("timer: alive after an early cancel", early.is_alive)


def show_timer_repeats():
    ticks = []

    def tick(word):
        ticks.append(word)
        if len(ticks) == 3:
            timer.cancel()

    timer = RepeatingTimer(SHORT, tick, args=["tick"])
    began = time.monotonic()
    timer.start()
    timer.join()
    print("repeating timer:", ticks)
    print("repeating timer: waited:", time.monotonic() - began >= 3 * SHORT * 0.9)


def show_local_is_per_thread():
    local = threading.local()
    local.owner = "main"
    basket = Basket("apple")
    basket.fruits.append("pear")

    def visit(name):
        show(f"local: {name} reads", getattr, local, "owner")
        local.owner = name
        print(f"local: {name} has:", vars(local), basket.fruits)

    start(visit, "first").join()
    start(visit, "second").join()
    print("local: main has:", local.owner, basket.fruits)
    del local.owner
    show("local: after del", getattr, local, "owner")


def show_busy_loops_let_others_run():
    flag = False

    def raise_flag():
        nonlocal flag
        time.sleep(SHORT)
        flag = True

    thread = start(raise_flag)
    while not flag:
        pass
    print("busy loop: saw the flag")
    while thread.is_alive():
        pass
    print("busy loop: saw the thread end")
    event = threading.Event()
    timer = threading.Timer(SHORT, event.set)
    timer.start()
    while not event.is_set():
        pass
    timer.join()
    print("busy loop: saw the event")


def show_who_outlives_main():
    def wait_for_ever():
        try:
            threading.Event().wait()
        finally:
            print("end: WRONG, the daemon was unwound")

    def outlive():
        threading.main_thread().join()
        time.sleep(SHORT)
        print("end: a non-daemon sees main alive:", threading.main_thread().is_alive())
        print("end: and the daemon alive:", daemon.is_alive())

    daemon = start(wait_for_ever, daemon=True)
    start(outlive)
    print("end: main returns")


def main():
    show_main_thread()
    show_names()
    show_arguments()
    show_subclass()
    show_life_of_a_thread()
    show_daemon_is_inherited()
    show_exit_ends_only_its_thread()
    show_enumerate_and_idents()
    show_timer_fires()
    show_timer_is_cancelled()
    show_timer_repeats()
    show_local_is_per_thread()
    show_busy_loops_let_others_run()
    show_who_outlives_main()


if __name__ == "__main__":
    main()
