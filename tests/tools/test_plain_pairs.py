"""A plain solution and the full one have one wire: either client works with the other server."""

import functools
import random
import re
import socket

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from grpc_tools import protoc

from labtools.catalog import full_folder, plain_folder
from labtools.common.ports import free_port, listens
from labtools.common.relay import UdpRelay
from labtools.common.waiting import wait_until
from tests.support.plain import compiled

# Chord's nodes do not mix in one ring: the full ones move keys as replicas, by other calls.
HANDOFF = re.compile(r"chord\.(NodeService\.(hand_over|take_over|poll_now)|Arc\.\w+)")


def declarations(folder, tmp_path):
    """Return the fields and the RPCs of a folder's .proto file, by their full names."""
    (proto,) = folder.glob("*.proto")
    out = tmp_path / "descriptors"
    assert protoc.main(["protoc", f"-I{folder}", f"-o{out}", str(proto)]) == 0
    (file,) = FileDescriptorSet.FromString(out.read_bytes()).file
    groups = [(message.name, message.field) for message in file.message_type]
    groups += [(service.name, service.method) for service in file.service]
    found = {f"{file.package}.{name}.{part.name}": part for name, parts in groups for part in parts}
    return found | {"file": proto.name}


@pytest.mark.parametrize("lab", ["4", "5", "6", "6b", "6c"])
def test_a_plain_proto_is_a_subset_of_the_full_one(lab, tmp_path):
    plain = declarations(plain_folder(lab), tmp_path)
    whole = declarations(full_folder(lab), tmp_path)
    shared = {name: part for name, part in plain.items() if not HANDOFF.fullmatch(name)}
    assert shared == {name: whole.get(name) for name in shared}


def test_labs_6b_and_6c_have_the_servers_of_the_labs_before():
    def code(lab, name):
        return (plain_folder(lab) / name).read_text("utf-8")

    assert code("6b", "election.py") == code("6c", "election.py") == code(6, "server.py")
    assert code("6c", "replication.py") == code("6b", "server.py")


@pytest.fixture(params=["plain client", "plain server"])
def pair(request, spawn, tmp_path):
    """Return a function that gives two others for a lab: one starts servers, one clients."""

    def starter(folder):
        return lambda script, *args: spawn(folder / script, *args, cwd=tmp_path)

    def of(lab):
        both = starter(full_folder(lab)), starter(compiled(lab, tmp_path))
        return both if request.param == "plain client" else both[::-1]

    return of


def serving(server, *args, port):
    server(*args)
    wait_until(lambda: listens(port), "the server to listen")


def ask(client, line, answer):
    client.send(line)
    return client.expect(f"{answer}$")


def test_lab_1_copies_a_file_over_a_bad_network(pair, tmp_path):
    server, client = pair("1")
    port = free_port(socket.SOCK_DGRAM)
    data = random.Random(0).randbytes(70_000) + b" | "
    (tmp_path / "file").write_bytes(data)
    server("server.py", port).expect("Listening")
    with UdpRelay(port, loss=0.02, duplicate=0.2, reorder=0.3) as relay:
        assert client("client.py", f"127.0.0.1:{relay.port}", "file", "a copy").wait() == 0
    assert (tmp_path / "a copy").read_bytes() == data


def test_lab_2_tells_the_primes(pair):
    server, client = pair("2")
    port = free_port()
    serving(server, "server.py", port, port=port)
    asking = client("client.py", f"127.0.0.1:{port}")
    assert asking.wait() == 0
    verdicts = re.findall(r"(?m)^(\d+) is (prime|not prime)$", asking.out)
    assert len(verdicts) == 12
    composite = [int(number) for number, verdict in verdicts if verdict == "not prime"]
    assert composite == [15492810, 15522343, 1550784]


@pytest.mark.parametrize("workers_go_with", ["server", "client"])
def test_lab_3_answers_both_commands(pair, workers_go_with):
    server, client = pair("3")
    ports = [free_port() for _ in range(4)]
    serving(server, "server.py", *ports, port=ports[-1])
    worker = server if workers_go_with == "server" else client
    for script in "prime.py", "gcd.py":
        worker(script, *ports[2:])
    asking = client("client.py", *ports[:2])

    def is_answered(line, answer):
        """Send the line again if need be: it is lost until its worker has subscribed."""
        if answer in asking.out:
            return True
        asking.send(line)
        return False

    for line, answer in ("isprime 17", "17 is prime"), ("gcd 12 18", "gcd for 12 18 is 6"):
        wait_until(functools.partial(is_answered, line, answer), answer)


def test_lab_4_reverses_splits_and_streams(pair):
    server, client = pair("4")
    port = free_port()
    serving(server, "server.py", port, port=port)
    asking = client("client.py", f"127.0.0.1:{port}")
    ask(asking, "reverse Good morning", 'message: "gninrom dooG"')
    ask(asking, "split one two", 'number: 2\nparts: "one"\nparts: "two"')
    ask(asking, "isprime 3 10", "3 is prime\n10 is not prime")


