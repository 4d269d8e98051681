"""Ctrl-C, Ctrl-D, SIGTERM and SIGHUP once main() runs."""

import signal
import subprocess
import sys

import pytest

from labtools.catalog import LABS, ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.all_labs.scripts import (
    PROMPT,
    SCRIPTS,
    SERVERS,
)


@pytest.mark.parametrize("signum", [signal.SIGTERM, signal.SIGHUP])
def test_sigterm_and_a_closed_window_stop_a_server_as_ctrl_c_does(spawn, signum):
    server = spawn("lab02_tcp_threads/server.py", 0)
    server.port()
    server.signal(signum)
    assert server.wait(5) == 0
    assert server.err == ""


@pytest.mark.parametrize("script, arguments", SERVERS)
def test_ctrl_c_stops_a_server_also_if_it_is_held_down(spawn, tmp_path, script, arguments):
    server = spawn(script, *arguments, cwd=tmp_path)
    server.port()
    wait_until(lambda: server.interrupt() or not server.running, "its end", 5)
    assert server.wait() == 0
    assert server.err == ""


def test_ctrl_c_on_a_terminal_stops_a_server(spawn):
    process = spawn("lab02_tcp_threads/server.py", 0, tty=True)
    process.expect("Listening on .*\n")
    process.write("\x03")
    assert process.wait(5) == 0
    assert "Traceback" not in process.out


@pytest.mark.parametrize("key", ["\x03", "\x04"])
def test_ctrl_c_and_ctrl_d_at_the_prompt_end_an_interactive_client_with_0(spawn, key):
    process = spawn(*PROMPT, tty=True)
    process.expect("> ")
    process.write(key)
    assert process.wait() == 0
    assert "Traceback" not in process.out
    # A terminal may drop output while it turns a key into a signal.
    assert process.out.endswith("\n") or key == "\x03"


def test_a_server_under_nohup_survives_the_closed_window(spawn):
    nohup = ["sh", "-c", 'trap "" HUP; exec "$@"', "sh", sys.executable]
    server = spawn("lab02_tcp_threads/server.py", 0, interpreter=nohup)
    server.port()
    server.signal(signal.SIGHUP)
    pass_time(0.3)  # enough for it to end
    assert server.running


@pytest.mark.slow
def test_importing_a_script_catches_no_signal():
    code = """
import signal, sys
handler = signal.getsignal(signal.SIGINT)
sys.path[0] = {!r}
import {}
assert signal.getsignal(signal.SIGINT) == handler
"""
    for folder in LABS:
        names = [script.split("/")[1][:-3] for script, _ in SCRIPTS if script.startswith(folder)]
        program = code.format(str(ROOT / folder), ", ".join(names))
        subprocess.run([sys.executable, "-c", program], check=True)
