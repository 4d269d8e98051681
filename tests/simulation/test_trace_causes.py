"""The causes of a step in the trace of a small script, and its races."""

import pytest

from labtools.simulation.explaining import excerpts, races
from labtools.slicing.causes import Cause, Causes, Focus
from labtools.slicing.trace import ORDER
from tests.simulation.tracing import texts_of, traced, values_of

COUNTER = """
import threading, time
count = 0
def add():
    global count
    {first}
    slow = True
    {second}
def other():
    global count
    time.sleep(0.05)
    count = count + 10
threading.Thread(target=other).start()
thread = threading.Thread(target=add)
thread.start()
thread.join()
result = count
"""


def races_in(trace):
    return races.find(trace, Causes(trace, [Cause(step, 1) for step in trace.steps], Focus()))


def causes_of_last(trace):
    """Return the steps that explain the last one of the function `answer`, the best first."""
    *_, last = (step for step in trace.steps if step.statement.function.name == "answer")
    return Causes(trace, [Cause(last, 0)], Focus()).ranked()


def test_a_step_leads_back_to_the_last_change_of_what_it_reads(tmp_path):
    source = """
def observe(new):
    global term
    if new > 3: term = new
def other():
    global name
    name = "other"
def answer():
    if term < 0:
        return None
    return term + 1
observe(4)
observe(5)
other()
answer()
"""
    trace = traced(source, tmp_path)
    steps = sorted(causes_of_last(trace), key=ORDER)
    assert [row.strip() for row in excerpts.listing(steps, trace, 100)] == [
        "0.000 s, the main thread:",
        "13  observe(5)  (in the module)",
        "4  if new > 3: term = new  (in observe)  # yes",
        "4  if new > 3: term = new  # now 5",
        "9  if term < 0:  (in answer)  # no",
        "11  return term + 1",
    ]


@pytest.mark.parametrize("place", ["self.sessions[address]['next']", "self.__next"])
def test_a_write_is_found_under_an_address_or_a_private_name(tmp_path, place):
    source = f"""
class Server:
    def __init__(self, address):
        self.sessions = {{address: {{"next": 0}}}}
        self.__next = 0
    def store(self, address):
        {place} += 1
    def answer(self, address):
        return {place}
address = "127.0.0.1", 5555
server = Server(address)
server.store(address)
server.answer(address)
"""
    _, writer, *_ = causes_of_last(traced(source, tmp_path))
    assert (writer.statement.text, values_of(writer)) == (f"{place} += 1", ["1"])


def test_a_change_between_a_read_and_a_write_is_a_race(tmp_path):
    source = COUNTER.format(first="old = count", second="count = old + 1")
    (race,) = races_in(traced(source, tmp_path))
    texts = [[step.statement.text for step in part][-1] for part in race.parts]
    assert texts == ["old = count", "count = count + 10", "count = old + 1"]


def test_a_thread_that_is_only_late_is_in_no_race(tmp_path):
    source = COUNTER.format(first="step = 1", second="count = count + step")
    assert not races_in(traced(source, tmp_path))


def test_a_thread_that_polls_is_in_no_race_with_the_one_that_it_waits_for(tmp_path):
    polling = "for _ in range(20):\n        if count: break\n        time.sleep(0.01)"
    source = COUNTER.format(first=polling, second="seen = count").replace("slow = True", "pass")
    assert not races_in(traced(source, tmp_path))


def test_threads_that_use_different_items_are_in_no_race(tmp_path):
    source = COUNTER.format(first="old = counts[1]", second="counts[1] = old + 1")
    source = source.replace("count = 0", "counts = {1: 0, 2: 0}; count = 0")
    assert not races_in(traced(source.replace("count = count + 10", "counts[2] += 10"), tmp_path))
    assert races_in(traced(source.replace("count = count + 10", "counts[1] += 10"), tmp_path))


