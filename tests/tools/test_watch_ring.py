"""`labs ring --watch`, without a browser."""

import re

import psutil
import pytest

from labtools.common.waiting import pass_time, wait_until
from tests.tools.watched import PASSES_THE_ID, plain


def test_a_quoted_key_does_not_end_the_judging_of_other_keys(watch, tmp_path):
    forgets = "Node.py", "self.texts[key] = request.text", "pass"
    strips = "Node.py", "key.encode()", "key.strip().encode()"
    run = watch("ring", plain(tmp_path, "lab5", forgets, strips), count=2)
    run.shows("verdict", "Nothing found")
    node = f"node on {run.port + 1}"
    for key in '"a"', "o\t", "b":  # With its tab, o would belong to the other node.
        run.send(node, "save", key=key, text="river")
    run.send(node, "find", key="b")
    run.shows("findings", "^R11 is broken: find b")


def test_a_registry_that_leaves_out_a_finger_breaks_r6(watch, tmp_path):
    only_successor = "Registry.py", "range(self.m)", "range(1)"
    run = watch("ring", plain(tmp_path, "lab5", only_successor), count=4)
    run.shows("findings", r"R6 is broken: the registry's reply to node \d+ lacks its finger")


def test_a_node_that_saves_every_key_itself_breaks_r9(watch, tmp_path):
    greedy = "Node.py", "if between(k, self.predecessor.id, self.me.id):", "if True:"
    run = watch("ring", plain(tmp_path, "lab5", greedy), count=2)
    run.shows("heads", "node 26")
    client = run.client(2)

    def is_found():
        for line in ('save "a" text', "remove a"):
            client.send(line)
            client.expect("True")
        pass_time(0.5)
        return run.text("findings")

    assert "no call has gone to node 24" in wait_until(is_found)


def test_a_request_that_loops_is_ended_and_its_first_wrong_hop_is_marked(watch, tmp_path):
    run = watch("ring", plain(tmp_path, "lab5", PASSES_THE_ID), count=6)
    run.shows("heads", "node 25")
    client = run.client(1)

    def is_found():
        client.send("find x")  # Its id is 25.
        pass_time(1)
        return run.text("findings")

    assert "route 24 → 26 Thick red: hop 1 is wrong" in wait_until(is_found)
    run.shows("rows", "node 24 cannot reach the owner")
    assert psutil.Process(run.script.pid).num_threads() < 400


def test_a_cut_also_ends_polls_that_are_streams(watch, tmp_path):
    edits = [
        ("chord.proto", "returns (HeartbeatReply)", "returns (stream HeartbeatReply)"),
        ("Registry.py", "pass\n            return reply\n", "pass\n        yield reply\n"),
        ("Registry.py", "                return reply", "                return (yield reply)"),
        ("Node.py", "reply = self.registry.populate", "[reply] = self.registry.populate"),
    ]
    run = watch("ring", plain(tmp_path, "lab5", *edits), count=1)
    run.shows("rows", "assigned node_id=24")
    run.do("cut")
    run.shows("rows", r"populate_finger_table \(lost\)")


@pytest.mark.parametrize("lab", ["lab5", None], ids=["plain", "full"])
def test_a_right_ring_shows_its_routes_and_breaks_no_rule(watch, tmp_path, lab):
    folder = plain(tmp_path, lab) if lab else None
    run = watch("ring", folder, count=4)
    run.shows("heads", "node 16")
    pass_time(3)  # Until the nodes have polled twice, nothing is judged.
    clients = [run.client(1), run.client(2)]
    for key in "cfilorux":
        for client in clients:  # Their calls overlap, and the full solution would batch them.
            client.send(f'save "{key}" text')
    for client in clients:
        client.expect(r"\bx\b.* node 26")
    clients[0].send("find b")  # Its id is 3.
    run.shows("state", "its owner is node 16.* route 24 (→ 2 )?→ 16")
    assert not run.text("findings") and not re.search(r"(?i)batch", run.text("rows"))


def test_an_extra_rpc_with_a_similar_name_is_not_taken_for_the_task_s(watch, tmp_path):
    poll = "reply = self.registry.populate"
    register = "    def register("
    edits = [
        ("chord.proto", "rpc register(", "rpc unregistered(Empty) returns (Empty); rpc register("),
        ("Registry.py", register, f"    def unregistered(self, it, _): return it\n{register}"),
        ("Node.py", poll, f"self.registry.unregistered(pb.Empty()); {poll}"),
    ]
    run = watch("ring", plain(tmp_path, "lab5", *edits), count=1)
    run.shows("rows", "assigned node_id=24")
    run.client(1).send("find b")
    run.shows("state", "its owner is node 24")


