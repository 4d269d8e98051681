"""The stream for small calls that labs 5 and 6 share: batches, plain servers, idleness, bounds."""

import asyncio
import contextlib

import pytest

from lab05_chord.chord_client import batches
from tests.lab05.loop import codec, connections

grpc = connections.grpc
protobuf = codec.protobuf
services = codec.services
Code = grpc.StatusCode


class Node(services.NodeServiceServicer):
    """Answers `get` with the key; a few keys have a meaning."""

    def __init__(self):
        self.alone = []
        self.streamed = []
        self.go = asyncio.Event()

    async def get(self, request, context):
        if isinstance(context, batches._ServerStream):
            self.streamed.append(request.key)
        else:
            self.alone.append(request.key)
        if request.key == "wait":
            await self.go.wait()
        if request.key == "refuse":
            await context.abort(Code.FAILED_PRECONDITION, "not now")
        if request.key == "crash":
            raise NameError("misspelt")
        return protobuf.Result(text=request.key * (10_000 if request.key == "large" else 1))


@contextlib.asynccontextmanager
async def serving(has_stream=True):
    """Yield a Node that also has the caller's side: `stream`, and `ask(key)`."""
    node = Node()
    server = grpc.aio.server()
    services.add_NodeServiceServicer_to_server(node, server)
    if has_stream is True:
        batches.serve_batches(server, node, protobuf.DESCRIPTOR, paced=["get"])
    elif has_stream:
        services.add_BatchServiceServicer_to_server(has_stream, server)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    async with grpc.aio.insecure_channel(
        f"127.0.0.1:{port}", connections.CHANNEL_OPTIONS
    ) as channel:
        node.channel = channel
        node.server = server
        node.stream = batches.Stream(channel, protobuf.DESCRIPTOR)

        async def ask(key, timeout=20):
            request = protobuf.KeyRequest(key=key)
            get = services.NodeServiceStub(channel).get

            def alone(size):
                return get(request, timeout=timeout)

            reply = await node.stream.call("get", request, timeout, alone)
            return reply.text

        node.ask = ask
        try:
            yield node
        finally:
            await node.stream.close()
            await server.stop(None)
    await asyncio.sleep(0.02)  # gRPC reports the end of the calls to this event loop


def with_node(test, has_stream=True):
    """Run a test with a node whose stream is open."""

    async def scene():
        async with serving(has_stream) as node:
            await node.stream.open(20)
            await test(node)

    asyncio.run(scene())


async def until(fact):
    async def poll():
        while not fact():
            await asyncio.sleep(0.005)

    await asyncio.wait_for(poll(), 20)


@pytest.mark.slow
def test_a_lone_call_opens_the_stream_and_takes_it():
    async def scene():
        async with serving() as node:
            assert await node.ask("a") == "a"
            assert node.streamed == ["a"] and not node.alone

    asyncio.run(scene())


@pytest.mark.slow
def test_each_call_gets_its_own_reply_and_none_waits_for_a_slow_one():
    async def test(node):
        slow = asyncio.create_task(node.ask("wait"))
        keys = [f"key {number}" for number in range(3000)]  # more than MAX_UNSENT
        assert await asyncio.gather(*map(node.ask, keys)) == keys
        node.go.set()
        assert await slow == "wait" and not node.alone

    with_node(test)


@pytest.mark.slow
@pytest.mark.parametrize(
    "key, code, details",
    [
        ("refuse", Code.FAILED_PRECONDITION, "not now"),
        ("crash", Code.UNKNOWN, "misspelt"),
        ("wait", Code.DEADLINE_EXCEEDED, ""),
    ],
)
def test_a_call_fails_as_a_unary_one_does_and_the_stream_goes_on(key, code, details, caplog):
    async def test(node):
        with pytest.raises(grpc.aio.AioRpcError) as failure:
            await node.ask(key, timeout=0.05 if key == "wait" else 20)
        assert failure.value.code() is code and details in failure.value.details()
        assert await node.ask("next") == "next" and not node.alone

    with_node(test)
    assert ("NameError: misspelt" in caplog.text) == (key == "crash")


@pytest.mark.slow
def test_a_burst_of_paced_calls_lets_other_tasks_run_in_between():
    async def test(node):
        calls = asyncio.gather(*map(node.ask, ["key"] * 200))
        while not node.streamed:
            await asyncio.sleep(0)
        assert len(node.streamed) <= batches.SHARE
        await calls

    with_node(test)


