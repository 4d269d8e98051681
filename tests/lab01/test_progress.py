"""Lab 1's client on a terminal: its progress, and what happens when the terminal goes."""

import errno
import re
from unittest import mock

import pytest

from labtools.catalog import ROOT
from tests.lab01.peers import CLIENT
from tests.support.harness import load


@pytest.mark.parametrize("tty", [True, False])
def test_progress_is_shown_on_a_terminal_only(raw_server, upload, tty):
    client = upload(b"x" * 4000, tty=tty)
    raw_server.answer(b"a | 1 | 1008")
    for k in range(2, 5):
        raw_server.receive()
        if k == 3:
            raw_server.receive()  # sent again: half a second has passed
        raw_server.answer(b"a | %d" % k)
    if tty:
        client.expect(r"\d+ %  \d+/4000 bytes  [\d.]+ MB/s  \d+ s left")
    raw_server.receive()
    raw_server.answer(b"a | 5")
    assert raw_server.end(client) == 0
    assert re.search("Sent a: 4000 bytes in .* [1-9] retransmissions", client.out)
    assert ("%" in client.out + client.err) == tty


def test_progress_has_the_part_the_rate_and_the_time_left():
    line = load(ROOT / CLIENT).progress(3_000_000, 5_000_000, 2.0)
    assert line == "60 %  3000000/5000000 bytes  1.50 MB/s  1 s left"


def test_an_upload_goes_on_when_its_terminal_has_gone(monkeypatch):
    """This happens to a job that ignores SIGHUP when its window is closed."""
    module = load(ROOT / CLIENT)
    terminal = mock.Mock(write=mock.Mock(side_effect=OSError(errno.EIO, "")))
    monkeypatch.setattr(module.sys, "stderr", terminal)
    module.draw("50 %")
    terminal.write.assert_called_once()
