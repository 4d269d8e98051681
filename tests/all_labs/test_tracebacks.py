"""A programming error in a handler or thread of labs 3 and 4 prints its traceback."""

import logging

import grpc
import pytest

from labtools.catalog import ROOT
from tests.lab03.parts import Parts
from tests.support.edits import copy_to_edit
from tests.support.harness import load


@pytest.fixture
def broken(tmp_path):
    """Return a copy of a script in which an undefined name stands for an expression."""

    def plant(script, expression):
        lab, name = script.split("/")
        file = copy_to_edit(ROOT / lab, tmp_path / lab) / name
        assert expression in file.read_text()
        file.write_text(file.read_text().replace(expression, "typo"))
        return file

    return plant


def expect_traceback(script):
    script.expect_err(r"Traceback \(most recent call last\):\n(  .*\n)+NameError: name 'typo'")


@pytest.mark.parametrize(
    "expression, command",
    [
        ("request.text[::-1]", "reverse a"),
        ("request.num", "isprime 7"),
    ],
)
def test_an_error_in_a_handler_is_printed_and_the_server_goes_on(
    spawn, broken, expression, command
):
    server = spawn(broken("lab04_grpc/server.py", expression), 0)
    client = spawn("lab04_grpc/client.py", f"127.0.0.1:{server.port()}", "-c", command, "-csplit a")
    expect_traceback(server)
    assert client.wait() == 1 and "number: 1" in client.lines


def test_an_error_in_a_stream_of_requests_is_printed(spawn, broken, lab_4_port):
    client = broken("lab04_grpc/client.py", "messages.IsPrimeRequest")
    expect_traceback(spawn(client, f"127.0.0.1:{lab_4_port}", "-c", "isprime 7"))


def test_bytes_that_are_no_message_are_no_programming_error(spawn):
    server = spawn("lab04_grpc/server.py", 0)
    with grpc.insecure_channel(f"127.0.0.1:{server.port()}") as channel:
        call = channel.unary_unary("/lab04.TextTools/reverse").future(b"\xff", timeout=20)
        assert call.code() is grpc.StatusCode.INTERNAL
    server.interrupt()
    assert (server.wait(), server.err) == (0, "")


@pytest.mark.parametrize(
    "error, is_ours", [(grpc._cython.cygrpc.ExecuteBatchError(), False), (NameError(), True)]
)
def test_a_caller_that_gives_up_during_the_reply_is_no_programming_error(error, is_ours):
    record = logging.makeLogRecord({"exc_info": (type(error), error, None)})
    assert load(ROOT / "lab06_raft/network/rpc.py").is_our_error(record) == is_ours


def test_an_error_in_lab_3s_client_is_printed(spawn, broken):
    parts = Parts(spawn)
    parts.server()
    parts.gcd().expect("Ready")
    client = broken("lab03_zmq/client.py", "self.answers.recv")
    expect_traceback(spawn(client, *parts.ports[:2], "-c", "gcd 4 6"))