WORK = """
import asyncio, queue, threading, time
from concurrent.futures import Future, ThreadPoolExecutor
class Box:
    pass
def wrong(box):
    box.value = 6 * 7
    return box
def right(box):
    box.value = 6 + 7
    return box
"""


HAND_OVERS = {
    "a queue with a backlog": """
inbox = queue.Queue()
def fill():
    inbox.put(wrong(Box()))
    second = right(Box())
    inbox.put(second)
def answer():
    box = inbox.get(timeout=1 + 1)
    return box.value + 1
fill()
answer()
""",
    "an actor": """
inbox = queue.Queue()
def act():
    for work, box, future in iter(inbox.get, None):
        future.set_result(work(box).value)
def ask(work):
    future = Future()
    inbox.put((work, Box(), future))
    return future
def answer():
    first = ask(wrong)
    ask(right)
    value = first.result()
    return value + 1
threading.Thread(target=act, daemon=True).start()
answer()
""",
    "a pool": """
def value_of(work):
    box = work(Box())
    return box.value
def answer():
    pool = ThreadPoolExecutor(2)
    future = pool.submit(value_of, wrong)
    pool.submit(value_of, right)
    value = future.result()
    return value + 1
answer()
""",
    "a callback": """
def register(future, work):
    box = work(Box())
    value = box.value
    def answer(done):
        return value + 1
    future.add_done_callback(answer)
def run():
    first, second = Future(), Future()
    register(first, wrong)
    register(second, right)
    threading.Timer(0.1, first.set_result, [None]).start()
run()
""",
    "a task": """
async def value_of(work):
    box = work(Box())
    await asyncio.sleep(0.1)
    return box.value
async def answer():
    task = asyncio.create_task(value_of(wrong))
    asyncio.create_task(value_of(right))
    value = await task
    return value + 1
asyncio.run(answer())
""",
    "an alias": """
boxes = [Box(), Box()]
def answer():
    wrong(boxes[0])
    right(boxes[1])
    return boxes[0].value + 1
answer()
""",
}


@pytest.mark.parametrize("way", HAND_OVERS)
def test_a_value_is_followed_to_where_it_was_made(tmp_path, way):
    best = texts_of(causes_of_last(traced(WORK + HAND_OVERS[way], tmp_path)))
    assert next(text for text in best if text.startswith("box.value =")) == "box.value = 6 * 7"
    assert not any(
        word in text for text in best for word in ("inbox.put", ".result(", "asyncio.run")
    )


def test_every_line_that_has_built_a_message_is_a_cause(tmp_path):
    lines = [
        'message.name = "first"',
        "message.options.deprecated = True",
        'message.dependency.append("second")',
        'message.message_type.add(name="third")',
        'message.package = "last"',
    ]
    body = "\n    ".join(lines)
    source = f"""
import threading
from google.protobuf.descriptor_pb2 import FileDescriptorProto
def answer():
    message = FileDescriptorProto()
    {body}
    return message
threading.Thread(target=answer).start()
"""
    steps = causes_of_last(traced(source, tmp_path))
    assert set(lines) <= set(texts_of(steps[: len(lines) + 1]))


def test_a_condition_is_shown_from_the_call_in_which_it_mattered(tmp_path):
    source = """
def observe(new):
    global term
    if new > 3:
        term = 1
def answer():
    return term + 1
observe(4)
observe(2)
answer()
"""
    conditions = [
        step for step in causes_of_last(traced(source, tmp_path)) if step.statement.is_condition
    ]
    assert [step.is_taken for step in conditions] == [True]


def test_a_value_that_has_gone_round_a_long_loop_is_still_explained(tmp_path):
    source = """
def answer():
    total = 0
    for _ in range(2000):
        previous = total
        total = previous + 1
    if total > 5:
        return total + 1
answer()
"""
    assert "total = previous + 1" in texts_of(causes_of_last(traced(source, tmp_path)))
