"""`labs ring FOLDER` and `labs cluster FOLDER` run a student's programs, also from a kit."""

import shutil
import signal
import socket

import psutil
import pytest

from labtools import lab_folder
from labtools.__main__ import main
from labtools.common.ports import free_port, listens
from labtools.common.waiting import wait_until
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.launcher import cli
from tests.support.releases import plain_of

pytestmark = pytest.mark.slow

# In place of a registry, a node or a server. It never flushes, and prints no line of the task.
LISTENS = """
import signal, socket, sys, time
own = [word for word in sys.argv if ":" in word] or [open("config.conf").readlines()[0]]
port = int(own[-1].replace(":", " ").split()[-1])
try:
    with socket.create_server(("127.0.0.1", port)):
        print("hello", *sys.argv[1:])
        time.sleep(60)
except KeyboardInterrupt:
    print("bye")
"""


@pytest.mark.parametrize("case", [str, str.lower])
def test_a_ring_starts_in_order_and_ends_in_the_reverse(start, tmp_path, case):
    write_missing({case("Registry.py"): LISTENS, case("Node.py"): LISTENS}, tmp_path)
    port = free_port(count=3)
    ring = start("ring", "-n", 2, tmp_path, "--port", port)
    ring.expect(rf"registry \| hello 127.0.0.1:{port} 5$")
    ring.expect(rf"node {port + 2} \| hello 127.0.0.1:{port} 127.0.0.1:{port + 2}$")
    ring.interrupt()
    assert ring.wait() == 0
    ended = [line.split("|")[0].strip() for line in ring.lines if line.endswith("| bye")]
    # The last node may have got its signal before it counted as ready, and then says nothing.
    assert ended[-2:] == [f"node {port + 1}", "registry"]


@pytest.mark.parametrize("is_sized", [False, True])
def test_a_cluster_has_the_folder_s_configuration_unless_options_ask(start, tmp_path, is_sized):
    config_port = free_port()
    option_port = free_port()
    write_missing({"server.py": LISTENS, "config.conf": f"7 127.0.0.1 {config_port}\n"}, tmp_path)
    options = ["-n", 1, "--port", option_port] if is_sized else []
    cluster = start("cluster", tmp_path, *options)
    cluster.expect("server 0 . hello 0" if is_sized else "server 7 . hello 7")
    assert (listens(config_port), listens(option_port)) == (not is_sized, is_sized)
    assert (tmp_path / "config.conf").read_text() == f"7 127.0.0.1 {config_port}\n"


def test_a_crash_at_the_start_is_shown_and_ends_all(start, tmp_path):
    write_missing({"Registry.py": LISTENS, "Node.py": "1 / 0"}, tmp_path)
    port = free_port(count=7)
    ring = start("ring", tmp_path, "--port", port)
    assert ring.wait() == 1 and not listens(port)
    assert f"node {port + 1} | ZeroDivisionError" in ring.out
    assert f"node {port + 1} ended during its start; stopping all programs" in ring.out


@pytest.mark.parametrize("again", [True, False])
def test_a_script_that_ignores_ctrl_c_is_killed_with_its_children(start, tmp_path, again):
    stubborn = "import os, signal\nfor n in 2, 15: signal.signal(n, signal.SIG_IGN)\n"
    write_missing({"server.py": f"{stubborn}os.system('sleep 60 &'){LISTENS}"}, tmp_path)
    cluster = start("cluster", tmp_path, "-n", 1, "--port", free_port())
    cluster.expect("hello")
    cluster.interrupt()

    def ctrl_c_kills():
        cluster.interrupt()
        return "is killed" in cluster.out

    if again:
        wait_until(ctrl_c_kills, "a Ctrl-C to count")
    cluster.wait()  # `sleep` would keep the pipe, and so the launcher, open
    assert "server 0 has not ended after Ctrl-C, and is killed" in cluster.out


