"""Prints how the unary calls and the channels of grpc.aio behave for a client."""

import asyncio
import contextlib
import inspect

import grpc

MESSAGE_LIMIT = 4 * 1024 * 1024  # bytes
# A shared connection may still be backing off from an earlier server on the same port.
OWN_CONNECTION = [("grpc.use_local_subchannel_pool", 1)]
SHORT = 0.01  # s, only for waits that nothing can end
LONG = 60  # s, for waits that something does end


class Gate:
    """A handler that runs until the gate is opened, except for the request "pass"."""

    def __init__(self):
        self.arrived = asyncio.Event()
        self.opened = asyncio.Event()

    async def hold(self, request, context):
        if request != "pass":
            self.arrived.set()
            await self.opened.wait()
        return request


def encode(text):
    # An aio server turns a str reply into bytes before it calls the serializer.
    return text if isinstance(text, bytes) else text.encode()


def decode(payload):
    return payload.decode()


async def echo(request, context):
    return request


def make_stub(channel, path="/test.Service/Call", serializer=encode, deserializer=decode):
    return channel.unary_unary(path, serializer, deserializer)


def connect(address):
    return grpc.aio.insecure_channel(address, OWN_CONNECTION)


def listen(server, behaviour):
    method = grpc.unary_unary_rpc_method_handler(behaviour, decode, encode)
    service = grpc.method_handlers_generic_handler("test.Service", {"Call": method})
    server.add_generic_rpc_handlers([service])
    port = server.add_insecure_port("127.0.0.1:0")
    return f"127.0.0.1:{port}"


@contextlib.asynccontextmanager
async def serving(behaviour, **options):
    server = grpc.aio.server(**options)
    address = listen(server, behaviour)
    await server.start()
    try:
        async with connect(address) as channel:
            yield server, channel
    finally:
        await server.stop(None)


@contextlib.asynccontextmanager
async def stub_for(behaviour, **options):
    async with serving(behaviour, **options) as (_, channel):
        yield make_stub(channel)


def describe(error):
    if isinstance(error, grpc.RpcError):
        return f"RpcError {error.code().name}"
    return type(error).__name__


async def show(label, action, *args, **kwargs):
    try:
        outcome = action(*args, **kwargs)
        if inspect.isawaitable(outcome):
            outcome = await outcome
    except (Exception, asyncio.CancelledError) as error:
        outcome = describe(error)
    print(f"{label}: {outcome}")


async def show_wait(label, awaitable):
    await show(label, lambda: awaitable)


def own_pairs(metadata):
    # gRPC adds pairs of its own, such as its version.
    return [(key, value) for key, value in metadata if key.startswith("x-")]


async def show_successful_calls():
    async with stub_for(echo) as stub:
        call = stub("hello", timeout=LONG)
        print("call: done at once:", call.done())
        print("call: is a coroutine, a future:", asyncio.iscoroutine(call), asyncio.isfuture(call))
        await show("call: time_remaining", lambda: 0 < call.time_remaining() < 2 * LONG)
        await show_wait("call", call)
        await show_wait("call: second await", call)
        print("call: status:", await call.code(), repr(await call.details()))
        print("call: done, cancelled, cancel:", call.done(), call.cancelled(), call.cancel())
        unawaited = stub("hello")
        await show("call: time_remaining without a timeout", unawaited.time_remaining)
        await show("call: runs without an await", unawaited.code)
        print("call: empty message:", repr(await stub("")))


async def show_errors():
    async def abort(request, context):
        await context.abort(grpc.StatusCode[request], "refused", (("x-leader", "2"),))

    async with stub_for(abort) as stub:
        await show("error: other code", stub, "UNAVAILABLE")
        call = stub("NOT_FOUND")
        print("error: status of the call:", await call.code(), await call.details())
        try:
            await call
        except grpc.RpcError as error:
            print("error:", type(error).__name__, error.code(), error.details())
            print("error: trailing metadata:", own_pairs(error.trailing_metadata()))
            print("error: is a grpc.Call:", isinstance(error, grpc.Call))
            await show("mistake: error.message", getattr, error, "message")
        await show_wait("error: second await", call)


