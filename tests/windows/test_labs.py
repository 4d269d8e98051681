"""All labs on Windows: the assignments, ports that are in use, and lab 6's data directory."""

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from tests.windows.assignments import ASSIGNMENTS, raft_client, retry, stop, write_config

SCRIPTS = [
    path.relative_to(ROOT).as_posix()
    for path in sorted(ROOT.glob("lab0*/*.py"))
    if b'if __name__ == "__main__":' in path.read_bytes()
]


@pytest.mark.parametrize("script", SCRIPTS)
def test_a_script_prints_its_help(spawn, script):
    process = spawn(script, "--help")
    assert (process.wait(), process.err) == (0, "") and process.out.startswith("usage: ")


@pytest.mark.parametrize("scene", ASSIGNMENTS)
def test_the_assignment_holds(scene, spawn, tmp_path):
    scene(spawn, spawn, tmp_path)


@pytest.mark.parametrize(
    "command",
    [
        "lab01_udp/server.py {0}",
        "lab02_tcp_threads/server.py {0}",
        "lab03_zmq/server.py {0} {1} {2} {3}",
        "lab04_grpc/server.py {0}",
        "lab05_chord/Registry.py {0} 5",
        "lab06_raft/server.py 0",
        "lab06_raft/watch.py --port {3}",
    ],
)
def test_a_second_server_on_a_port_ends_with_one_line(spawn, tmp_path, command):
    words = command.format(*write_config(tmp_path), free_port()).split()
    port = spawn(*words, cwd=tmp_path).port()
    second = spawn(*words, cwd=tmp_path)
    assert second.wait() == 1
    assert second.err.count("\n") == 1 and f":{port}: Address already in use" in second.err


def test_lab6_has_its_values_after_all_servers_were_killed(spawn, tmp_path):
    ports = write_config(tmp_path)

    def start(id):
        return spawn("lab06_raft/server.py", id, "--data-dir", "мои данные", cwd=tmp_path)

    servers = [start(id) for id in range(3)]
    client = raft_client(spawn, ports[0])
    for k in range(20):
        retry(client, f"setval key{k} value{k}", "True")
    for server in servers:
        server.kill()
    servers = [start(id) for id in range(3)]
    terms = [int(server.expect(r"Term: (\d+)")[1]) for server in servers]
    assert sorted(terms)[1] > 0
    for k in range(20):
        retry(client, f"getval key{k}", f"value{k}")
    stop(*servers)
