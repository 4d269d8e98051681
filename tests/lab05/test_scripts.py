"""Lab 5, the real scripts: addresses, output and the end."""

import re
import signal

from labtools.common.ports import free_port, listens
from labtools.common.waiting import pass_time, wait_until
from tests.lab05.example import EXAMPLE
from tests.lab05.ring import Ring, assert_all_found, save_some
from tests.support.relays import TcpRelay


def test_a_full_ring_works_and_admits_no_other_node(spawn, rpc):
    ring = Ring(spawn, 4, m=2)
    assert_all_found(rpc, ring, save_some(rpc, ring, 12))
    fifth = ring.start_node()
    assert fifth.wait() == 1
    assert fifth.out == "" and "full" in fifth.err and len(fifth.err.splitlines()) == 1
    killed = ring.nodes[2]
    killed.kill()
    ring.start_node(killed.port).expect("assigned node_id")


def test_a_node_without_a_registry_gives_up_soon(spawn):
    own = free_port()
    node = spawn("lab05_chord/Node.py", f"127.0.0.1:{free_port()}", f"127.0.0.1:{own}")
    wait_until(lambda: listens(own) or not node.running)  # next it asks the registry
    assert node.wait(6) == 1
    assert node.out == "" and "no registry" in node.err and len(node.err.splitlines()) == 1


def test_a_node_whose_port_is_taken_registers_nowhere(spawn, lone_ring):
    address = f"127.0.0.1:{lone_ring.nodes[0].port}"
    node = spawn("lab05_chord/Node.py", lone_ring.address, address)
    assert node.wait() == 1
    assert address in node.err and len(node.err.splitlines()) == 1
    assert lone_ring.ask("get_info") == [f"24: {address}"]
    registry = spawn("lab05_chord/Registry.py", lone_ring.address, 5)
    assert registry.wait() == 1
    assert lone_ring.address in registry.err and len(registry.err.splitlines()) == 1


def test_port_0_is_any_port_and_is_named(spawn):
    registry = spawn("lab05_chord/Registry.py", "0", 5)
    address = f"127.0.0.1:{registry.port()}"
    node = spawn("lab05_chord/Node.py", address, "127.0.0.1:0")
    port = node.port()
    node.expect("assigned node_id=24, successor_id=24, predecessor_id=24")
    client = spawn("lab05_chord/Client.py")
    client.send(f"connect {address}")
    client.send("get_info")
    client.expect(f"24: 127.0.0.1:{port}")
    client.close_stdin()
    assert client.wait() == 0


def test_others_reach_a_node_by_what_it_announces(spawn, rpc):
    """On all addresses, and behind a relay as behind NAT."""
    ring = Ring(spawn, 1)
    inside = free_port()
    with TcpRelay(inside) as relay:
        outside = f"127.0.0.1:{relay.port}"
        hidden = spawn(
            "lab05_chord/Node.py", ring.address, f"0.0.0.0:{inside}", "--announce", outside
        )
        open_to_all = spawn(
            "lab05_chord/Node.py", ring.address, "0.0.0.0:0", "--announce", "localhost:0"
        )
        port = open_to_all.port()
        for node in (hidden, open_to_all):
            node.expect("assigned .*")
        addresses = {line.split(": ")[1] for line in ring.ask("get_info")}
        first = ring.nodes[0]
        assert addresses == {f"127.0.0.1:{first.port}", outside, f"localhost:{port}"}
        keys = save_some(rpc, ring, 20)
        assert_all_found(rpc, ring, keys)
        owners = {rpc.node(first).find(rpc.KeyRequest(key=k), timeout=15).node_id for k in keys}
        assert len(owners) == 3
        for node in (open_to_all, hidden, first):
            node.interrupt()
            assert node.wait() == 0


def test_a_node_that_others_cannot_reach_is_refused(spawn):
    ring = Ring(spawn, 1)
    nothing = f"127.0.0.1:{free_port()}"
    node = spawn("lab05_chord/Node.py", ring.address, "127.0.0.1:0", "--announce", nothing)
    assert node.wait() == 1
    advice = "announce an address at which it does, or check the firewall"
    reason = f"this node does not answer at {nothing}: {advice}"
    assert node.err == f"Node.py: {reason}\n"
    ring.join()


def test_nodes_that_join_at_once_and_the_registry_print_the_same_lines(spawn):
    ring = Ring(spawn, 0)
    nodes = [ring.start_node() for _ in range(5)]
    printed = [node.expect("assigned .*")[0] for node in nodes]

    def lines_of_the_registry():
        lines = [line for line in ring.registry.lines if line.startswith("assigned")]
        return len(lines) == len(nodes) and lines

    lines = wait_until(lines_of_the_registry)
    assert sorted(lines) == sorted(printed)
    members = []  # in the order of the lines each follows from those before it
    for line in lines:
        id, successor, predecessor = map(int, re.findall(r"=(\d+)", line))
        members.append(id)
        circle = sorted(members)
        at = circle.index(id)
        assert successor == circle[(at + 1) % len(circle)], lines
        assert predecessor == circle[at - 1], lines
    assert sorted(members) == sorted(EXAMPLE[:5])


def test_a_node_waits_for_a_registry_that_starts_a_little_later(spawn):
    """It waits for 2.5 s, in which a busy machine starts no process."""
    ring, own = Ring(spawn, 0), free_port()
    with TcpRelay(free_port()) as relay:
        node = spawn("lab05_chord/Node.py", f"127.0.0.1:{relay.port}", f"127.0.0.1:{own}")
        wait_until(lambda: listens(own))  # next it asks the registry
        pass_time(0.3)
        relay.server = "127.0.0.1", ring.port
        node.expect("assigned node_id=24, .*")


def test_ctrl_c_ends_everything_soon(spawn):
    ring = Ring(spawn, 3)
    client = spawn("lab05_chord/Client.py", tty=True)
    client.expect("> ")
    client.send(f"connect 127.0.0.1:{ring.nodes[0].port}")
    client.expect("Connected to Node")
    for script in (client, *ring.nodes, ring.registry):
        script.interrupt()
        assert script.wait(5) == 0
        assert "Traceback" not in script.err


def test_output_without_a_reader_stops_no_server(spawn):
    """As with `python3 Registry.py ... | head -1`."""
    port = free_port()
    registry = spawn("lab05_chord/Registry.py", port, 5, head=1)
    registry.port()
    registry.out_stream.join(5)
    for _ in range(2):
        node = spawn("lab05_chord/Node.py", f"127.0.0.1:{port}", f"127.0.0.1:{free_port()}")
        node.expect("assigned")
    registry.signal(signal.SIGTERM)
    assert registry.wait(5) == 0
    assert registry.err == ""
