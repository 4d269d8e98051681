"""The prompt of shell.py at a terminal: Tab, Ctrl-Z, and jobs in the background."""

import os
import shutil
import sys
import termios

import pytest

from labtools.catalog import ROOT
from tests.support.machine import needs_programs

CLIENT = """
import sys, threading
sys.path.insert(0, {folder!r})
import cli
from cli import shell

class Echo(shell.Shell):
    commands = dict.fromkeys(["get <key>", "get_info", "isprime <numbers>"], "")

    goodbye = "goodbye"

    def onecmd(self, line):
        self.show(f"got {{line!a}}")
        return False

for _ in range(8):  # as gRPC has; any of them may get a signal
    threading.Thread(target=threading.Event().wait, daemon=True).start()
cli.run(Echo().run)
"""
TYPED = {
    "isprime 1\t3\t7": "isprime 1\t3\t7",
    'get "ключ"\t\tтекст\t': 'get "ключ"\t\tтекст\t',
    "lcm\t4 \t6": "lcm\t4 \t6",
    "get\tkey": "get key",
    "isp\t7": "isprime 7",
    "help get_\t": "help get_info ",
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


@pytest.fixture
def bash(spawn, script, line_editor):
    environment = {"PS1": "$ ", "HISTFILE": os.devnull, "LC_ALL": "C", **line_editor}
    options = {"tty": True, "env": environment}
    bash = spawn(shutil.which("bash"), "--norc", interpreter=(), cwd=script.parent, **options)
    bash.send("set -b")  # It reports at once when a job stops or ends.
    return bash


def suspend(bash):
    bash.write("\x1a")
    bash.expect("Stopped")


@pytest.mark.linux
@needs_programs("bash")
@pytest.mark.parametrize("with_bg", [False, True])
def test_after_ctrl_z_and_fg_the_user_goes_on_editing_the_line(bash, script, with_bg):
    bash.send(f"'{sys.executable}' {script.name}")
    bash.expect("> ")
    for _ in range(10):
        bash.write("get k")
        bash.expect("get k")
        suspend(bash)
        if with_bg:
            bash.send("bg")
            bash.expect("Stopped")
        bash.send("fg")
        bash.expect("> get k")
        assert not termios.tcgetattr(bash.out_stream.fd)[3] & termios.ICANON
        bash.send("ex\x7fy")
        bash.expect(r"got 'get key'\s+> ")
    bash.write("\x03")
    bash.expect("goodbye")


@pytest.mark.linux
@needs_programs("bash")
@pytest.mark.parametrize("ending", ["", " &"])
def test_kill_ends_a_client_that_is_a_stopped_job(bash, script, ending):
    bash.send(f"'{sys.executable}' {script.name}{ending}")
    if ending:
        bash.expect("Stopped")
    else:
        bash.expect("> ")
        suspend(bash)
    bash.send("kill %1; while kill -0 %1; do sleep 0.1; done; echo $((6 * 7))")
    bash.expect("42\\s")
