"""Prints how blocking gRPC calls, their servers and their channels behave."""

import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

MESSAGE_LIMIT = 4 * 1024 * 1024  # bytes
NO_LISTENER = "127.0.0.1:1"  # No test can be given this port.
SHORT = 0.01  # s, only for waits that nothing can end
LONG = 60  # s, for waits that something does end


class Gate:
    """A handler that runs until the gate is opened."""

    def __init__(self):
        self.arrivals = threading.Semaphore(0)
        self.opened = threading.Event()
        self.ended = threading.Event()
        self.context = None

    def hold(self, request, context):
        self.context = context
        context.add_callback(self.ended.set)
        self.arrivals.release()
        self.opened.wait()
        return request


def encode(text):
    return text.encode()


def decode(payload):
    return payload.decode()


def echo(request, context):
    return request


def fail(request, context):
    raise KeyError(request)


def abort(request, context):
    context.abort(grpc.StatusCode.NOT_FOUND, "no such key")


def make_server(behaviour, workers=2, **options):
    method = grpc.unary_unary_rpc_method_handler(
        behaviour, request_deserializer=decode, response_serializer=encode
    )
    service = grpc.method_handlers_generic_handler("test.Service", {"Call": method})
    server = grpc.server(ThreadPoolExecutor(workers), **options)
    server.add_generic_rpc_handlers([service])
    port = server.add_insecure_port("127.0.0.1:0")
    return server, f"127.0.0.1:{port}"


def make_stub(channel, path="/test.Service/Call", deserializer=decode):
    return channel.unary_unary(path, request_serializer=encode, response_deserializer=deserializer)


def connect(address):
    # A shared connection may still be backing off from an earlier server on the same port.
    return grpc.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)])


@contextlib.contextmanager
def serving(behaviour, **options):
    server, address = make_server(behaviour, **options)
    server.start()
    try:
        with connect(address) as channel:
            yield server, channel
    finally:
        server.stop(None).wait()


@contextlib.contextmanager
def stub_for(behaviour, **options):
    with serving(behaviour, **options) as (_, channel):
        yield make_stub(channel)


def describe(error):
    if isinstance(error, grpc.Call):
        return f"RpcError {error.code().name}"
    return type(error).__name__


def outcome_of(action, *args, **kwargs):
    try:
        return action(*args, **kwargs)
    except Exception as error:
        return describe(error)


def show(label, action, *args, **kwargs):
    print(f"{label}: {outcome_of(action, *args, **kwargs)}")


def show_timed(label, action, *args, **kwargs):
    began = time.monotonic()
    show(label, action, *args, timeout=SHORT, **kwargs)
    # Well below the timeout, since gRPC rounds to milliseconds and caches the time.
    print(f"{label}, waited:", time.monotonic() - began >= SHORT / 2)


def own_pairs(metadata):
    # gRPC adds pairs of its own, such as its version.
    return [(key, value) for key, value in metadata if key.startswith("x-")]


def error_of(stub, request):
    try:
        stub(request)
    except grpc.RpcError as error:
        return error
    raise AssertionError("the call succeeded")


def in_background(action, *args, **kwargs):
    pool = ThreadPoolExecutor(1)
    outcome = pool.submit(outcome_of, action, *args, **kwargs)
    pool.shutdown(wait=False)
    return outcome


class Doorman(grpc.ServerInterceptor):
    def intercept_service(self, continuation, handler_call_details):
        pairs = own_pairs(handler_call_details.invocation_metadata)
        print("interceptor: sees:", handler_call_details.method, pairs)
        if pairs:
            return continuation(handler_call_details)
        return grpc.unary_unary_rpc_method_handler(abort)


def show_readiness(cleanup):
    _, channel = cleanup.enter_context(serving(echo))
    ready = grpc.channel_ready_future(channel)
    show("ready future: result", ready.result, timeout=LONG)
    show("ready future: done", ready.done)
    dead_channel = cleanup.enter_context(connect(NO_LISTENER))
    never_ready = grpc.channel_ready_future(dead_channel)
    show_timed("ready future: no listener", never_ready.result)
    show("ready future: done without listener", never_ready.done)
    show("ready future: cancel", never_ready.cancel)
    show("ready future: result after cancel", never_ready.result)


def show_successful_calls():
    with stub_for(echo) as stub:
        show("call", stub, "hello")
        show("call: with a timeout", stub, "hello", timeout=LONG)
        print("call: empty message:", repr(stub("")))
        response, call = stub.with_call("hello")
        print("with_call:", response, call.code(), repr(call.details()))
        print("with_call: is a Call, active:", isinstance(call, grpc.Call), call.is_active())


