"""One simulated process: its time, its chance, its end, and what it may not do."""

import pytest

from labtools.common.parsing import MAX_PARSED
from labtools.simulation.faults.pauses import Pauses, Pausing
from labtools.simulation.world import deadlocks
from labtools.simulation.world.chance import Faults, Seed
from labtools.simulation.world.process import text_of
from tests.simulation.simulated import simulate, started

SHUFFLED = """
    import abc, random, tempfile, threading, time, uuid
    class Peer(abc.ABC):
        def __init__(self, number):
            self.number = number
    order = []
    def note(number):
        time.sleep(0.01)
        order.append(number)
    threads = {threading.Thread(target=note, args=[number]) for number in range(8)}
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print(order)
    print([peer.number for peer in {Peer(number) for number in range(50)}])
    print(random.random(), random.SystemRandom().random(), uuid.uuid4(), id(order))
    print(uuid.uuid1(), uuid.uuid6(), uuid.uuid7(), uuid.uuid8())
    print(tempfile.mktemp()[-8:])
"""


def test_the_seed_decides_threads_sets_and_random_numbers(output):
    first = output(SHUFFLED, seed=1)
    assert output(SHUFFLED, seed=1) == first
    second = output(SHUFFLED, seed=2)
    assert all(line != other_line for line, other_line in zip(first, second, strict=True))


def test_a_program_s_own_seed_has_its_real_effect(output):
    source = "import random; random.seed(0); print(random.random())"
    assert output(source, seed=1) == output(source, seed=2) == ["0.8444218515250481"]


def test_a_long_sleep_takes_only_virtual_time(output):
    source = "import time; began = time.time(); time.sleep(900); print(round(time.time() - began))"
    assert output(source) == ["900"]


def test_a_clock_never_reads_the_same_twice_and_a_print_does_not_move_it(output):
    source = """
        import time
        class Timer:
            clock = time.monotonic
        first = Timer().clock()
        {}
        print(Timer().clock() > first, time.time())
    """
    [line] = output(source.format("pass"))
    assert line.startswith("True")
    assert output(source.format("print(time.time())"))[1:] == [line]


def test_a_pool_s_thread_keeps_its_locals_and_no_thread_inherits_context_variables(output):
    source = """
        import concurrent.futures, contextvars, threading
        local = threading.local()
        variable = contextvars.ContextVar("variable", default="unset")
        pool = concurrent.futures.ThreadPoolExecutor(1)
        pool.submit(setattr, local, "connection", "kept").result()
        threading.Event().wait(1)
        print(pool.submit(getattr, local, "connection").result())
        for work in lambda: variable.set("set"), lambda: print(variable.get()):
            thread = threading.Thread(target=work)
            thread.start()
            thread.join()
    """
    assert output(source) == ["kept", "unset"]


def test_a_busy_wait_ends_about_on_time(output):
    [late] = output("""
        from datetime import datetime, timedelta
        due = datetime.now() + timedelta(seconds=0.2)
        while datetime.now() < due:
            pass
        print((datetime.now() - due).total_seconds())
    """)
    assert 0 <= float(late) < 0.01


def test_a_loop_without_end_lets_other_threads_run(output):
    source = """
        import threading
        threading.Timer(0.5, print, ["tick"]).start()
        while True:
            pass
    """
    assert output(source, seconds=1) == ["tick", "it still runs"]


@pytest.mark.parametrize(
    ("line", "action"),
    [
        ("asyncio.StreamReader()", "uses asyncio.streams.StreamReader"),
        ("asyncio.new_event_loop().add_reader(0, print)", "uses loop.add_reader"),
        ("socket.socket().sendall(b'')", "uses socket.sendall"),
        ("subprocess.run('true')", "uses subprocess.run"),
        ("multiprocessing.Process()", "uses multiprocessing.Process"),
        ("concurrent.futures.ProcessPoolExecutor()", "uses concurrent.futures.ProcessPool"),
        ("grpc.aio.insecure_channel('a:1').unary_stream('/a/b')()", "uses a streaming RPC"),
        ("grpc.insecure_channel('a:1').stream_stream('/a/b')()", "uses a streaming RPC"),
        ("signal.raise_signal(2)", "uses signal.raise_signal"),
        ("zmq.Context()", "uses zmq.Context"),
        ("zmq.Context.instance()", "uses zmq.Context.instance"),
        ("concurrent.futures.ThreadPoolExecutor()._work_queue", "uses ThreadPoolExecutor._work_q"),
        ("threading.Lock().acquire_lock()", "uses lock.acquire_lock"),
        ("threading.serialize_iterator([])", "uses threading.serialize_iterator"),
        ("asyncio.print_call_graph()", "uses asyncio.graph.print_call_graph"),
        ("concurrent.futures.InterpreterPoolExecutor()", "uses concurrent.futures.Interpreter"),
        ("concurrent.futures.process.ProcessPoolExecutor()", "uses concurrent.futures.process."),
        ("sys.set_lazy_imports('all')", "uses sys.set_lazy_imports"),
        ("sys.monitoring.use_tool_id(3, 'a')", "uses sys.monitoring.use_tool_id"),
        ("os.reload_environ()", "uses os.reload_environ"),
        ("os.system('true')", "starts another program"),
        ("socketserver.TCPServer(('127.0.0.1', 0), None)", "opens a socket"),
        ("open('../outside', 'w')", "changes "),
        ("while True: threading.Timer(9, print).start()", "starts a flood of threads"),
        (
            "(again := lambda: threading.Thread(target=again).start())()",
            "starts a flood of threads",
        ),
    ],
)
def test_what_would_escape_is_refused_with_its_place_even_if_it_is_caught(output, line, action):
    [refusal] = output(f"""
        import asyncio, concurrent.futures, grpc, multiprocessing, os, signal, socket
        import socketserver, subprocess, sys, threading, zmq
        try:
            {line}
        except BaseException:
            print("caught")
    """)
    assert refusal.startswith(f"main.py:4 {action}")
    is_one_line = "flood" not in action
    assert ("the first such line, so there may be more." in refusal) == is_one_line


