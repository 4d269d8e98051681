"""Lab 4's service, called by hand: replies, errors, open streams and the end."""

import contextlib
import socket
import threading

import grpc
import pytest

from labtools.common.waiting import wait_until
from tests.lab04.scripts import SERVER
from tests.support.patches import FEW_DESCRIPTORS

END = 5.0  # s from a signal to the exit, on a busy machine


def test_an_empty_delimiter_is_an_invalid_argument(shared_stub, proto):
    with pytest.raises(grpc.RpcError) as error:
        shared_stub.split(proto[0].SplitRequest(text="abc", delim=""), timeout=20)
    assert error.value.code() == grpc.StatusCode.INVALID_ARGUMENT


def test_a_reply_may_be_as_long_as_a_client_takes(shared_stub, proto):
    """Each part takes two bytes more than its text; a client takes 4 MiB."""
    longest = shared_stub.split(proto[0].SplitRequest(text="," * 2_000_000, delim=","), timeout=20)
    assert longest.number == 2_000_001


@pytest.mark.parametrize(
    "text, reason",
    [
        ("ab," * 1_048_576, "4194306 bytes are larger than max"),  # no such reply is made
        # A character may take more bytes.
        ("é," * 1_300_000, "Sent message larger than max"),
    ],
    ids=["in characters", "in bytes"],
)
def test_a_reply_that_a_client_could_not_take_is_not_sent(shared_stub, proto, text, reason):
    with pytest.raises(grpc.RpcError) as raised:
        shared_stub.split(proto[0].SplitRequest(text=text, delim=","), timeout=20)
    assert reason in raised.value.details()
    assert raised.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED


@pytest.fixture
def idle_streams(stub, proto):
    """Open so many streams that have had an answer and then ask nothing; returns the last."""
    done, streams = threading.Event(), []

    def numbers():
        yield proto[0].IsPrimeRequest(num=7)
        done.wait(200)

    def open_streams(count):
        opened = [stub.isprime(numbers(), timeout=200) for _ in range(count)]
        streams.extend(opened)
        assert [next(stream).text for stream in opened] == ["7 is prime"] * count
        return opened[-1]

    yield open_streams
    done.set()
    for stream in streams:
        stream.cancel()


def test_two_thousand_idle_streams_are_the_limit_and_do_not_hold_up_the_end(
    server, stub, proto, idle_streams
):
    last = idle_streams(2000)

    def reverse():
        return stub.reverse(proto[0].ReverseRequest(text="abc"), timeout=20).message

    with pytest.raises(grpc.RpcError) as error:
        reverse()
    assert error.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
    last.cancel()

    def accepted():
        with contextlib.suppress(grpc.RpcError):
            return reverse() == "cba"

    wait_until(accepted, "the place of the stream that has ended")
    server.interrupt()
    assert server.wait(END) == 0


def test_a_burst_of_calls_within_the_limit_is_answered(server, stub, proto):
    request = proto[0].ReverseRequest(text="abc")
    stub.reverse(request, timeout=20)  # connects
    server.pause()
    calls = [stub.reverse.future(request, timeout=60) for _ in range(1900)]
    server.resume()
    assert {call.result().message for call in calls} == {"cba"}


def test_a_hundred_connections_do_not_stop_a_new_client(spawn_after, proto):
    port = spawn_after(FEW_DESCRIPTORS, SERVER, 0).port()
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        channel = stack.enter_context(grpc.insecure_channel(f"127.0.0.1:{port}"))
        stub = proto[1].TextToolsStub(channel)
        assert stub.reverse(proto[0].ReverseRequest(text="abc"), timeout=5).message == "cba"


def test_ctrl_c_ends_open_streams_at_once(server, idle_streams):
    stream = idle_streams(1)
    server.interrupt()
    server.interrupt()  # once more: people do
    assert server.wait(END) == 0
    with pytest.raises(grpc.RpcError):
        next(stream)
    assert server.err == "" and server.lines[-1] == "Shutting down"
