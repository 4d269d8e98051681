"""The servers of the plain solutions, starters and examples: a taken port, a log, a config file."""

import re
import socket

import pytest

from labtools.common.ports import free_port, listens
from labtools.common.waiting import wait_until
from labtools.grading.loader import gaps
from labtools.lab_folder import server_ports
from tests.support.patches import EDITOR_S_CONSOLE
from tests.support.plain import compiled

SERVERS = {
    "1": "server.py {0}",
    "2": "server.py {0}",
    "3": "server.py {0} {1} {2} {3}",
    "4": "server.py {0}",
    "5": "Registry.py 127.0.0.1:{0} 5",
    "5 node": "Node.py 127.0.0.1:{1} 127.0.0.1:{0}",
    "6": "server.py 0",
    "6b": "server.py 0",
    "nim": "server.py {0}",
    "raft": "node.py 0",
}
SILENT = {"3", "nim", "raft"}


@pytest.fixture
def start(spawn, tmp_path, name, upto):
    """Return what starts the server, each time on `start.port`."""
    folder = compiled(name.split()[0], tmp_path)
    port = free_port(count=4)
    for path in folder.glob("*.py"):
        path.write_text(gaps.solved(path.read_text("utf-8"), upto), "utf-8")
    for path in folder.glob("*.conf"):
        path.write_text(f"0 127.0.0.1 {port}\n")
    if name == "5 node":
        spawn("lab05_chord/Registry.py", f"127.0.0.1:{port + 1}", 5).port()
    script, *arguments = SERVERS[name].format(*range(port, port + 4)).split()

    def start(**options):
        return spawn(folder / script, *arguments, **options)

    start.port = port
    start.folder = folder
    return start


@pytest.mark.parametrize("name, upto", [(name, 9) for name in SERVERS])
def test_a_second_server_on_a_port_ends_with_one_line(start, name):
    first = start()
    wait_until(lambda: first.out or listens(start.port), "the first server")
    second = start()
    assert (second.wait(), second.out) == (1, "")
    assert second.err.count("\n") == 1 and str(start.port) in second.err


@pytest.mark.parametrize(
    "name, upto",
    [(name, 9) for name in SERVERS if name not in SILENT] + [("1", 0), ("2", 0), ("6", 1)],
)
def test_a_line_reaches_the_log_while_the_server_runs(start):
    start().expect("Listening|assigned|The server starts")


@pytest.mark.parametrize("name, upto", [("6", 9), ("6b", 9), ("raft", 9)])
def test_a_config_may_have_comments_blank_lines_and_a_byte_order_mark(start):
    (config,) = start.folder.glob("*.conf")
    text = f"# id address port\r\n\r\n  # indented\r\n0 127.0.0.1 {start.port}  # the only one\r\n"
    config.write_bytes(text.encode("utf-8-sig") + "# Казань".encode("cp1251"))
    server = start()
    wait_until(lambda: listens(start.port) or not server.running, "the server")
    assert server.running and server_ports(config) == {0: start.port}


@pytest.mark.parametrize("name, upto", [(name, 9) for name in SERVERS if name not in SILENT])
def test_a_server_starts_in_the_console_of_an_editor(start, patched):
    start(env=patched(EDITOR_S_CONSOLE)).expect("Listening|assigned|The server starts")


@pytest.mark.parametrize("lab", ["1", "2", "3", "4", "5", "6"])
def test_a_script_without_its_arguments_prints_its_usage(spawn, tmp_path, lab):
    for path in compiled(lab, tmp_path).glob("*.py"):
        if "sys.argv" in path.read_text("utf-8"):
            command = re.search(r"python3 .*", path.read_text("utf-8"))[0]
            script = spawn(path)
            assert script.wait() == 1 and script.err == f"Usage: {command}\n"


@pytest.mark.parametrize("name, upto", [("4", 9)])
def test_the_client_of_lab_4_finds_a_server_that_was_down_for_long(spawn, start):
    client = spawn(start.folder / "client.py", f"127.0.0.1:{start.port}")
    client.send("reverse abc")
    client.expect("UNAVAILABLE")
    with socket.create_server(("127.0.0.1", start.port)) as listener:
        listener.settimeout(10)
        for _ in range(12):  # By default gRPC would wait for 2 minutes before the last of these.
            client.send("reverse abc")
            listener.accept()[0].close()
    start().expect("Listening")
    wait_until(lambda: client.send("reverse abc") or "cba" in client.out, "a reply")