def test_lab_5_saves_gets_and_removes(pair):
    server, client = pair("5")
    port = free_port()
    registry = f"127.0.0.1:{port}"
    nodes = [f"127.0.0.1:{free_port()}" for _ in range(2)]
    serving(server, "Registry.py", registry, 5, port=port)
    for node in nodes:
        server("Node.py", registry, node).expect("assigned")
    asking = client("Client.py")
    ask(asking, f"connect {registry}", "Connected to Registry")
    ask(asking, "get_info", f"24: {nodes[0]}\n26: {nodes[1]}")
    ask(asking, f"connect {nodes[1]}", "Connected to Node")
    ask(asking, "get_info", f"Node id: 26\nFinger table:\n24: {nodes[0]}")
    ask(asking, 'save "Kazan" on the Volga', "True, Kazan is saved in node 24")
    ask(asking, "get Kazan", "True, Kazan is saved in node 24\non the Volga")
    ask(asking, "remove Kazan", "True, Kazan is removed from node 24")
    ask(asking, "find Kazan", "False, Kazan does not exist in node 24")


@pytest.mark.parametrize("lab", ["6", "6b"])
def test_lab_6_names_its_leader_stores_and_sleeps(pair, tmp_path, lab):
    server, client = pair(lab)
    port = free_port()
    (tmp_path / "config.conf").write_text(f"7 127.0.0.1 {port}\n")
    leader = server("server.py", 7)
    leader.expect("I am a leader")
    asking = client("client.py")
    asking.send(f"connect 127.0.0.1 {port}")
    ask(asking, "getleader", f"7 127.0.0.1:{port}")
    if lab == "6b":
        ask(asking, "getval river", "None")
        ask(asking, "setval river Volga", "True")
        ask(asking, "getval river", "Volga")
    asking.send("suspend 60")
    leader.expect("Sleeping for 60 seconds")
    ask(asking, "getleader", f"The server 127.0.0.1:{port} is unavailable.*")


@pytest.fixture
def three(request, spawn, tmp_path):
    """Start a plain lab 6b or 6c; return its servers, their ports, and a function to start more."""
    folder = compiled(getattr(request, "param", "6b"), tmp_path)
    ports = [free_port() for _ in range(3)]
    lines = (f"{i} 127.0.0.1 {port}\n" for i, port in enumerate(ports))
    (folder / "config.conf").write_text("".join(lines))

    def start(script, *arguments):
        return spawn(folder / script, *arguments, cwd=folder)

    return [start("server.py", i) for i in range(3)], ports, start


def answers(client, port, line, wanted):
    """Repeat a command at a server until it gets this answer."""

    def is_given():
        client.send(f"connect 127.0.0.1 {port}")
        client.send(line)
        return client.expect(r"> > (\S+).*\n")[1] == wanted

    wait_until(is_given)


def test_lab_6b_shows_a_write_whose_leader_has_gone_to_sleep_at_once(three):
    _, ports, start = three
    client = start("client.py")
    answers(client, ports[0], "setval first write", "True")
    client.send("getleader")
    leader = int(client.expect(r"> (\d) 127")[1])
    client.send(f"connect 127.0.0.1 {ports[leader]}\nsetval river Volga\nsuspend 60")
    client.expect("True")
    for port in set(ports) - {ports[leader]}:
        answers(client, port, "getval river", "Volga")


@pytest.mark.parametrize("three", ["6c"], indirect=True)
def test_two_clients_of_lab_6c_count_exactly_while_each_server_is_killed(three):
    servers, _, start = three
    clients = start("client.py"), start("client.py")
    for number, server in enumerate(servers):
        for client in clients:
            client.send("count total 1\ncount total 4\ngetval nothing")
        clients[0].expect(r"\d\n")
        server.kill()
        for client in clients:
            client.expect("None")
        start("server.py", number)
    ask(clients[0], "getval total", "30")


def test_lab_6b_refills_a_follower_with_more_than_one_message_can_carry(three):
    servers, ports, start = three
    client = start("client.py")
    servers[2].kill()
    for number in range(12):
        answers(client, ports[0], f"setval key{number} {'x' * 400_000}", "True")
    answers(client, ports[0], "setval river Volga", "True")
    start("server.py", 2)
    answers(client, ports[2], "getval river", "Volga")


@pytest.mark.parametrize(
    "lab, script, lines",
    [
        ("4", "client.py {}", "reverse a\n"),
        ("5", "Client.py", "connect {}\n"),
        ("6", "client.py", "connect {}\ngetleader\n"),
        ("6b", "client.py", "connect {}\ngetval a\n"),
    ],
)
def test_a_plain_client_shows_the_code_of_a_failed_call(spawn, tmp_path, lab, script, lines):
    address = f"127.0.0.1:{free_port()}"
    name, *arguments = script.format(address).split()
    client = spawn(compiled(lab, tmp_path) / name, *arguments)
    client.write(lines.format(address))
    client.close_stdin()
    assert client.wait() == 0
    assert "UNAVAILABLE" in client.out and "RpcError" not in client.out + client.err