@pytest.mark.parametrize(
    "line, reason",
    [
        ("ring absent", "there is no folder absent"),
        ("ring .", ". has no program of lab 5"),
        ("ring half", "half has no Node.py"),
        ("cluster .", "must have a line such as"),
        ("cluster . --port {port}", "is taken"),
    ],
)
def test_a_folder_that_cannot_run_is_one_line(tmp_path, monkeypatch, capsys, line, reason):
    monkeypatch.chdir(tmp_path)
    write_missing({"server.py": "", "config.conf": "0 127.0.0.1\n"}, tmp_path)
    write_missing({"Registry.py": ""}, tmp_path / "half")
    port = free_port(count=3)
    with socket.create_server(("127.0.0.1", port)):
        assert cli.main(line.format(port=port).split()) == 2
    (said,) = capsys.readouterr().err.splitlines()
    assert reason in said


def serving(port, head=""):
    """Return a script that listens on the port that this expression gives."""
    return (
        f"import os, socket, sys, time\n{head}\n"
        f"listener = socket.create_server(('127.0.0.1', int({port})))\n"
        "print('serves', listener.getsockname()[1], 'in', os.getcwd())\ntime.sleep(60)\n"
    )


def named(*options):
    added = "".join(f"parser.add_argument('--{option}', required=True)\n" for option in options)
    return f"import argparse\nparser = argparse.ArgumentParser()\n{added}args = parser.parse_args()"


REGISTRY = serving("sys.argv[1].split(':')[1]")
NODE = serving("sys.argv[2].split(':')[1]")
PROTO = 'syntax = "proto3"; message Empty {}'
STUBS = "try:\n    import chord_pb2, chord_pb2_grpc\nexcept ImportError:\n    sys.exit(1)\n"


def ring_with(head):
    return {"Registry.py": serving("sys.argv[1].split(':')[1]", head), "Node.py": NODE}


RINGS = {
    "port alone": {"Registry.py": serving("sys.argv[1]"), "Node.py": NODE},
    "own address first": {"Registry.py": REGISTRY, "Node.py": REGISTRY},
    "options": {"Registry.py": serving("args.port", named("port", "m")), "Node.py": NODE},
    "fixed port": {"Registry.py": serving("PORT", "PORT = 9999"), "Node.py": NODE},
    "other names": {"my_registry.py": REGISTRY, "chord_node.py": NODE},
    "a folder each": {"registry/main.py": REGISTRY, "node/node.py": NODE},
    "stubs in try": ring_with(STUBS) | {"chord.proto": PROTO},
    "proto in a subfolder": ring_with(STUBS) | {"protos/chord.proto": PROTO},
    "renamed proto": ring_with(STUBS) | {"ann.proto": PROTO},
    "broken stubs": ring_with(STUBS) | {"chord.proto": PROTO, "chord_pb2.py": "1 / 0"},
    "stray import": ring_with("from asyncio.windows_events import NULL"),
    "proxy": ring_with("assert 'http_proxy' not in os.environ and os.environ['OWN']"),
    "installed package": ring_with("import pytest"),
    "machine's name": ring_with("assert socket.gethostname() == 'localhost'"),
    "open input": ring_with("import select\nassert not select.select([0], [], [], 0)[0]"),
}


@pytest.mark.parametrize("habit", RINGS)
def test_a_ring_starts_with_the_habits_that_the_grader_knows(start, tmp_path, monkeypatch, habit):
    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{free_port()}")
    monkeypatch.setenv("OWN", "1")
    write_missing(RINGS[habit], tmp_path)
    port = free_port(count=2)
    ring = start("ring", tmp_path, "-n", 1, "--port", port)
    folder = ring.expect(rf"registry \| serves {port} in (.*)", 60)[1]
    ring.expect(rf"node {port + 1} \| serves {port + 1} ")
    assert folder.startswith(str(tmp_path)) == (habit not in ("fixed port", "stray import"))
    assert "Traceback" not in ring.out
    kept = {name: text for name, text in RINGS[habit].items() if "_pb2" not in name}
    assert {name: (tmp_path / name).read_text() for name in kept} == kept


def reading(config, number="sys.argv[1]", head=""):
    return serving(f"open({config}).readlines()[int({number})].split()[2]", head)


