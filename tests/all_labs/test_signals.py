"""Ctrl-C, Ctrl-D, Ctrl-Z, SIGTERM and SIGHUP once main() runs."""

import os
import signal
import socket
import subprocess
import sys
import termios

import pytest

from labtools.catalog import LABS, ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.all_labs.scripts import (
    ONE_SHOT_LABS,
    PROMPT,
    SCRIPTS,
    SERVERS,
)
from tests.support.packages import need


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


@pytest.mark.linux
def test_a_client_suspended_with_ctrl_z_comes_back_and_can_be_told_to_end(
    spawn, tmp_path, lab_3_ports, line_editor
):
    (tmp_path / "shell.py").write_text(JOB_CONTROL)
    command = ROOT / "lab03_zmq/client.py", *lab_3_ports[:2]
    shell = spawn(tmp_path / "shell.py", *command, tty=True, env=line_editor)
    shell.expect("> ")
    shell.write("\x1a")
    shell.expect("suspended")
    shell.expect("> ")  # the prompt is back
    assert not termios.tcgetattr(shell.out_stream.fd)[3] & termios.ICANON  # and line editing
    shell.send("help")  # to the client, which is back
    shell.expect(r"commands: .*\n> ")
    shell.write("\x1a")
    shell.expect("suspended")
    assert shell.wait() == 0
    assert "ended with 0" in shell.out


@pytest.mark.linux
def test_ctrl_z_suspends_a_client_even_if_it_does_not_interrupt_readline(
    spawn, tmp_path, lab_3_ports
):
    need("psutil")
    import psutil

    (tmp_path / "shell.py").write_text(JOB_CONTROL)
    shell = spawn(tmp_path / "shell.py", ROOT / "lab03_zmq/client.py", *lab_3_ports[:2], tty=True)
    shell.expect("> ")
    (client,) = psutil.Process(shell.pid).children()
    wait_until(lambda: client.status() == psutil.STATUS_SLEEPING)
    # Linux gives the signal to this thread. So readline misses it, as while it echoes a key.
    os.kill(client.threads()[1].id, signal.SIGTSTP)
    shell.expect("suspended")
    shell.expect("> ")
    shell.write("\x04")
    wait_until(lambda: not client.is_running(), "its end")


# A shell with job control. It starts a command in the foreground, and brings it back there after
# the first Ctrl-Z. After the second it ends the command in the background, where a process must not
# touch the terminal.
JOB_CONTROL = """
import os, signal, sys, termios
mode = termios.tcgetattr(0)
signal.signal(signal.SIGTTOU, signal.SIG_IGN)
child = os.fork()
if not child:
    os.setpgid(0, 0)
    os.tcsetpgrp(0, os.getpid())
    signal.signal(signal.SIGTTOU, signal.SIG_DFL)
    os.execv(sys.executable, [sys.executable, *sys.argv[1:]])
for signals in ([signal.SIGCONT], [signal.SIGTERM, signal.SIGCONT]):
    os.waitpid(child, os.WUNTRACED)
    os.tcsetpgrp(0, os.getpgrp())
    termios.tcsetattr(0, termios.TCSANOW, mode)
    if signals == [signal.SIGCONT]:
        os.tcsetpgrp(0, child)
    print("suspended", flush=True)
    for signum in signals:
        os.kill(child, signum)
status = os.waitpid(child, os.WUNTRACED)[1]
print("ended with", os.WEXITSTATUS(status) if os.WIFEXITED(status) else "a stop", flush=True)
"""


@pytest.mark.parametrize("lab, more", ONE_SHOT_LABS)
def test_a_second_ctrl_c_does_not_interrupt_the_end_of_a_client(
    spawn, tmp_path, patched, lab, more
):
    (tmp_path / "source").touch()
    environment = patched(
        """
import builtins, os, signal
printed = print
def interrupted(*values, **options):
    os.kill(os.getpid(), signal.SIGINT)
    printed(*values, **options)
builtins.print = interrupted
"""
    )
    kind = socket.SOCK_DGRAM if more else socket.SOCK_STREAM
    with socket.socket(socket.AF_INET, kind) as server:
        server.bind(("127.0.0.1", 0))
        if not more:
            server.listen()
        target = f"127.0.0.1:{server.getsockname()[1]}"
        client = spawn(f"{lab}/client.py", target, *more, cwd=tmp_path, env=environment)
        if more:
            server.settimeout(30)
            server.recv(65535)
            client.interrupt()
        assert client.wait() == 130
    assert client.err.count("\n") == 1 and "interrupted" in client.err


@pytest.mark.parametrize("lab, more", ONE_SHOT_LABS)
def test_ctrl_c_ends_a_client_whose_output_is_not_read(spawn, tmp_path, patched, lab, more):
    (tmp_path / "source").touch()
    environment = patched(
        """
import builtins, sys, time
def wait(*values, **options):
    sys.stderr.write("writing\\n")
    sys.stderr.flush()
    time.sleep(20)
builtins.print = wait
"""
    )
    server = spawn(f"{lab}/server.py", 0, cwd=tmp_path)
    target = f"127.0.0.1:{server.port()}"
    client = spawn(f"{lab}/client.py", target, *more, cwd=tmp_path, env=environment)
    client.expect_err("writing")
    client.interrupt()
    assert client.wait(5) == (0 if more else 130)  # lab 1's file is saved


def test_ctrl_c_when_all_is_done_changes_no_exit_status(spawn, patched):
    environment = patched(
        """
import os, signal
class Late:
    def __del__(self, kill=os.kill, pid=os.getpid(), signum=signal.SIGINT):
        kill(pid, signum)  # at the very end of the process
late = Late()
"""
    )
    server = spawn("lab02_tcp_threads/server.py", 0, env=environment)
    client = spawn("lab02_tcp_threads/client.py", f"127.0.0.1:{server.port()}", env=environment)
    assert client.wait() == 0
    server.interrupt()
    assert server.wait(5) == 0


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
