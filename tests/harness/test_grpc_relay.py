"""A gRPC relay changes nothing that no fault asks for: each test also runs without the relay."""

import queue
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from labtools.author import GrpcRelay, wait
from labtools.common.ports import free_port
from labtools.common.waiting import PATIENCE

pytestmark = pytest.mark.slow
PROTO = """syntax = "proto3";
message Blob { bytes data = 1; }
service Store { rpc One(Blob) returns (Blob); rpc Many(Blob) returns (stream Blob); }
"""
OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_metadata_size", 100_000),
]
METADATA = [("token", "a"), ("token", "b"), ("raw-bin", b"\0\xff"), ("long", "x" * 50_000)]


@pytest.fixture
def scene(scene, services):
    scene.services = services
    return scene


def listen(scene, answer):
    """Start a server whose two methods reply with `answer(request, context)`; return its port."""
    methods = {
        "One": grpc.unary_unary_rpc_method_handler(answer),
        "Many": grpc.unary_stream_rpc_method_handler(lambda *call: iter([answer(*call)])),
    }
    handler = grpc.method_handlers_generic_handler("Store", methods)
    server = grpc.server(ThreadPoolExecutor(100), [handler], options=OPTIONS)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    scene.callback(server.stop, 0)
    return port


def stub(scene, port, method="One"):
    """Return a function that starts a call. On the wire, a unary call is a stream of one reply."""
    channel = scene.enter_context(grpc.insecure_channel(f"127.0.0.1:{port}", OPTIONS))
    return channel.unary_stream(f"/Store/{method}")


def relayed(scene, answer):
    return GrpcRelay(scene, free_port(), listen(scene, answer), "client", "server")


@pytest.fixture(params=["One direct", "One relayed", "Many direct", "Many relayed"])
def connect(scene, request):
    method, way = request.param.split()
    if way == "direct":
        return lambda answer: stub(scene, listen(scene, answer), method)
    return lambda answer: stub(scene, relayed(scene, answer).port, method)


def own(metadata):
    return [(key, value) for key, value in metadata if key != "user-agent"]


def test_metadata_passes_in_both_directions(connect):
    may_answer = threading.Event()

    def answer(request, context):
        context.send_initial_metadata(own(context.invocation_metadata()))
        context.set_trailing_metadata(METADATA[::-1])
        assert may_answer.wait(PATIENCE)
        return request

    call = connect(answer)(b"", metadata=METADATA)
    assert own(call.initial_metadata()) == METADATA
    may_answer.set()
    assert list(call) == [b""] and own(call.trailing_metadata()) == METADATA[::-1]


def test_an_error_keeps_its_code_its_details_and_its_metadata(connect):
    trailers = [("leader", "2"), ("grpc-status-details-bin", b"\x08\x09")]

    def answer(request, context):
        context.set_trailing_metadata(trailers)
        context.abort(grpc.StatusCode.FAILED_PRECONDITION, "не лидер")

    call = connect(answer)(b"")
    with pytest.raises(grpc.RpcError):
        next(call)
    assert (call.code().name, call.details()) == ("FAILED_PRECONDITION", "не лидер")
    assert own(call.trailing_metadata()) == trailers


def test_5_mb_pass_in_both_directions(connect):
    blob = b"\n\xc0\x96\xb1\x02" + b"x" * 5_000_000
    assert list(connect(lambda request, context: request)(blob)) == [blob]


@pytest.mark.parametrize("timeout, least, most", [(1000, 900, 1100), (None, 1e9, 1e30)])
def test_the_server_sees_the_caller_s_deadline(connect, timeout, least, most):
    (left,) = connect(lambda _, context: b"%f" % context.time_remaining())(b"", timeout=timeout)
    assert least < float(left) < most


def test_the_server_sees_that_the_caller_has_cancelled(connect):
    has_begun = threading.Event()
    has_ended = threading.Event()

    def answer(request, context):
        context.add_callback(has_ended.set)
        has_begun.set()
        has_ended.wait()
        return b""

    call = connect(answer)(b"")
    assert has_begun.wait(PATIENCE) and call.cancel() and has_ended.wait(PATIENCE)


def test_no_call_waits_for_another(connect):
    everyone = threading.Barrier(100, timeout=PATIENCE)
    start = connect(lambda request, context: b"%d" % everyone.wait())
    calls = [start(b"") for _ in range(100)]
    assert len({next(call) for call in calls}) == 100


def test_a_held_request_and_its_duplicate_arrive_whole_after_the_caller_has_left(scene):
    arrived = queue.Queue()

    def answer(request, context):
        arrived.put(context.invocation_metadata())
        return b""

    relay = relayed(scene, answer)
    scene.network.disturb(duplicate=1)
    held = scene.network.hold(lambda call: True)
    call = stub(scene, relay.port)(b"", metadata=METADATA)
    assert wait(lambda: held.caught, timeout=PATIENCE) and call.cancel()
    held.lift()
    assert [own(arrived.get(timeout=PATIENCE)) for _ in range(2)] == [METADATA] * 2


@pytest.mark.parametrize("name", ["loses_request", "loses_reply"])
def test_a_relay_s_own_predicate_outlasts_heal_and_is_asked_once(scene, name):
    relay = relayed(scene, lambda request, context: request)
    asked = []

    def is_lost(call):
        asked.append(call)
        return len(asked) > 1

    for _ in range(2):
        setattr(relay, name, is_lost)
    start = stub(scene, relay.port)
    assert list(start(b"")) == [b""] and len(asked) == 1
    scene.network.heal()
    with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
        next(start(b""))
