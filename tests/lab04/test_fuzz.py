"""Lab 4 with any text: what the client makes of a command line, and how it quotes the answer."""

import contextlib
import io
from types import SimpleNamespace

import pytest
from google.protobuf import text_format

from labtools.catalog import ROOT
from tests.support.fuzzing import given, st
from tests.support.harness import load

client, server = load(ROOT / "lab04_grpc/client.py"), load(ROOT / "lab04_grpc/server.py")
messages = client.messages
# White space, quotes, control characters, a digit that is not ASCII, and an emoji.
ALPHABET = " \t\r\x0b\0\x1b\x7f\x85\u2003\u200b\"'\\%{}[]:+-_.#!?azAZ019é日٣\ufffd\U0001f600"
texts = st.text(ALPHABET, max_size=20)
CALL = SimpleNamespace(peer=lambda: "")  # the context that gRPC gives a method


class Stream(list):
    def code(self):
        return client.grpc.StatusCode.OK


class Stub:
    """The server's functions, called without a network."""

    def __init__(self, channel):
        self.service = server.TextTools()

    def reverse(self, request, timeout):
        assert timeout
        return self.service.reverse(server.messages.ReverseRequest(text=request.text), CALL)

    def split(self, request, timeout):
        assert timeout
        request = server.messages.SplitRequest(text=request.text, delim=request.delim)
        return self.service.split(request, CALL)

    def isprime(self, requests, timeout):
        assert timeout
        return Stream(self.service.isprime(requests, CALL))


def run(line):
    """Return what the client prints for a line, and whether it ends."""
    with pytest.MonkeyPatch.context() as patch, contextlib.redirect_stdout(io.StringIO()) as out:
        patch.setattr(client.rpc, "open_channel", lambda address, *options: None)
        patch.setattr(client.services, "TextToolsStub", Stub)
        ended = client.Client("server").onecmd(line)
    return out.getvalue(), ended


keywords = st.sampled_from(
    ["reverse", "split", "isprime", "help", "exit", "quit", "EOF", "?", "!", ""]
)
words = st.one_of(texts, st.integers(-(2**65), 2**65).map(str))


@given(keywords, st.sampled_from([" ", "\t", ""]), st.lists(words, max_size=4).map(" ".join))
def test_every_line_is_answered_and_only_exit_and_quit_end_the_client(keyword, space, rest):
    line = f"{keyword}{space}{rest}"
    out, ended = run(line)
    assert ended == (line.split()[:1] in (["exit"], ["quit"]))
    if ended:
        assert out == ""
    elif line.strip() and line.split() != ["isprime"]:
        assert out.endswith("\n")


@given(texts)
def test_what_reverse_prints_is_read_back_by_protobuf_as_the_reversed_text(text):
    out, _ = run(f"reverse {text}")
    assert out.endswith("\n\n") and out.count("\n") == 2
    assert text_format.Parse(out, messages.ReverseReply()).message == text.strip()[::-1]


@given(texts)
def test_what_split_prints_is_read_back_by_protobuf_as_the_words(text):
    reply = text_format.Parse(run(f"split {text}")[0], messages.SplitReply())
    assert (reply.number, list(reply.parts)) == (len(text.split()) or 1, text.split() or [""])