async def show_deadlines():
    gate = Gate()
    async with stub_for(gate.hold) as stub:
        for timeout in [SHORT, 0, -1]:
            await show(f"deadline: {timeout}", stub, "hello", timeout=timeout)
        await show("deadline: next call", stub, "pass")


async def show_no_listener():
    server = grpc.aio.server()
    address = listen(server, echo)
    await server.start()
    await server.stop(None)
    async with connect(address) as channel:
        stub = make_stub(channel)
        await show("no listener", stub, "hello")
        await show("no listener: with a timeout", stub, "hello", timeout=LONG)
        await show("no listener: get_state", channel.get_state)
        await show("no listener: wait_for_ready", stub, "a", timeout=SHORT, wait_for_ready=True)
        await show("no listener: channel_ready", asyncio.wait_for, channel.channel_ready(), SHORT)


async def show_late_start():
    server = grpc.aio.server()
    async with connect(listen(server, echo)) as channel:
        call = make_stub(channel)("hello", wait_for_ready=True)
        await asyncio.sleep(SHORT)
        await show("wait_for_ready: done before the start", call.done)
        await server.start()
        await show_wait("wait_for_ready: after the start", call)
    await server.stop(None)


async def show_cancellation():
    gate = Gate()
    async with stub_for(gate.hold) as stub:
        call = stub("hello")
        await gate.arrived.wait()
        print("cancel: accepted, cancelled, done:", call.cancel(), call.cancelled(), call.done())
        await show("cancel: again", call.cancel)
        await show_wait("cancel: await", call)
        await show("cancel: code", call.code)
        unsent = stub("hello")
        await show("cancel: before the first await", unsent.cancel)
        await show_wait("cancel: await of that call", unsent)
        call = stub("hello")
        await show("wait_for: timeout", asyncio.wait_for, call, SHORT)
        await show("wait_for: code of the call", call.code)
        await show("wait_for: in time", asyncio.wait_for, stub("pass"), LONG)
        call = stub("hello")
        await show("shield: timeout", asyncio.wait_for, asyncio.shield(call), SHORT)
        gate.opened.set()
        await show_wait("shield: the call goes on", call)


async def show_several_calls():
    gate = Gate()
    async with serving(gate.hold) as (_, channel):
        stub = make_stub(channel)
        unknown = make_stub(channel, "/test.Service/Other")
        held = stub("held")
        await show("gather: one fails", asyncio.gather, held, unknown("a"))
        await show("gather: the other is done", held.done)
        for arrival in asyncio.as_completed([held, stub("pass")]):
            await show_wait("as_completed", arrival)
            gate.opened.set()
        await show("gather", asyncio.gather, *[stub(letter) for letter in "abc"])
        reply, error = await asyncio.gather(stub("a"), unknown("b"), return_exceptions=True)
        print("gather: return_exceptions:", reply, describe(error))


async def show_done_callbacks():
    gate = Gate()
    ended_calls = asyncio.Queue()
    async with stub_for(gate.hold) as stub:
        for request, timeout in [("pass", None), ("held", SHORT)]:
            call = stub(request, timeout=timeout)
            call.add_done_callback(ended_calls.put_nowait)
            ended_call = await ended_calls.get()
            print("callback: gets the call:", ended_call is call, await ended_call.code())
        call.add_done_callback(ended_calls.put_nowait)
        await show("callback: added late, runs at once", ended_calls.qsize)


async def show_metadata():
    async def answer(request, context):
        print("metadata: server got:", own_pairs(context.invocation_metadata()))
        await context.send_initial_metadata((("x-first", "1"),))
        context.set_trailing_metadata((("x-last", "2"),))
        return request

    async with stub_for(answer) as stub:
        await stub("hello", metadata=[("x-node", "a"), ("x-node", "b"), ("x-raw-bin", b"\xff")])
        call = stub("hello", metadata=grpc.aio.Metadata(("x-node", "c")))
        await call
        initial = await call.initial_metadata()
        print("metadata: initial:", type(initial).__name__, initial["x-first"])
        print("metadata: trailing:", own_pairs(await call.trailing_metadata()))