def show_metadata_both_ways():
    def answer(request, context):
        print("metadata: server got:", own_pairs(context.invocation_metadata()))
        context.send_initial_metadata([("x-first", "1")])
        context.set_trailing_metadata([("x-last", "2")])
        return request

    with stub_for(answer) as stub:
        pairs = [("x-node", "a"), ("x-node", "b"), ("x-raw-bin", b"\x00\xff")]
        _, call = stub.with_call("hello", metadata=pairs)
        print("metadata: initial:", own_pairs(call.initial_metadata()))
        print("metadata: trailing:", own_pairs(call.trailing_metadata()))


def show_context():
    ended = threading.Event()

    def inspect(request, context):
        print("context: active:", context.is_active())
        print("context: peer:", context.peer().rpartition(":")[0])
        print("context: in main thread:", threading.current_thread() is threading.main_thread())
        print("context: add_callback:", context.add_callback(ended.set))
        print("context: callback ran early:", ended.is_set())
        return request

    def tell_time(request, context):
        remaining = context.time_remaining()
        if remaining is None:
            return "None"
        # gRPC rounds a timeout up when it sends one.
        return "within the timeout" if 0 < remaining < 2 * LONG else "huge"

    with stub_for(inspect) as stub:
        stub("hello")
        show("context: callback runs at the end", ended.wait)
    with stub_for(tell_time) as stub:
        show("context: time_remaining with a timeout", stub, "hello", timeout=LONG)
        show("context: time_remaining without one", stub, "hello")


def show_deadline_exceeded():
    gate = Gate()
    with stub_for(gate.hold) as stub:
        show_timed("deadline", stub, "hello")
        show("deadline: zero", stub, "hello", timeout=0)
        show("deadline: negative", stub, "hello", timeout=-1)
        gate.opened.set()
        show("deadline: next call", stub, "hello")


def show_no_listener():
    with connect(NO_LISTENER) as channel:
        stub = make_stub(channel)
        show("no listener", stub, "hello")
        show("no listener: with a timeout", stub, "hello", timeout=LONG)
        show_timed("no listener: wait_for_ready", stub, "hello", wait_for_ready=True)


def show_wait_for_ready_outlasts_a_late_start():
    server, address = make_server(echo)
    with connect(address) as channel:
        outcome = in_background(make_stub(channel), "hello", wait_for_ready=True)
        show("wait_for_ready: before the start", outcome.result, SHORT)
        server.start()
        show("wait_for_ready: after the start", outcome.result)
    server.stop(None).wait()


def show_unknown_method():
    with serving(echo) as (_, channel):
        show("unknown method", make_stub(channel, "/test.Service/Other"), "hello")
        show("unknown service", make_stub(channel, "/test.Other/Call"), "hello")


def show_failing_handlers():
    with stub_for(fail) as stub:
        show("handler raises", stub, "hello")
        show("handler raises: with_call", stub.with_call, "hello")
    with stub_for(lambda request, context: None) as stub:
        show("handler returns None", stub, "hello")
    with stub_for(lambda request, context: 5) as stub:
        show("handler returns a wrong type", stub, "hello")


def show_abort_and_its_error():
    def abort_midway(request, context):
        context.set_trailing_metadata([("x-leader", "2")])
        try:
            abort(request, context)
        except Exception as error:
            print("abort: raises in the handler:", type(error).__name__)
            raise

    with stub_for(abort_midway) as stub:
        error = error_of(stub, "hello")
    print("abort:", describe(error), error.details())
    print("error: code:", error.code(), error.code().value)
    print("error: trailing metadata:", own_pairs(error.trailing_metadata()))
    for kind in [grpc.RpcError, grpc.Call, grpc.Future]:
        print(f"error: is a {kind.__name__}:", isinstance(error, kind))


def show_set_code_and_details():
    def refuse(request, context):
        context.set_code(grpc.StatusCode.FAILED_PRECONDITION)
        context.set_details("not the leader")
        if request == "raises":
            raise KeyError(request)
        return None if request == "returns None" else request

    def remark(request, context):
        context.set_details("only a remark")
        return request

    with stub_for(refuse) as stub:
        for request in ["answers", "returns None", "raises"]:
            error = error_of(stub, request)
            print(f"set_code, then {request}:", describe(error), error.details())
    with stub_for(remark) as stub:
        response, call = stub.with_call("hello")
        print("set_details alone:", response, call.code(), repr(call.details()))


def show_failing_serializers():
    with serving(echo) as (_, channel):
        show("request fails to serialize", make_stub(channel), 5)
        show("response fails to deserialize", make_stub(channel, deserializer=int), "hello")
        raw_stub = channel.unary_unary("/test.Service/Call")
        show("no serializers", raw_stub, b"hello")
        show("request fails to deserialize", raw_stub, b"\xff")


