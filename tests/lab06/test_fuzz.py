"""Lab 6 with random configurations, and random lines to its client."""

import contextlib
import io
import re
import tempfile
from pathlib import Path

import pytest

from labtools.catalog import ROOT
from tests.support.fuzzing import given, settings, st
from tests.support.harness import load

read_config = load(ROOT / "lab06_raft/network/config.py").read_config


@pytest.mark.slow
@given(st.binary(max_size=60) | st.text(alphabet="01 .:#[]a\n\r\t\ufeff", max_size=60))
@settings(max_examples=300)
def test_a_configuration_is_read_or_the_bad_line_named(content):
    data = content if isinstance(content, bytes) else content.encode()
    with tempfile.NamedTemporaryFile() as file:
        Path(file.name).write_bytes(data)
        try:
            members = read_config(Path(file.name))
        except ValueError as error:
            assert re.match(rf"{file.name}:\d+: ", str(error))
        else:
            assert all(id >= 0 and 0 <= port < 2**16 for id, (_, port) in members.items())


@given(
    st.text(max_size=30)
    | st.sampled_from(["connect", "suspend", "setval", "getval"]).flatmap(
        lambda word: st.text(max_size=20).map(lambda rest: f"{word} {rest}")
    )
)
@settings(max_examples=300)
def test_the_client_survives_every_line(line):
    with contextlib.redirect_stdout(io.StringIO()) as out:
        shell = load(ROOT / "lab06_raft/client.py").Client()
        shell.call = lambda *request: shell.target  # as if there were no answer
        shell.onecmd(line)
        assert len(out.getvalue().splitlines()) <= 1
