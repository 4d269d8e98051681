"""Lab 5 on asyncio: callers that give up, channels that close, and errors in a student's edit."""

import asyncio
import random
import socket
import time
from types import SimpleNamespace
from unittest import mock

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab05.loop import codec, runtime
from tests.lab05.parts import chord, messages, node_in, view_of
from tests.lab05.ring import Ring
from tests.support.edits import copy_to_edit
from tests.support.harness import load

script = load(ROOT / "lab05_chord/Node.py")


@pytest.mark.parametrize("name", sorted(codec.layouts.keys() - {"Node", "View", "Records"}))
def test_a_class_has_the_fields_of_its_message_in_their_order(name):
    fields = getattr(codec.protobuf, name).DESCRIPTOR.fields
    assert getattr(messages, name)._fields == tuple(field.name for field in fields)


def test_two_processes_draw_different_identities_from_one_seed():
    """Each registry has the same one."""
    seed = random.getstate()
    drawn = set()
    for _ in range(2):
        random.setstate(seed)
        drawn.add(runtime.AsyncioHost().draw_identity())
    assert len(drawn) == 2


def test_the_clock_goes_on_while_the_machine_sleeps(monkeypatch):
    clocks = {getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC): 7.0}
    monkeypatch.setattr(time, "clock_gettime", clocks.__getitem__)
    assert runtime.AsyncioHost().now() == 7.0


@pytest.mark.slow
def test_where_refusals_come_late_a_closed_port_is_told_from_a_process_that_hangs(monkeypatch):
    def is_closed():
        return asyncio.run(runtime.will_be_refused(address))

    monkeypatch.setattr(runtime, "REFUSES_LATE", True)
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        address = f"127.0.0.1:{hanging.getsockname()[1]}"
        assert not is_closed()
    assert is_closed()
    monkeypatch.setattr(socket, "create_connection", mock.Mock(side_effect=TimeoutError))
    assert is_closed()
    address = "192.0.2.1:5000"  # on another machine, silence proves nothing
    assert not is_closed()


class SlowMember:
    """Each of its rules waits for `go`, and then has a programming error."""

    def __init__(self):
        self.begun = 0
        self.go = asyncio.Event()
        self.place = node_in(view_of([16]), 16).place

    async def operate(self, *arguments):
        self.begun += 1
        await self.go.wait()
        raise NameError("at the end of the rule")

    route = operate


@pytest.mark.slow
@pytest.mark.parametrize("method", ["save", "remove", "route"])
def test_a_write_runs_to_its_end_when_its_caller_gives_up(loop, rpc, caplog, method):
    member = SlowMember()
    servicer = script.Servicer(loop.host, member)
    stub = rpc.node(SimpleNamespace(port=loop.serve(servicer)))
    request = {
        "save": rpc.SaveRequest(key="k"),
        "remove": rpc.KeyRequest(key="k"),
        "route": rpc.Operation(kind=messages.Kind.SAVE, request_id={"counter": 1}, ticket=0),
    }
    call = getattr(stub, method).future(request[method], timeout=20)
    wait_until(lambda: member.begun, "the rule to begin")
    call.cancel()
    wait_until(lambda: loop.host.tasks, "the rule to outlive its handler", 5)
    loop.loop.call_soon_threadsafe(member.go.set)
    wait_until(lambda: "NameError: at the end of the rule" in caplog.text, "its traceback", 5)


@pytest.mark.slow
def test_an_operation_beyond_the_limit_is_refused_at_once(loop, rpc, monkeypatch):
    monkeypatch.setattr(script, "MAX_OPERATIONS", 1)
    servicer = script.Servicer(loop.host, SlowMember())
    stub = rpc.node(SimpleNamespace(port=loop.serve(servicer)))
    first = stub.find.future(rpc.KeyRequest(key="k"), timeout=20)
    wait_until(lambda: servicer.member.begun, "the first to begin")
    with pytest.raises(rpc.error, match="too many operations"):
        stub.find(rpc.KeyRequest(key="k"), timeout=5)
    first.cancel()
    wait_until(lambda: servicer.operations == 0, "room for the next")


@pytest.mark.slow
def test_a_call_outlives_the_replacement_of_its_channel(loop):
    class Node(codec.services.NodeServiceServicer):
        @runtime.handler
        async def install(self, view):
            loop.host.reconnect(f"127.0.0.1:{port}")
            await asyncio.sleep(0.05)
            return messages.Ack(True)

    port = loop.serve(Node())
    assert loop.call(port, "install", chord.View()).accepted


@pytest.mark.slow
def test_a_copy_has_its_whole_timeout_after_the_greeting_of_a_new_stream(loop):
    """On a link with a long delay, the greeting alone takes most of it."""

    class Far(codec.services.BatchServiceServicer):
        async def batch(self, requests, context):
            await asyncio.sleep(1.6)
            await context.write(codec.protobuf.Replies())
            (call,) = (await context.read()).items
            await asyncio.sleep(1.6)
            reply = {"id": call.id, "replicate": {"accepted": True}}
            await context.write(codec.protobuf.Replies(items=[reply]))

    copies = messages.Copies(1, 1, (messages.Record("key", 1, "text"),))
    assert loop.call(loop.serve(Far(), "Batch"), "replicate", copies, timeout=3).accepted


async def fail(error, after=0.0):
    await asyncio.sleep(after)
    raise error


def test_an_unreachable_peer_hides_no_programming_error(loop):
    with pytest.raises(NameError):
        loop.run(loop.host.gather(fail(messages.Unreachable()), fail(NameError(), 0.01)))


@pytest.mark.parametrize("first_takes", [0, 60])
def test_a_gather_that_is_cancelled_leaves_nothing_running(first_takes):
    async def scene():
        both = runtime.AsyncioHost().gather(asyncio.sleep(first_takes), asyncio.sleep(60))
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(both, 0.01)
        assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(scene())


@pytest.mark.parametrize("error, is_shown", [(NameError, True), (messages.Unreachable, False)])
def test_background_work_reports_all_but_an_unreachable_peer(loop, caplog, error, is_shown):
    async def spawn():
        loop.host.spawn(fail(error))
        await asyncio.wait(loop.host.tasks)

    loop.run(spawn())
    assert ("Traceback" in caplog.text) == is_shown


@pytest.mark.parametrize(
    "file, line, ends",
    [
        ("core/sync.py", "self.running = True", False),  # a task
        ("core/member.py", "messages.Ack(True, process=self.process)", False),  # a handler
        ("core/member.py", "place.start_joining()", True),
    ],
)
def test_a_node_prints_the_traceback_of_a_programming_error(spawn, tmp_path, file, line, ends):
    lab = copy_to_edit(ROOT / "lab05_chord", tmp_path / "lab")
    (lab / file).write_text((lab / file).read_text().replace(line, "misspelt()"))
    node = spawn(lab / "Node.py", Ring(spawn, 0).address, "127.0.0.1:0")
    node.expect_err("NameError: name 'misspelt' is not defined")
    assert f'{file}", line' in node.err
    if ends:
        assert node.wait() == 1
    else:
        assert node.running
