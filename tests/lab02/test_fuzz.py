"""Lab 2 with random bytes, split at random places."""

import itertools
import re

from labtools.catalog import ROOT
from tests.lab02.clients import Arrivals
from tests.support.fuzzing import given, settings, st
from tests.support.harness import load

SEGMENTS = st.text("0123456789 \n\r\t-x\0", min_size=1, max_size=20).map(str.encode)


@settings(max_examples=200)
@given(st.binary(max_size=4000))
def test_any_token_gets_one_line_which_is_an_error_unless_it_is_an_integer(token):
    reply = load(ROOT / "lab02_tcp_threads/connection.py").reply_to(token)
    assert reply.count(b"\n") == 1 and reply.endswith(b"\n") and reply.isascii()
    assert reply.startswith(b"error: ") or re.fullmatch(rb"[+-]?[0-9]{1,1000}", token)


@settings(max_examples=200)
@given(st.lists(SEGMENTS, max_size=8))
def test_the_tokens_do_not_depend_on_how_the_bytes_are_split_or_delayed(segments):
    """The pauses are short before the first line end, and an hour long after it."""
    module = load(ROOT / "lab02_tcp_threads/connection.py")
    sent = b""
    pieces = []
    for segment in segments:
        sent += segment
        pieces += [segment, 3600 if b"\n" in sent else 0.4]
    tokens = itertools.chain.from_iterable(module.read_tokens(Arrivals(*pieces, b"")))
    assert list(tokens) == re.findall(rb"[^ \n\r\t\0]+", sent)
