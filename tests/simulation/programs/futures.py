"""Prints how the futures of gRPC calls behave."""

import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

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


def show_state(label, future):
    print(f"{label}: running, done, cancelled, active:", end=" ")
    print(future.running(), future.done(), future.cancelled(), future.is_active())


def show_failure(label, future):
    show(f"{label}: result", future.result)
    print(f"{label}: exception:", describe(future.exception()))
    show(f"{label}: code", future.code)
    show_state(label, future)


def watch(future):
    """An event that the future's callback sets."""
    called = threading.Event()
    future.add_done_callback(lambda _: called.set())
    return called


def show_pending_then_successful():
    gate = Gate()
    with stub_for(gate.hold) as stub:
        future = stub.future("hello")
        for kind in [grpc.Future, grpc.Call, grpc.RpcError]:
            print(f"future: is a {kind.__name__}:", isinstance(future, kind))
        gate.arrivals.acquire()  # The call goes out although nobody asks for its result.
        show_state("pending", future)
        show("pending: time_remaining", future.time_remaining)
        show_timed("pending: result", future.result)
        show_timed("pending: exception", future.exception)
        show("pending: traceback", future.traceback, timeout=SHORT)
        show("pending: result with zero timeout", future.result, timeout=0)
        show_state("after the timeouts", future)
        gate.opened.set()
        show("success: result", future.result, timeout=LONG)
        show("success: result again", future.result)
        show("success: exception", future.exception)
        show("success: traceback", future.traceback)
        print("success: code, details:", future.code(), repr(future.details()))
        show("success: cancel", future.cancel)
        show_state("success", future)


def show_code_waits_for_the_end():
    gate = Gate()
    with stub_for(gate.hold) as stub:
        future = stub.future("hello", timeout=LONG)
        print("timeout: time_remaining within:", 0 < future.time_remaining() <= LONG)
        asker = threading.Thread(target=show, args=["code: in the end", future.code])
        asker.start()
        asker.join(SHORT)
        show("code: blocks while pending", asker.is_alive)
        gate.opened.set()
        asker.join()


def show_polling_sees_the_end():
    with stub_for(echo) as stub:
        future = stub.future("hello")
        while not future.done():
            time.sleep(0.001)
        show("polling: result", future.result, timeout=0)


def show_metadata_both_ways():
    def answer(request, context):
        context.send_initial_metadata(own_pairs(context.invocation_metadata()))
        context.set_trailing_metadata([("x-last", "2")])
        return request

    with stub_for(answer) as stub:
        future = stub.future("hello", metadata=[("x-node", "a")])
        print("metadata: initial:", own_pairs(future.initial_metadata()))
        print("metadata: trailing:", own_pairs(future.trailing_metadata()))


def show_calls_overlap():
    everybody = threading.Barrier(3)

    def meet(request, context):
        everybody.wait()
        return request.upper()

    with stub_for(meet, workers=3) as stub:
        futures = [stub.future(letter) for letter in "abc"]
        print("three calls at once:", [future.result() for future in futures])


def show_cancel():
    gate = Gate()
    with stub_for(gate.hold) as stub:
        future = stub.future("hello")
        called = watch(future)
        gate.arrivals.acquire()
        show("cancel", future.cancel)
        show("cancel: again", future.cancel)
        show_state("cancel", future)
        show("cancel: result", future.result)
        show("cancel: exception", future.exception)
        show("cancel: code", future.code)
        show("cancel: done callback runs", called.wait)
        show("cancel: server's callback runs", gate.ended.wait)
        show("cancel: server's context is active", gate.context.is_active)
        gate.opened.set()
        show("cancel: next call", stub.future("hello").result)


def show_callback_keeps_a_future_alive():
    gate = Gate()
    with stub_for(gate.hold) as stub:
        called = watch(stub.future("hello"))
        gate.arrivals.acquire()
        show("dropped future with a callback: ends early", gate.ended.wait, SHORT)
        gate.opened.set()
        show("dropped future with a callback: callback runs", called.wait)


def show_callbacks_before_and_after_the_end():
    def report(label):
        def callback(finished):
            in_main = threading.current_thread() is threading.main_thread()
            print(f"callback {label}: result, same future, in main:", end=" ")
            print(finished.result(), finished is future, in_main)

        return callback

    gate = Gate()
    with stub_for(gate.hold) as stub:
        future = stub.future("hello")
        future.add_done_callback(report("first"))
        future.add_done_callback(report("second"))
        called = watch(future)
        show("callback: runs while pending", called.wait, SHORT)
        gate.opened.set()
        called.wait()
        future.add_done_callback(report("after the end"))
        show("callback: add_callback after the end", future.add_callback, print)


def show_failing_callback():
    gate = Gate()
    with stub_for(gate.hold) as stub:
        future = stub.future("hello")
        future.add_done_callback(lambda _: 1 / 0)
        called = watch(future)
        gate.opened.set()
        show("failing callback: the next one runs", called.wait)
        show("failing callback: result", future.result)
        show("failing callback: after the end", future.add_done_callback, lambda _: 1 / 0)


def show_failing_handlers():
    with stub_for(abort) as stub:
        future = stub.future("hello")
        show("abort: callback runs", watch(future).wait)
        show_failure("abort", future)
        show("abort: details", future.details)
        show("abort: cancel", future.cancel)
        print("abort: the exception is the future:", future.exception() is future)
    with stub_for(fail) as stub:
        show_failure("handler raises", stub.future("hello"))
    with stub_for(lambda request, context: None) as stub:
        show_failure("handler returns None", stub.future("hello"))


def show_deadline_exceeded():
    gate = Gate()
    with stub_for(gate.hold) as stub:
        show_failure("deadline", stub.future("hello", timeout=SHORT))
        gate.opened.set()


def show_no_listener():
    with connect(NO_LISTENER) as channel:
        stub = make_stub(channel)
        show_failure("no listener", stub.future("hello"))
        waiting = stub.future("hello", wait_for_ready=True)
        show("wait_for_ready: result", waiting.result, timeout=SHORT)
        show("wait_for_ready: cancel", waiting.cancel)


def show_bad_calls():
    with serving(echo) as (_, channel):
        show_failure("unknown method", make_stub(channel, "/test.Service/Other").future("hello"))
        show_failure("bad response", make_stub(channel, deserializer=int).future("hello"))
        show("bad request: future() itself raises", make_stub(channel).future, 5)


def show_closed_channel():
    gate = Gate()
    with serving(gate.hold) as (_, channel):
        stub = make_stub(channel)
        future = stub.future("hello")
        gate.arrivals.acquire()
        channel.close()
        show_failure("closed channel", future)
        show("closed channel: future() itself raises", stub.future, "hello")
        gate.opened.set()


def show_stopped_server():
    gate = Gate()
    with serving(gate.hold) as (server, channel):
        future = make_stub(channel).future("hello")
        gate.arrivals.acquire()
        server.stop(None)
        show_failure("stopped server", future)
        gate.opened.set()


def main():
    show_pending_then_successful()
    show_code_waits_for_the_end()
    show_polling_sees_the_end()
    show_metadata_both_ways()
    show_calls_overlap()
    show_cancel()
    show_callback_keeps_a_future_alive()
    show_callbacks_before_and_after_the_end()
    show_failing_callback()
    show_failing_handlers()
    show_deadline_exceeded()
    show_no_listener()
    show_bad_calls()
    show_closed_channel()
    show_stopped_server()


if __name__ == "__main__":
    main()
