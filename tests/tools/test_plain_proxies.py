"""The plain solutions and their starters reach 127.0.0.1 although the environment names a proxy."""

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.support.plain import compiled


@pytest.fixture
def start(spawn, tmp_path, monkeypatch, lab):
    """Return a function that starts a script of the lab, behind a proxy that refuses all calls."""
    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{free_port()}")
    folder = compiled(lab, tmp_path)

    def start(script, *arguments):
        return spawn(folder / script, *arguments)

    start.folder = folder
    return start


@pytest.mark.parametrize("lab", ["4"])
def test_a_client_reaches_its_server(start):
    client = start("client.py", f"127.0.0.1:{start('server.py', 0).port()}")
    client.send("reverse abc")
    client.expect("cba")


@pytest.mark.parametrize("lab", ["5"])
def test_nodes_reach_the_registry_and_each_other(start):
    registry, *nodes = (f"127.0.0.1:{free_port()}" for _ in range(3))
    start("Registry.py", registry, 5).expect("Listening")
    for node in nodes:
        start("Node.py", registry, node).expect("assigned")
    client = start("Client.py")
    client.send(f"connect {nodes[0]}")
    client.expect("Connected to Node")


@pytest.mark.parametrize("lab", ["6", "6b", "6c"])
def test_raft_elects_a_leader_and_answers_a_client(start, lab):
    ports = [free_port(), free_port()]
    lines = [f"{number} 127.0.0.1 {port}\n" for number, port in enumerate(ports)]
    (start.folder / "config.conf").write_text("".join(lines))
    servers = [start("server.py", number) for number in range(len(ports))]
    wait_until(lambda: any("I am a leader" in server.out for server in servers), "a leader")
    client = start("client.py")
    if lab == "6c":
        client.send("setval city Kazan")
        client.expect("True")
    else:
        client.write(f"connect 127.0.0.1 {ports[0]}\ngetleader\n")
        servers[0].expect("Command from client: getleader")
