"""The prompt of shell.py at a terminal: Tab, the word EOF, and jobs in the background."""

import os
import shutil
import signal
import sys
import termios

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.support.harness import load
from tests.support.machine import needs_programs
from tests.support.packages import need

CLIENT = """
import sys
sys.path.insert(0, {folder!r})
import cli
from cli import shell

class Echo(shell.Shell):
    commands = dict.fromkeys(["get <key>", "get_info", "isprime <numbers>"], "")

    def obey(self, line):
        self.show(f"got {{line!a}}")
        return False

cli.start()
with shell.console("goodbye") as terminal:
    Echo(terminal).run()
"""
TYPED = {
    "isprime 1\t3\t7": "isprime 1\t3\t7",
    'get "ключ"\t\tтекст\t': 'get "ключ"\t\tтекст\t',
    "lcm\t4 \t6": "lcm\t4 \t6",
    "get\tkey": "get key",
    "isp\t7": "isprime 7",
    "help get_\t": "help get_info ",
    "EOF": "EOF",
}


@pytest.fixture
def script(tmp_path):
    (tmp_path / "echo.py").write_text(CLIENT.format(folder=str(ROOT / "lab05_chord")))
    return tmp_path / "echo.py"


def test_tab_completes_commands_and_all_else_arrives_as_it_was_typed(spawn, script):
    client = spawn(script, tty=True, env={"LC_ALL": "C.UTF-8"})
    for typed, line in TYPED.items():
        client.expect("> ")
        client.send(typed)
        assert client.expect(r"got ('.*')")[1] == ascii(line)


@pytest.mark.linux
@needs_programs("bash")
@pytest.mark.parametrize("same_line", [False, True])
def test_a_prompt_comes_back_from_the_background_and_can_be_ended_there(
    spawn, script, line_editor, same_line
):
    need("psutil")
    import psutil

    def send_to_background():
        wait_until(lambda: client.status() == psutil.STATUS_SLEEPING, "it to wait for a key")
        bash.write("\x1a")
        bash.expect("Stopped")
        bash.send("bg")
        bash.expect(r"&\s")
        wait_until(lambda: client.status() == psutil.STATUS_SLEEPING, "it to run")

    environment = {"PS1": "$ ", "HISTFILE": os.devnull, "LC_ALL": "C", **line_editor}
    options = {"tty": True, "env": environment}
    bash = spawn(shutil.which("bash"), "--norc", interpreter=(), cwd=script.parent, **options)
    bash.send(f"'{sys.executable}' {script.name}")
    bash.expect("> ")
    (client,) = psutil.Process(bash.pid).children()
    bash.write("get k")
    bash.expect("get k")
    send_to_background()
    bash.send("fg")
    bash.expect("> get k")
    assert not termios.tcgetattr(bash.out_stream.fd)[3] & termios.ICANON
    bash.write("ey")
    bash.expect("ey")
    if not same_line:
        bash.send("")
        bash.expect(r"got 'get key'\s+> ")
        send_to_background()
        bash.send("fg")
        bash.expect("> ")
        bash.write("!")
        assert bash.expect("([^!]*)!")[1] == ""  # The line is empty, and not the last one.
    send_to_background()
    client.send_signal(signal.SIGTERM)
    bash.expect("goodbye")


@pytest.mark.parametrize("in_background", [False, True])
def test_a_job_in_the_background_does_not_take_the_shells_editing_for_its_own(
    monkeypatch, in_background
):
    """Else lab 3's client would draw its prompt over that of the shell."""
    monkeypatch.setattr(termios, "tcgetattr", lambda fd: [0] * 7)
    monkeypatch.setattr(os, "tcgetpgrp", lambda fd: os.getpgrp() + in_background)
    assert load(ROOT / "lab03_zmq/cli/editing.py").is_editing() != in_background
