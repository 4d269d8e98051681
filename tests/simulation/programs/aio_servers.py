"""Prints how the servers of grpc.aio and their unary handlers behave."""

import asyncio
import contextlib
import inspect
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc

# A shared connection may still be backing off from an earlier server on the same port.
OWN_CONNECTION = [("grpc.use_local_subchannel_pool", 1)]
SHORT = 0.01  # s, only for waits that nothing can end
LONG = 60  # s, for waits that something does end


class Gate:
    """A handler that runs until the gate is opened or the handler is cancelled."""

    def __init__(self):
        self.arrivals = asyncio.Queue()
        self.endings = asyncio.Queue()
        self.opened = asyncio.Event()

    async def hold(self, request, context):
        self.arrivals.put_nowait(request)
        try:
            await self.opened.wait()
        except asyncio.CancelledError:
            self.endings.put_nowait("cancelled")
            raise
        self.endings.put_nowait("returned")
        return request


class Doorman(grpc.aio.ServerInterceptor):
    def __init__(self, key):
        self.key = key

    async def intercept_service(self, continuation, handler_call_details):
        pairs = own_pairs(handler_call_details.invocation_metadata)
        print(f"interceptor {self.key}: sees:", handler_call_details.method, pairs)
        if self.key in dict(pairs):
            return await continuation(handler_call_details)
        return grpc.unary_unary_rpc_method_handler(self.refuse)

    async def refuse(self, request, context):
        await context.abort(grpc.StatusCode.UNAUTHENTICATED, f"no {self.key}")


def encode(text):
    # An aio server turns a str reply into bytes before it calls the serializer.
    return text if isinstance(text, bytes) else text.encode()


def decode(payload):
    return payload.decode()


async def echo(request, context):
    return request


def make_stub(channel, path="/test.Service/Call"):
    return channel.unary_unary(path, encode, decode)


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


async def show_status(label, call):
    print(f"{label}:", await call.code(), repr(await call.details()))


async def show_kinds_of_handler():
    def locate(request, context):
        return str(threading.current_thread() is threading.main_thread())

    async def locate_async(request, context):
        return locate(request, context)

    def abort(request, context):
        context.abort(grpc.StatusCode.NOT_FOUND, "no such key")

    async with stub_for(locate_async) as stub:
        await show("async handler: in the main thread", stub, "hello")
    async with stub_for(locate) as stub:
        await show("plain handler: in the main thread", stub, "hello")
    with ThreadPoolExecutor(1, "own") as pool:
        async with stub_for(name_own_pool, migration_thread_pool=pool) as stub:
            await show("plain handler: in the given pool", stub, "own")
    async with stub_for(abort) as stub:
        await show_status("plain handler: abort", stub("hello"))
    async with stub_for(lambda request, context: {}[request]) as stub:
        await show("plain handler: raises", stub, "hello")


def name_own_pool(request, context):
    return str(threading.current_thread().name.startswith(request))


async def show_abort():
    raised = asyncio.Queue()

    async def abort(request, context):
        try:
            await context.abort(grpc.StatusCode.NOT_FOUND, "no such key")
        except Exception as error:
            raised.put_nowait(type(error).__name__)
            if request == "passed on":
                raise
        return request

    async def forget_await(request, context):
        context.abort(grpc.StatusCode.NOT_FOUND, "no such key")
        return "the handler went on"

    async with stub_for(abort) as stub:
        for request in ["passed on", "swallowed"]:
            await show_status(f"abort, {request}", stub(request))
            await show(f"abort, {request}: raises in the handler", raised.get)
    async with stub_for(forget_await) as stub:
        await show("abort, not awaited", stub, "hello")


async def show_endings():
    async def end(request, context):
        if request == "raises":
            raise KeyError(request)
        return {"answers": request, "returns None": None, "returns a wrong type": 5}[request]

    async def refuse(request, context):
        context.set_code(grpc.StatusCode.FAILED_PRECONDITION)
        context.set_details("not the leader")
        return await end(request, context)

    async def remark(request, context):
        context.set_details("only a remark")
        return request

    async with stub_for(end) as stub:
        for request in ["raises", "returns None", "returns a wrong type", "answers"]:
            await show(f"handler {request}", stub, request)
    async with stub_for(refuse) as stub:
        for request in ["answers", "returns None"]:
            await show_status(f"set_code, then {request}", stub(request))
        # The details are gRPC's own in this case.
        await show("set_code, then raises", stub, "raises")
    async with stub_for(remark) as stub:
        await show_status("set_details alone", stub("hello"))


async def show_caller_cancels():
    gate = Gate()
    async with stub_for(gate.hold) as stub:
        call = stub("hello")
        await gate.arrivals.get()
        call.cancel()
        await show("caller cancels: handler", gate.endings.get)
        call = stub("hello")
        await gate.arrivals.get()
        await show("caller's wait_for ends", asyncio.wait_for, call, SHORT)
        await show("caller's wait_for ends: handler", gate.endings.get)


async def show_handler_cancels_itself():
    async def give_up(request, context):
        raise asyncio.CancelledError

    async with stub_for(give_up) as stub:
        await show("handler cancels itself", stub, "hello", timeout=10 * SHORT)