def test_two_clients_whose_keys_begin_with_the_same_word_break_no_rule(watch, tmp_path):
    run = watch("ring", plain(tmp_path, "lab5"), count=4)
    run.shows("verdict", "Nothing found")
    clients = [run.client(1), run.client(1)]
    orders = "abcdefghijklmnopqrstuvwxy", "yxwvutsrqponmlkjihgfedcba"
    for client, letters in zip(clients, orders, strict=True):
        for letter in letters + "z":
            client.send(f'save "old {letter}" text')
    for client in clients:
        client.expect("old z", timeout=30)
    pass_time(1)
    assert not run.text("findings")


@pytest.mark.parametrize("button", ["leave", "kill"])
def test_a_key_may_be_lost_in_a_crash_but_not_in_a_leave(watch, tmp_path, button):
    run = watch("ring", plain(tmp_path, "lab5", ("Node.py", ", texts=self.texts", "")), count=2)
    owner = f"node on {run.port + 1}"
    other = f"node on {run.port + 2}"
    run.shows("verdict", "Nothing found")
    assert "True" in run.send(other, "save", key="a", text="river")
    run.send(other, "find", key="a")
    run.shows("rows", "find reply")
    pass_time(0.5)
    run.do("press", button=button, lane=owner)
    run.shows("verdict", "(?i)nothing is judged")
    run.shows("verdict", "Nothing found|does not cover a crash")
    assert "True" not in run.send(other, "find", key="a")
    if button == "leave":
        run.shows("findings", 'R11 is broken: find a .* False .* earlier: save "a" river')
    else:
        run.shows("verdict", "find of a was not judged, since the task does not cover a crash")
        assert not run.text("findings")


@pytest.mark.parametrize("fault", ["kill", "pause", "isolate"])
def test_a_dropped_node_owns_no_key_until_it_is_back(watch, fault):
    run = watch("ring", None, count=3)
    owner = f"node on {run.port + 1}"
    entry = f"node on {run.port + 3}"
    run.shows("verdict", "Nothing found")
    if fault == "isolate":
        run.do("cut", one=owner)
    else:
        run.do("press", button=fault, lane=owner)
    wait_until(lambda: "node_id=26" in run.send(entry, "find", key="Kazan"))
    run.shows("state", "its owner is node 26.* route 2 → 26")
    run.shows("verdict", "drawn without node 24")
    if fault == "kill":
        return

    if fault == "isolate":
        run.do("heal")
    else:
        run.do("press", button="resume", lane=owner)
    wait_until(lambda: "nothing is judged" not in run.text("verdict").lower(), "a steady ring")
    run.send(entry, "find", key="Kazan")
    run.shows("state", "its owner is node 24")
    assert not run.text("findings")


def test_the_old_id_of_a_restarted_node_leaves_the_ring_when_the_registry_drops_it(watch, tmp_path):
    adds = "self.nodes[node_id] = pb.Node(id=node_id, address="
    others = "(i, n) for i, n in self.nodes.items() if not n.address.endswith(f':{request.port}')"
    replaces = "Registry.py", adds, f"self.nodes = dict({others}); {adds}"
    stays = "Node.py", "retry(self.fetch_arc)", "pass"
    run = watch("ring", plain(tmp_path, "lab5", replaces, stays), count=2)
    run.shows("rows", "assigned node_id=26")
    run.do("press", button="kill", lane=f"node on {run.port + 1}")
    run.shows("verdict", "has ended")
    run.do("press", button="restart", lane=f"node on {run.port + 1}")
    run.shows("rows", "assigned node_id=2,")
    wait_until(lambda: "still lists" not in run.text("verdict"))
    run.send(f"node on {run.port + 2}", "find", key="Kazan")
    run.shows("state", "its owner is node 26")


def test_a_dead_node_stays_the_owner_while_the_registry_lists_it(watch, tmp_path):
    run = watch("ring", plain(tmp_path, "lab5"), count=3)
    run.shows("verdict", "Nothing found")
    run.do("press", button="kill", lane=f"node on {run.port + 1}")
    pass_time(4)  # Silence alone must not take it off the ring.
    run.send(f"node on {run.port + 3}", "find", key="Kazan")
    run.shows("state", "its owner is node 24")
    assert "drawn without" not in run.text("verdict")
