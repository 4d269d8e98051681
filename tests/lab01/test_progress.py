"""Lab 1's client on a terminal: its progress, and what happens when the terminal stops or goes."""

import contextlib
import fcntl
import os
import re
import struct
import termios
import time

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time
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


@pytest.mark.parametrize("columns, width", [(41, 40), (0, 79)])  # 0: the terminal does not say
def test_progress_is_one_line_of_the_terminals_width(monkeypatch, columns, width):
    module = load(ROOT / CLIENT)
    terminal, stderr = os.openpty()
    fcntl.ioctl(stderr, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
    monkeypatch.setattr(module.time, "monotonic", lambda: 1.0)
    with open(stderr, "w") as file, open(terminal, "rb", buffering=0) as screen:
        monkeypatch.setattr(module.sys, "stderr", file)

        def shown(act):
            act()
            file.write("|")
            file.flush()
            text = ""
            while not text.endswith("|"):  # a terminal passes on what is written piece by piece
                text += screen.read(1000).decode()
            return text

        progress = module.Progress(5_000_000)
        for now, sent, line in [
            (1.1, 0, ""),  # too early
            (1.25, 0, "0 %  0/5000000 bytes  0.00 MB/s  5000000 s left"),
            (1.35, 500, ""),
            (3.0, 3_000_000, "60 %  3000000/5000000 bytes  1.50 MB/s  1 s left"),
        ]:
            drawn = f"\r{line[:width]:{width}}\r{line[:width]}" if line else ""
            assert shown(lambda now=now, sent=sent: progress.show(sent, now)) == drawn + "|"
        assert shown(progress.clear) == "\r" + width * " " + "\r|"


def test_an_upload_goes_on_while_ctrl_s_stops_its_terminal(raw_server, upload):
    client = upload(b"x" * 4000, tty=True)
    client.write("\x13")
    pass_time(0.3)  # a progress line is due
    raw_server.answer(b"a | 1 | 1008")
    for seqno in range(1, 5):
        assert raw_server.receive().startswith(b"d | %d | " % seqno)
        raw_server.answer(b"a | %d" % (seqno + 1))
    client.write("\x11")
    assert raw_server.end(client) == 0


def test_an_upload_goes_on_when_its_terminal_has_gone(monkeypatch):
    """This happens to a job that ignores SIGHUP when its window is closed."""
    module = load(ROOT / CLIENT)
    terminal, stderr = os.openpty()
    file = open(stderr, "w")  # noqa: SIM115
    monkeypatch.setattr(module.sys, "stderr", file)
    progress = module.Progress(100)
    os.close(terminal)
    progress.show(50, time.monotonic() + 1.0)
    progress.clear()
    with contextlib.suppress(OSError):  # of the text that is still buffered
        file.close()