async def show_deadline_passes():
    gate = Gate()
    async with stub_for(gate.hold) as stub:
        timeout = SHORT
        # On a busy machine, the deadline can pass before the handler starts.
        while gate.arrivals.empty():
            code = await stub("hello", timeout=timeout).code()
            timeout *= 2
        print("deadline:", code)
        await show("deadline: handler", gate.endings.get)


async def show_context():
    ended_contexts = asyncio.Queue()

    async def examine(request, context):
        context.add_done_callback(ended_contexts.put_nowait)
        print("context: done, cancelled:", context.done(), context.cancelled())
        print("context: peer:", context.peer().rpartition(":")[0])
        print("context: metadata:", own_pairs(context.invocation_metadata()))
        print("context: has is_active:", hasattr(context, "is_active"))
        remaining = context.time_remaining()
        # gRPC rounds a timeout up when it sends one.
        return "None" if remaining is None else str(0 < remaining < 2 * LONG)

    async with stub_for(examine) as stub:
        for timeout in [LONG, None]:
            call = stub("hello", timeout=timeout, metadata=[("x-node", "a")])
            await show_wait(f"context: time_remaining, timeout {timeout}", call)
            context = await ended_contexts.get()
            print("context: after the callback:", context.done(), context.cancelled())


async def show_unknown_method():
    async with serving(echo) as (_, channel):
        await show("unknown method", make_stub(channel, "/test.Service/Other"), "hello")
        await show("unknown service", make_stub(channel, "/test.Other/Call"), "hello")


async def show_interceptors():
    pairs = [("x-node", "a"), ("x-term", "1")]
    async with stub_for(echo, interceptors=[Doorman("x-node"), Doorman("x-term")]) as stub:
        await show("interceptors: let through", stub, "hello", metadata=pairs)
        await show_status("interceptors: the second refuses", stub("hello", metadata=pairs[:1]))
        await show_status("interceptors: the first refuses", stub("hello"))


async def show_maximum_concurrent_rpcs():
    gate = Gate()
    async with stub_for(gate.hold, maximum_concurrent_rpcs=2) as stub:
        calls = [stub("a"), stub("b")]
        print("concurrent: handlers:", sorted([await gate.arrivals.get() for _ in calls]))
        await show("concurrent: call above the maximum", stub, "c")
        gate.opened.set()
        await show("concurrent: calls within the maximum", asyncio.gather, *calls)


async def show_stop_cuts_calls_off():
    for label, grace in [("stop without grace", None), ("stop, grace runs out", SHORT)]:
        gate = Gate()
        async with serving(gate.hold) as (server, channel):
            call = make_stub(channel)("hello")
            await gate.arrivals.get()
            await show(label, server.stop, grace)
            await show_wait(f"{label}: call in flight", call)
            await show(f"{label}: handler", gate.endings.get)


async def show_grace_lets_calls_finish():
    gate = Gate()
    async with serving(gate.hold) as (server, channel):
        stub = make_stub(channel)
        call = stub("hello")
        await gate.arrivals.get()
        stopping = asyncio.create_task(server.stop(LONG))
        await asyncio.sleep(SHORT)
        await show("stop with grace: stopped during the call", stopping.done)
        gate.opened.set()
        await show_wait("stop with grace: call in flight", call)
        await show_wait("stop with grace: stopped", stopping)
        await show("stop with grace: later call", stub, "hello")


async def show_wait_for_termination():
    async with serving(echo) as (server, _):
        await show("server: second start", server.start)
        await show("wait_for_termination: running", server.wait_for_termination, SHORT)
        waiter = asyncio.create_task(server.wait_for_termination())
        await server.stop(None)
        await show_wait("wait_for_termination: ended by stop", waiter)
        await show("wait_for_termination: stopped", server.wait_for_termination, LONG)
        await show("server: second stop", server.stop, 0)
        await show("server: start after stop", server.start)
        await show("mistake: stop without an argument", server.stop)


async def show_blocking_client():
    server = grpc.aio.server()
    address = listen(server, echo)
    await server.start()
    with grpc.insecure_channel(address, OWN_CONNECTION) as channel:
        stub = make_stub(channel)
        await show("blocking client: in a thread", asyncio.to_thread, stub, "hello")
        # The handler needs the loop that this call blocks.
        await show("blocking client: on the server's loop", stub, "hello", timeout=SHORT)
    await server.stop(None)


async def show_threaded_server():
    server = grpc.server(ThreadPoolExecutor(2))
    address = listen(server, lambda request, context: {"a": "1"}[request])
    server.start()
    async with connect(address) as channel:
        await show("threaded server", make_stub(channel), "a")
        await show("threaded server: handler raises", make_stub(channel), "b")
    await asyncio.to_thread(server.stop(None).wait)


async def main():
    await show_kinds_of_handler()
    await show_abort()
    await show_endings()
    await show_caller_cancels()
    await show_handler_cancels_itself()
    await show_deadline_passes()
    await show_context()
    await show_unknown_method()
    await show_interceptors()
    await show_maximum_concurrent_rpcs()
    await show_stop_cuts_calls_off()
    await show_grace_lets_calls_finish()
    await show_wait_for_termination()
    await show_blocking_client()
    await show_threaded_server()


if __name__ == "__main__":
    asyncio.run(main())
