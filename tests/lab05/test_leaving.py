"""Lab 5, a real ring that nodes join and leave: keys are handed over, and what is not is said."""

import re
import signal

from labtools.common.waiting import pass_time, wait_until
from tests.lab05.ring import Ring, assert_all_found, load, save_some


def test_keys_move_to_a_node_that_joins_and_back_when_it_leaves(spawn):
    ring = Ring(spawn, 1)
    client = spawn("lab05_chord/Client.py")

    def ask(node, line):
        client.write(f"connect 127.0.0.1:{node.port}\n{line}\n")
        return client.expect("^Connected to Node\n(.+)$")[1]

    first = ring.nodes[0]
    assert ask(first, "save Moscow x") == "True, Moscow is saved in node 24"
    second = ring.join()
    wait_until(lambda: ask(second, "find Moscow") == "True, Moscow is saved in node 26", "a move")
    second.interrupt()
    assert second.wait(5) == 0
    wait_until(lambda: ask(first, "find Moscow") == "True, Moscow is saved in node 24", "a return")
    assert ring.ask("get_info") == [f"24: 127.0.0.1:{first.port}"]


def test_joining_and_leaving_under_load_loses_and_doubles_nothing(spawn, rpc):
    ring = Ring(spawn, 3)
    with load(rpc, ring) as clients:
        for _ in range(2):
            ring.join()
            leaver = ring.nodes.pop(0)
            leaver.interrupt()
            assert leaver.wait(20) == 0  # on a busy machine it may say that it is still at it
        wait_until(lambda: min(client.count for client in clients) > 30, "some load")


def test_values_of_many_megabytes_are_kept_and_handed_over(spawn):
    ring = Ring(spawn, 2)
    text = "ö" * 3_000_000
    assert ring.ask(f"save big {text}", at=ring.nodes[0])[0].startswith("True, big is saved")
    ring.join()
    ring.nodes[0].interrupt()
    assert ring.nodes[0].wait(5) == 0
    assert ring.ask("get big", at=ring.nodes[2])[1] == text


def test_the_first_node_hands_all_over_to_the_second_that_has_just_joined(spawn, rpc):
    ring = Ring(spawn, 1)
    keys = save_some(rpc, ring, 1000)
    first = ring.nodes.pop()
    ring.join()
    first.interrupt()
    assert (first.wait(), first.err) == (0, "")
    assert_all_found(rpc, ring, keys)


def test_neighbours_that_leave_at_once_lose_nothing(spawn, rpc):
    ring = Ring(spawn, 6)
    keys = save_some(rpc, ring, 200)
    leaving, ring.nodes = ring.nodes[:5], ring.nodes[5:]
    for node in leaving:
        node.interrupt()
    assert [node.wait() for node in leaving] == [0] * 5
    assert_all_found(rpc, ring, keys)


def test_the_last_node_says_how_many_keys_go_with_it(spawn, rpc):
    ring = Ring(spawn, 1)
    save_some(rpc, ring, 3)
    ring.nodes[0].interrupt()
    assert ring.nodes[0].wait() == 0
    assert ring.nodes[0].err == (
        "Node.py: this was the last node of the ring, so no node can take over its keys;"
        " number of keys lost: 3\n"
    )


def test_a_node_that_leaves_without_a_registry_says_so_and_loses_nothing(spawn, rpc):
    ring = Ring(spawn, 4)
    wait_until(lambda: rpc.is_whole(ring), "all nodes to be in sync")
    keys = save_some(rpc, ring)
    ring.registry.kill()
    leaver = ring.nodes.pop(0)
    leaver.interrupt()
    assert leaver.wait() == 0
    *_, last = leaver.err.splitlines()  # a slow one says before how much is left
    problem = "this node cannot deregister, as its ring has no registry at"
    assert re.fullmatch(f"Node.py: {problem} .*; its keys are .*", last)
    ring.start_registry()
    assert_all_found(rpc, ring, keys)


def test_a_second_ctrl_c_ends_a_node_that_waits_for_a_neighbour_and_says_what_it_gives_up(
    spawn, rpc
):
    ring = Ring(spawn, 2)
    wait_until(lambda: rpc.is_whole(ring), "both nodes to be in sync")
    save_some(rpc, ring, 10)
    other, node = ring.nodes
    other.pause()
    node.interrupt()
    handoff = r"handing over keys: \d+ left to send to node 24"
    node.expect_err(f"Node.py: still {handoff}; Ctrl-C ends it at once")
    node.interrupt()
    assert node.wait() == 1
    assert re.search(
        f"Node.py: ended while {handoff}; this node had not finished leaving the ring,"
        " so its keys survive only if other nodes have copies of them\n$",
        node.err,
    )
    other.resume()


def test_a_ring_that_ends_with_its_registry_says_how_many_keys_go_with_it(spawn, rpc):
    """As when Ctrl-C ends them all in one terminal."""
    ring = Ring(spawn, 4)
    wait_until(lambda: rpc.is_whole(ring), "all nodes to be in sync")
    save_some(rpc, ring, 20)
    for script in (ring.registry, *ring.nodes):
        script.interrupt()
    assert [node.wait() for node in ring.nodes] == [0] * 4
    last = (
        "Node.py: this was the last node of the ring, so no node can take over its keys;"
        " number of keys lost: 20\n"
    )
    assert "".join(node.err for node in ring.nodes).count(last) == 1


def test_ctrl_c_after_all_is_handed_over_gives_up_nothing(spawn, rpc, patched):
    """The process still waits for the last answers to its clients."""
    environment = patched(
        """
import os, signal, asyncio
os.environ["GRPC_VERBOSITY"] = "NONE"
import grpc
new_server = grpc.aio.server
def server(**options):
    made = new_server(**options)
    async def interrupted(grace, stop=made.stop):
        os.kill(os.getpid(), signal.SIGINT)
        await asyncio.sleep(1)
        print("interrupted", flush=True)
        await stop(grace)
    made.stop = interrupted
    return made
grpc.aio.server = server
"""
    )
    ring = Ring(spawn, 1)
    keys = save_some(rpc, ring, 10)
    leaver = ring.start_node(env=environment)
    leaver.expect("assigned")
    wait_until(lambda: rpc.is_whole(ring), "both to be in sync")
    leaver.interrupt()
    assert (leaver.wait(), leaver.err, leaver.lines[-1]) == (0, "", "interrupted")
    assert_all_found(rpc, ring, keys)


def test_all_nodes_may_leave_at_once(spawn):
    ring = Ring(spawn, 5)
    for node in ring.nodes:
        node.interrupt()
        node.interrupt()
    for node in ring.nodes:
        assert node.wait(5) == 0
        # On a busy machine it may say that it is still at it.
        assert all(line.startswith("Node.py: still ") for line in node.err.splitlines())
    wait_until(lambda: ring.ask("get_info") == [], "an empty ring")


def test_neither_a_doubled_signal_nor_a_closed_window_cuts_a_handoff_short(spawn, rpc):
    ring = Ring(spawn, 2)
    wait_until(lambda: rpc.is_whole(ring), "both nodes to be in sync")
    keys = save_some(rpc, ring, 10)
    other, node = ring.nodes
    other.pause()
    for signum in (signal.SIGHUP, signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        node.signal(signum)
        pass_time(0.02)  # or the system would merge equal signals
    node.expect_err("still handing over keys")
    node.signal(signal.SIGHUP)
    pass_time(0.1)  # enough for it to end
    other.resume()
    assert node.wait() == 0
    assert_all_found(rpc, ring, keys)