async def show_message_limit():
    too_long = "x" * (MESSAGE_LIMIT + 1)

    async def measure(request, context):
        return too_long if request == "long reply" else str(len(request))

    async with stub_for(measure) as stub:
        await show("size: request at the limit", stub, "x" * MESSAGE_LIMIT)
        await show("size: request above the limit", stub, too_long)
        await show("size: response above the limit", stub("long reply").code)
    async with stub_for(measure, options=[("grpc.max_receive_message_length", -1)]) as stub:
        await show("size: request without a limit", stub, too_long)


async def show_channel_states():
    async with serving(echo) as (_, channel):
        await show("state: new", channel.get_state)
        await show("state: channel_ready", channel.channel_ready)
        await show("state: connected", channel.get_state)
        await channel.close()
        await show("closed channel: get_state", channel.get_state)
        await show("closed channel: channel_ready", channel.channel_ready)


async def show_close_cuts_calls_off():
    for label, grace in [("close without grace", None), ("close, grace runs out", SHORT)]:
        gate = Gate()
        async with serving(gate.hold) as (_, channel):
            call = make_stub(channel)("hello")
            await gate.arrived.wait()
            await show(label, channel.close, grace)
            await show_wait(f"{label}: call in flight", call)
            await show(f"{label}: code", call.code)


async def show_close_with_grace():
    gate = Gate()
    async with serving(gate.hold) as (_, channel):
        stub = make_stub(channel)
        call = stub("hello")
        await gate.arrived.wait()
        closing = asyncio.create_task(channel.close(LONG))
        await asyncio.sleep(SHORT)
        await show("close with grace: done during the call", closing.done)
        gate.opened.set()
        await show_wait("close with grace: call in flight", call)
        await closing
        await show("closed channel: new call", stub, "hello")
        await show("closed channel: second close", channel.close)


async def show_serializers():
    async with serving(echo) as (_, channel):
        request = ["as made"]
        call = make_stub(channel, serializer=lambda words: encode(words[0]))(request)
        request[0] = "as changed"
        await show_wait("request changed before the first await", call)
        await show("no serializers", channel.unary_unary("/test.Service/Call"), b"hello")
        await show("response fails to deserialize", make_stub(channel, deserializer=int), "a")


async def show_mistakes():
    async with serving(echo) as (_, channel):
        stub = make_stub(channel)
        await show("mistake: positional timeout", stub, "hello", LONG)
        await show("mistake: future", getattr, stub, "future")
        await show("mistake: with_call", getattr, stub, "with_call")
        await show("mistake: plain with", contextlib.ExitStack().enter_context, channel)
        call = stub("hello")
        await show("mistake: result", getattr, call, "result")
        await show("mistake: create_task of a call", asyncio.create_task, call)
        await show("ensure_future of a call", asyncio.ensure_future, call)


def show_channel_made_before_run():
    async def call_on_new_loop():
        call = stub("hello")
        await show_wait("early channel: in asyncio.run", call)
        return call

    # The channel keeps the current loop, but asyncio.run makes a new one.
    first_loop = asyncio.new_event_loop()
    asyncio.set_event_loop(first_loop)
    server = grpc.aio.server()
    channel = connect(listen(server, echo))
    first_loop.run_until_complete(server.start())
    stub = make_stub(channel)
    first_loop.run_until_complete(show("early channel: on its own loop", stub, "hello"))
    stranded = asyncio.run(call_on_new_loop())
    first_loop.run_until_complete(show("early channel: that call on its own loop", stranded.code))
    first_loop.run_until_complete(channel.close())
    first_loop.run_until_complete(server.stop(None))
    first_loop.close()


async def show_all_in_one_loop():
    await show_successful_calls()
    await show_errors()
    await show_deadlines()
    await show_no_listener()
    await show_late_start()
    await show_cancellation()
    await show_several_calls()
    await show_done_callbacks()
    await show_metadata()
    await show_message_limit()
    await show_channel_states()
    await show_close_cuts_calls_off()
    await show_close_with_grace()
    await show_serializers()
    await show_mistakes()


if __name__ == "__main__":
    asyncio.run(show_all_in_one_loop())
    show_channel_made_before_run()
