"""A script's first contact with a peer that is slow, or that has another .proto."""

import socketserver
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import pass_time

# The server, the script that contacts it, what is typed there, and the answer.
# {0} to {3} are ports.
PAIRS = {
    "lab 3": (
        "lab03_zmq/server.py {0} {1} {2} {3}",
        "lab03_zmq/client.py {0} {1}",
        "gcd 4 6",
        "no worker takes",
    ),
    "lab 5": (
        "lab05_chord/Registry.py {0} 5",
        "lab05_chord/Client.py",
        "connect 127.0.0.1:{0}",
        "Connected to Registry",
    ),
    "node": (
        "lab05_chord/Registry.py {0} 5",
        "lab05_chord/Node.py 127.0.0.1:{0} 127.0.0.1:{1}",
        "",
        "assigned node_id=24",
    ),
}


@pytest.fixture
def contact_paused_server(spawn):
    """Return the server and the script of a pair, once the script has said that it waits."""

    def start(pair):
        ports = [free_port() for _ in range(4)]
        server_line, script_line, typed, _ = (text.format(*ports) for text in PAIRS[pair])
        server = spawn(*server_line.split())
        server.expect(str(ports[0]))
        server.pause()
        script = spawn(*script_line.split())
        script.send(typed)
        script.expect_err("is slow to answer")
        return server, script

    return start


@pytest.mark.parametrize("pair", PAIRS)
def test_a_script_waits_for_a_server_that_accepts_connections(contact_paused_server, pair):
    server, script = contact_paused_server(pair)
    pass_time(2)  # longer than a usual attempt to connect
    server.resume()
    script.expect(PAIRS[pair][-1])


@pytest.mark.parametrize("pair", PAIRS)
def test_the_wait_has_an_end(contact_paused_server, pair):
    _, script = contact_paused_server(pair)
    if pair == "node":
        assert script.wait(60) == 1 and "within 30 s" in script.err
    else:
        script.expect("not reachable|unavailable|does not answer")


@pytest.mark.parametrize("pair", PAIRS)
def test_ctrl_c_ends_the_wait(contact_paused_server, pair):
    _, script = contact_paused_server(pair)
    script.interrupt()
    assert script.wait(8) == 0 and script.err.count("\n") == 1


@pytest.mark.parametrize("pair", PAIRS)
def test_no_script_waits_for_a_server_that_hangs_up(spawn, pair):
    server = socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler)
    port = server.server_address[1]
    ports = port, (0 if pair == "node" else port)
    _, script_line, typed, _ = PAIRS[pair]
    with server, ThreadPoolExecutor(1) as pool:
        pool.submit(server.serve_forever)
        try:
            script = spawn(*script_line.format(*ports).split())
            script.send(typed.format(port))
            script.close_stdin()
            script.wait()
        finally:
            server.shutdown()
    assert str(port) in script.out + script.err and "slow" not in script.err


@pytest.fixture
def foreign_address():
    """Return the address of a gRPC server that has none of our services."""
    with ThreadPoolExecutor(1) as pool:
        server = grpc.server(pool)
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        yield f"127.0.0.1:{port}"
        server.stop(0).wait()


@pytest.mark.parametrize(
    "dialogue",
    [
        "lab06_raft/client.py; connect {}; getleader",
        "lab06_raft/client.py; connect {}; status",
        "lab06_raft/client.py --pipeline; connect {}; getval key",
        "lab06_raft/client.py; connect {}; cas key old new",
        "lab04_grpc/client.py {}; isprime 7",
        "lab05_chord/Client.py; connect {}",
        "lab05_chord/Node.py {} 127.0.0.1:0",
    ],
)
def test_a_server_with_another_proto_is_not_called_unavailable(spawn, foreign_address, dialogue):
    command, *lines = dialogue.format(foreign_address).split("; ")
    script = spawn(*command.split(), *(f"-c{line}" for line in lines))
    assert script.wait() == 1
    assert ".proto" in script.out + script.err and "unavailable" not in script.out