def show_closed_channel():
    gate = Gate()
    with serving(gate.hold) as (_, channel):
        stub = make_stub(channel)
        with channel as entered:
            print("channel: with gives the channel:", entered is channel)
            outcome = in_background(stub, "hello")
            gate.arrivals.acquire()
        show("closed channel: call in flight", outcome.result)
        show("closed channel: new call", stub, "hello")
        show("closed channel: second close", channel.close)
        gate.opened.set()


def show_max_workers_is_a_limit():
    gate = Gate()
    with stub_for(gate.hold, workers=2) as stub:
        outcomes = [in_background(stub, letter) for letter in "abc"]
        gate.arrivals.acquire()
        gate.arrivals.acquire()
        show("max_workers: a third handler starts", gate.arrivals.acquire, timeout=SHORT)
        show("max_workers: call that cannot wait", stub, "d", timeout=SHORT)
        gate.opened.set()
        print("max_workers: answers:", [outcome.result() for outcome in outcomes])


def show_maximum_concurrent_rpcs():
    gate = Gate()
    with stub_for(gate.hold, maximum_concurrent_rpcs=1) as stub:
        outcome = in_background(stub, "first")
        gate.arrivals.acquire()
        show("maximum_concurrent_rpcs: second call", stub, "second")
        gate.opened.set()
        show("maximum_concurrent_rpcs: first call", outcome.result)


def show_message_limit():
    too_long = "x" * (MESSAGE_LIMIT + 1)

    def measure(request, context):
        return str(len(request))

    with stub_for(measure) as stub:
        show("size: request at the limit", stub, "x" * MESSAGE_LIMIT)
        show("size: request above the limit", stub, too_long)
    with stub_for(measure, options=[("grpc.max_receive_message_length", -1)]) as stub:
        show("size: request without a limit", stub, too_long)
    with stub_for(lambda request, context: too_long) as stub:
        show("size: response above the limit", lambda: len(stub("hello")))


def show_interceptor():
    with stub_for(echo, interceptors=[Doorman()]) as stub:
        show("interceptor: lets through", stub, "hello", metadata=[("x-node", "a")])
        show("interceptor: refuses", stub, "hello")


def show_stop_cuts_calls_off():
    for label, grace in [("stop without grace", None), ("stop, grace runs out", SHORT)]:
        gate = Gate()
        with serving(gate.hold) as (server, channel):
            outcome = in_background(make_stub(channel), "hello")
            gate.arrivals.acquire()
            stopped = server.stop(grace)
            show(f"{label}: call in flight", outcome.result)
            show(f"{label}: context's callback runs", gate.ended.wait)
            show(f"{label}: context is active", gate.context.is_active)
            gate.opened.set()
            show(f"{label}: stopped", stopped.wait)


def show_grace_lets_calls_finish():
    gate = Gate()
    with serving(gate.hold) as (server, channel):
        stub = make_stub(channel)
        outcome = in_background(stub, "hello")
        gate.arrivals.acquire()
        stopped = server.stop(LONG)
        show("stop with grace: stopped during the call", stopped.wait, SHORT)
        gate.opened.set()
        show("stop with grace: call in flight", outcome.result)
        show("stop with grace: stopped", stopped.wait)
        show("stop with grace: later call", stub, "hello")


def show_wait_for_termination():
    with serving(echo) as (server, _):
        show("server: second start", server.start)
        show_timed("wait_for_termination: running", server.wait_for_termination)
        outcome = in_background(server.wait_for_termination)
        server.stop(None)
        show("wait_for_termination: ended by stop", outcome.result)
        show("wait_for_termination: stopped", server.wait_for_termination, LONG)
        show("server: second stop", server.stop(0).wait)
        show("server: start after stop", server.start)


def main():
    # A channel with a ready future takes up to 0.2 s to close, unless that time has passed.
    with contextlib.ExitStack() as cleanup:
        show_readiness(cleanup)
        show_successful_calls()
        show_metadata_both_ways()
        show_context()
        show_deadline_exceeded()
        show_no_listener()
        show_wait_for_ready_outlasts_a_late_start()
        show_unknown_method()
        show_failing_handlers()
        show_abort_and_its_error()
        show_set_code_and_details()
        show_failing_serializers()
        show_closed_channel()
        show_max_workers_is_a_limit()
        show_maximum_concurrent_rpcs()
        show_message_limit()
        show_interceptor()
        show_stop_cuts_calls_off()
        show_grace_lets_calls_finish()
        show_wait_for_termination()


if __name__ == "__main__":
    main()