def test_to_import_what_is_not_simulated_is_harmless(output):
    source = """
        import asyncio, socket
        from subprocess import *
        def connect(sock: socket.socket | None, queue: asyncio.Queue[int]): ...
        print(socket.AF_INET.name)
    """
    assert output(source) == ["AF_INET"]


IMPORTERS = """
    import threading
    def use(name):
        try:
            print(__import__(name).VALUE)
        except KeyError:
            print("failed")
    for name in {}:
        threading.Thread(target=use, args=[name]).start()
"""


@pytest.mark.parametrize(("last_line", "printed"), [("VALUE = 1", "1"), ("{}[0]", "failed")])
def test_a_second_thread_waits_for_the_end_of_an_import(script, last_line, printed):
    slow = f"import time; time.sleep(1); {last_line}"
    assert simulate(*script(IMPORTERS.format(["slow", "slow"]), slow=slow)) == [printed] * 2


def test_two_threads_with_a_circular_import_do_not_wait_for_each_other(script):
    module = "import time; time.sleep(1); import {}; VALUE = 1"
    modules = {"first": module.format("second"), "second": module.format("first")}
    assert simulate(*script(IMPORTERS.format(list(modules)), **modules)) == ["1", "1"]


def test_a_buffered_print_is_shown_at_once_and_a_read_of_stdin_waits(output):
    source = """
        import io, sys
        sys.stdout = io.TextIOWrapper(sys.stdout.detach(), "utf-8")
        print("ready")
        print(sys.stdin.buffer.readline())
    """
    assert output(source, seconds=1) == ["ready", "it still runs"]


def stuck(script, source):
    """Return the names of the threads of a deadlock."""
    with started(*script(source)) as (world, process, _):
        world.scheduler.run(20)
        chain = deadlocks.find(process.tasks, 10, lambda task: task.name == "handler")
        return [task.name for task in chain]


def test_threads_that_take_locks_in_two_orders_are_a_deadlock(script):
    source = """
        import threading, time
        first, second = threading.Lock(), threading.RLock()
        def take(one, other):
            with one:
                time.sleep(1)
                with other:
                    pass
        threading.Thread(target=take, args=[first, second], name="other").start()
        take(second, first)
    """
    assert stuck(script, source) == ["MainThread", "other", "MainThread"]


@pytest.mark.parametrize(
    ("holder", "waiter", "chain"),
    [
        ("lock.acquire()", "idler", []),  # The lock may be a signal.
        ("lock.acquire()", "handler", ["handler", "holder"]),
        ("lock.acquire(); time.sleep(99)", "handler", ["handler", "holder"]),
        ("lock.acquire(); time.sleep(5); lock.release()", "handler", []),
        ("lock.acquire(); spin()", "handler", ["handler", "holder"]),
    ],
)
def test_only_a_thread_that_must_end_proves_that_a_lock_is_held_for_good(
    script, holder, waiter, chain
):
    source = f"""
        import threading, time
        lock = threading.Lock()
        def spin():
            while True:
                pass
        def hold():
            {holder}
        threading.Thread(target=hold, name="holder").start()
        time.sleep(1)
        threading.Thread(target=lock.acquire, name="{waiter}").start()
    """
    assert stuck(script, source) == chain


def test_a_line_that_is_polled_is_paused_again_after_a_rest(script):
    main, folder = script("""
        import time
        while True:
            time.sleep(0.001)
    """)
    with started(main, folder) as (world, process, terminal):
        faults = Faults(Seed(1), world.scheduler, None)
        pauses = Pauses(world.program, faults, Pausing(share=1, probability=1, longest=0.01))
        terminal.statement = pauses.draw
        pauses.begin(process)
        world.scheduler.run(5)
    times = [fault.time for fault in faults.happened]
    assert max(times) > 4 and len(times) < 50


def test_large_and_deep_modules_run_and_an_unused_one_may_be_broken(tmp_path):
    modules = {
        "table": "X = [\n" + "1,\n" * MAX_PARSED + "]",
        "deep": "X = " + "1 + " * 1500 + "1",
        "draft": "X = " + "1 + " * 20_000 + "1",
    }
    folder = tmp_path / "program"
    folder.mkdir()
    for name, source in modules.items():
        (folder / f"{name}.py").write_text(source)
    script = tmp_path / "main.py"
    script.write_text("import deep, table\nprint(deep.X, len(table.X))")
    assert simulate(script, folder) == [f"1501 {MAX_PARSED}"]


def test_to_compile_a_program_prints_no_warning(script, recwarn):
    large = 'PATTERN = "\\d"\n' + "#" * MAX_PARSED
    main, folder = script('import large\nprint("\\d" is not 1, large.PATTERN)', large=large)
    assert simulate(main, folder) == ["True \\d"]
    assert not recwarn.list


def test_a_run_keeps_only_the_start_of_a_huge_error():
    text = text_of(ValueError("x" * 3_000_000))
    assert len(text) == 1000 and text.endswith("x...")