def test_a_busy_stream_waits_one_turn_for_further_calls_and_an_idle_one_does_not():
    async def ids_of_next_message(queue, now, next_turn):
        message = asyncio.create_task(queue.take())
        for id in now:
            queue.put(id, 1, {"id": id})
        await asyncio.sleep(0)
        queue.put(next_turn, 1, {"id": next_turn})
        return [call.id for call in (await message).items]

    async def scene():
        queue = batches._Queue(protobuf.Calls)
        assert await ids_of_next_message(queue, [1], 2) == [1]
        assert await ids_of_next_message(queue, [3], 4) == [2, 3]
        assert await ids_of_next_message(queue, [], 5) == [4, 5]

    asyncio.run(scene())


def test_no_message_is_empty_if_its_calls_are_given_up_at_the_last_moment():
    async def scene():
        queue = batches._Queue(protobuf.Calls)
        queue.put(1, 1, {"id": 1})
        queue.put(2, 1, {"id": 2})
        await queue.take()
        queue.put(3, 1, {"id": 3})
        message = asyncio.create_task(queue.take())
        await asyncio.sleep(0)
        queue.discard(3)
        await asyncio.sleep(0)
        queue.put(4, 1, {"id": 4})
        assert [call.id for call in (await message).items] == [4]

    asyncio.run(scene())


@pytest.mark.slow
def test_a_large_request_and_a_large_reply_have_calls_of_their_own():
    async def test(node):
        long_key = "x" * batches.LARGE_REQUEST
        assert await node.ask(long_key) == long_key
        assert await node.ask("large") == "large" * 10_000
        assert (node.alone, node.streamed) == ([long_key, "large"], ["large"])

    with_node(test)


@pytest.mark.slow
def test_calls_in_flight_fail_when_the_server_ends():
    async def test(node):
        waiting = asyncio.create_task(node.ask("wait"))
        await until(lambda: node.streamed)
        await node.server.stop(None)
        with pytest.raises(grpc.aio.AioRpcError) as failure:
            await waiting
        assert failure.value.code() is not Code.DEADLINE_EXCEEDED

    with_node(test)


@pytest.mark.slow
def test_no_call_fails_at_a_server_without_the_stream():
    async def scene():
        async with serving(has_stream=False) as node:
            keys = [f"key {number}" for number in range(16)]
            for _ in range(3):
                assert await asyncio.gather(*map(node.ask, keys)) == keys
            await node.stream.open(20)
            assert node.stream.is_missing and len(node.alone) == 48

    asyncio.run(scene())


@pytest.mark.slow
def test_an_idle_stream_is_closed_but_not_while_a_call_waits(monkeypatch):
    monkeypatch.setattr(batches, "IDLE_TIMEOUT", 0.02)

    async def test(node):
        waiting = asyncio.create_task(node.ask("wait"))
        await asyncio.sleep(0.1)
        node.go.set()
        assert await waiting == "wait"
        await until(lambda: not node.stream._task)
        assert await node.ask("again") == "again"

    with_node(test)


@pytest.mark.slow
def test_a_stream_is_not_idle_while_a_caller_waits_for_its_greeting(monkeypatch):
    class Late(services.BatchServiceServicer):
        async def batch(self, requests, context):
            await asyncio.sleep(0.1)
            await context.write(protobuf.Replies())
            await asyncio.Event().wait()

    async def test(node):
        while node.stream._is_open:
            await asyncio.sleep(0)
        await node.stream.open(20)  # in the very moment in which the idle one ends
        assert node.stream._is_open

    monkeypatch.setattr(batches, "IDLE_TIMEOUT", 0.02)
    with_node(test, Late())


@pytest.mark.slow
def test_a_server_that_does_not_read_leaves_nothing_in_the_queue():
    class NotReading(services.BatchServiceServicer):
        async def batch(self, requests, context):
            await context.write(protobuf.Replies())
            await asyncio.Event().wait()

    async def test(node):
        calls = (node.ask("x" * 7000, timeout=0.1) for _ in range(2000))  # 14 MB
        errors = await asyncio.gather(*calls, return_exceptions=True)
        assert {error.code() for error in errors} == {Code.DEADLINE_EXCEEDED}
        assert not node.stream._queue._items and not node.stream._waiting

    with_node(test, NotReading())


def test_a_server_stops_reading_while_its_replies_are_not_taken(monkeypatch):
    class Blocked:
        peer = None

        async def write(self, replies):
            if replies.items:
                await asyncio.Event().wait()

    async def requests():
        while True:
            yield protobuf.Calls(items=[{"id": 1, "get": {"key": "k"}}] * 7)
            await asyncio.sleep(0)

    async def scene():
        node = Node()
        stream = batches._ServerStream(node, Blocked(), protobuf.Replies)
        task = asyncio.create_task(stream.run(requests(), (), asyncio.Lock()))
        await until(lambda: len(node.streamed) >= 20)
        await asyncio.sleep(0.02)
        task.cancel()
        assert len(node.streamed) == 20

    monkeypatch.setattr(batches, "MAX_UNSENT", 20)
    asyncio.run(scene())
