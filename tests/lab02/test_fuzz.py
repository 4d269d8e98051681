"""Lab 2 with random bytes, split at random places."""

import contextlib
import re
import socket

from labtools.catalog import ROOT
from tests.support.fuzzing import given, settings, st
from tests.support.harness import load


@settings(max_examples=200)
@given(st.binary(max_size=4000))
def test_any_token_gets_one_line_which_is_an_error_unless_it_is_an_integer(token):
    reply = load(ROOT / "lab02_tcp_threads/connection.py").reply_to(token)
    assert reply.count(b"\n") == 1 and reply.endswith(b"\n") and reply.isascii()
    assert reply.startswith(b"error: ") or re.fullmatch(rb"[+-]?[0-9]{1,1000}", token)


@settings(max_examples=200)
@given(st.lists(st.text("0123456789 \n\r\t-x\0", max_size=20).map(str.encode), max_size=8))
def test_the_answers_do_not_depend_on_how_the_bytes_are_split(segments):
    module = load(ROOT / "lab02_tcp_threads/connection.py")
    ours, theirs = socket.socketpair()
    connection = module.Connection(ours, ("host", 1))
    with connection.sock, theirs:
        for segment in filter(None, segments):
            theirs.sendall(segment)
            connection.read()
        theirs.shutdown(socket.SHUT_WR)
        connection.read()
        while connection.tokens:
            connection.answer_next()
        theirs.setblocking(False)
        with contextlib.suppress(BlockingIOError):  # a long number at the beginning is sent already
            connection.output = theirs.recv(1000) + connection.output
    tokens = re.findall(rb"[^ \n\r\t\0]+", b"".join(segments))
    assert connection.ended and connection.output == b"".join(map(module.reply_to, tokens))