SERVERS = {
    "file first": reading("sys.argv[1]", "sys.argv[2]"),
    "options": reading("args.config", "args.id", named("id", "config")),
    "capital letter": reading("'Config.conf'"),
    "beside the script": reading("os.path.dirname(__file__) + '/config.conf'"),
    "folder above": reading("'../config.conf'"),
}


@pytest.mark.parametrize("is_sized", [False, True])
@pytest.mark.parametrize("habit", SERVERS)
def test_a_cluster_starts_with_the_habits_that_the_grader_knows(start, tmp_path, habit, is_sized):
    config_port = free_port(count=2)
    option_port = free_port(count=2)
    config = f"0 127.0.0.1 {config_port}\n1 127.0.0.1 {config_port + 1}\n"
    name = "server/server.py" if habit == "folder above" else "server.py"
    write_missing({name: SERVERS[habit], "config.conf": config}, tmp_path)
    options = ["-n", 2, "--port", option_port] if is_sized else []
    cluster = start("cluster", tmp_path, *options)
    first_port = option_port if is_sized else config_port
    cluster.expect(rf"server 1 \| serves {first_port + 1} ", 60)
    assert (tmp_path / "config.conf").read_text() == config


def test_servers_that_ignore_the_configuration_keep_their_ports(start, tmp_path):
    port = free_port(count=2)
    write_missing({"server.py": serving(f"{port} + int(sys.argv[1])")}, tmp_path)
    cluster = start("cluster", tmp_path, "-n", 2, "--port", free_port(count=2))
    cluster.expect(rf"ports: {port}, {port + 1}", 60)
    cluster.expect(rf"server 1 \| serves {port + 1} ")


def test_a_signal_during_the_trial_leaves_no_script_running(start, tmp_path):
    told = tmp_path / "pid"
    script = f"import os, time\nprint(os.getpid(), file=open({str(told)!r}, 'w'), flush=True)\n"
    write_missing({"server.py": f"{script}time.sleep(60)"}, tmp_path / "lab")
    cluster = start("cluster", tmp_path / "lab", "-n", 1, "--port", free_port())
    wait_until(lambda: told.exists() and told.read_text(), "the server to start")
    cluster.signal(signal.SIGTERM)
    assert cluster.wait() == 0 and not psutil.pid_exists(int(told.read_text()))


def test_only_stubs_that_are_imported_and_missing_or_old_are_compiled(tmp_path):
    empty = 'syntax = "proto3";'
    write_missing({"a.proto": empty, "b.proto": empty, "server.py": "import a_pb2"}, tmp_path)
    assert [lab_folder.compile_protos(tmp_path) for _ in range(2)] == [["a.proto"], []]
    with open(tmp_path / "a_pb2.py", "a") as stub:
        stub.write("# as a full solution ends it\n")
    assert lab_folder.compile_protos(tmp_path) == []
    (tmp_path / "a.proto").write_text("wrong")
    with pytest.raises(lab_folder.NotRunnable, match="a.proto"):
        lab_folder.compile_protos(tmp_path)


@pytest.mark.parametrize("release", ["", "fd99408"])
@pytest.mark.parametrize("what, lab, count", [("ring", 5, 3), ("cluster", 6, 2)])
def test_a_kit_runs_a_solved_starter(start, tmp_path, release, what, lab, count):
    main(["kit", str(tmp_path), "--labs", str(lab)])
    assert f"python -m labtools {what} lab{lab}" in (tmp_path / "README.md").read_text()
    if release:
        shutil.copytree(plain_of(release, lab), tmp_path / "mine")
    else:
        write_missing(starter(lab, 9), tmp_path / "mine")
    port = free_port(count=count)
    process = start(what, "mine", "-n", 2, "--port", port, cwd=tmp_path)
    process.expect("I am a leader" if lab == 6 else rf"node {port + 2} \| .*\b26\b.*successor", 60)
    ports = range(port, port + count)
    wait_until(lambda: all(map(listens, ports)), "all listen")
    process.interrupt()
    process.wait()
    assert not any(map(listens, ports))
