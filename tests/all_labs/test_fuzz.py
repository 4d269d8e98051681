"""Random addresses, command lines and text at the files that the labs share."""

import argparse
import contextlib
import io
import re
import unicodedata

import pytest

from labtools.catalog import ROOT
from tests.all_labs.scripts import ONE_SHOT_CLIENTS, SERVERS
from tests.support.fuzzing import given, settings, st
from tests.support.harness import load


@given(st.text(st.sampled_from("a.:[]1-\0 é\udcff"), max_size=8), st.integers(-1, 70_000))
def test_any_address_is_read_or_refused(host, port):
    parse = load(ROOT / "lab01_udp/cli").parse_address
    for text in (host, f"{host}:{port}", f"[{host}]:{port}"):
        try:
            found, number = parse(text)
        except argparse.ArgumentTypeError:
            continue
        assert found in text and text.endswith(f":{number}") and 0 <= number <= 65535
    if re.fullmatch("[a1][a.1-]*", host) and 0 <= port <= 65535:
        assert parse(f"{host}:{port}") == (host, port)


@pytest.mark.parametrize("script", [script for script, _ in SERVERS[:2] + ONE_SHOT_CLIENTS])
@settings(max_examples=50)
@given(
    st.lists(
        st.sampled_from(["--host", "--dir", "--buf-size", "--workers", "-h", "--", "", "-1", "h:1"])
        | st.text("019-=:[]./é\0\udcff", max_size=6),
        max_size=5,
    )
)
def test_any_command_line_is_accepted_or_ends_with_a_message(script, arguments):
    with contextlib.redirect_stderr(io.StringIO()) as err, contextlib.redirect_stdout(err):
        try:
            load(ROOT / script).parse_args(arguments)
        except SystemExit as end:
            assert end.code in (0, 2) and err.getvalue().endswith("\n")


@settings(max_examples=200)
@given(st.text())
def test_printable_text_stays_and_all_else_is_escaped(text):
    shown = load(ROOT / "lab04_grpc/cli").printable(text)
    unprintable = "Cc", "Cf", "Cs", "Zl", "Zp"
    controls = [char for char in shown if unicodedata.category(char) in unprintable]
    assert set(controls) <= {"\u200c", "\u200d"}
    assert shown == text or not text.isprintable()
