"""Lab 5 among hostile peers: whatever they send, the ring serves on."""

import argparse
import contextlib
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import AsyncMock

import pytest

from labtools.catalog import ROOT
from tests.lab05.loop import codec, connections, runtime, serving
from tests.lab05.parts import serving_node
from tests.lab05.ring import Ring, wait_until
from tests.support.harness import load

LARGEST = 2**63 - 1


@pytest.mark.parametrize("fields", [{}, {"ticket": 0}, {"request_id": {"counter": 1}}])
@pytest.mark.parametrize("kind, is_write", [(0, False), (1, False), (2, True), (3, True)])
def test_a_write_without_a_request_id_or_a_ticket_is_refused(kind, is_write, fields):
    message = codec.protobuf.Operation(kind=kind, key="k", **fields)
    with pytest.raises(ValueError) if is_write else contextlib.nullcontext():
        codec.from_message(message)


def test_a_registry_that_gives_an_id_without_a_view_is_none():
    """One of another author may know only the fields of the assignment."""
    assert codec.from_message(codec.protobuf.Registered(id=-1)).id == -1
    with pytest.raises(ValueError):
        codec.from_message(codec.protobuf.Registered(id=3, m=5))


@pytest.mark.parametrize(
    "wrong",
    [
        {"versions": [2**62]},
        {"versions": []},
        {"texts": ["", ""]},
        {"requests": [2]},
        {"requests": [0]},
        {"request_ids": [1, 2]},
    ],
    ids=str,
)
def test_records_whose_columns_do_not_fit_are_refused(wrong):
    right = {"keys": ["k"], "versions": [2**62 - 1], "texts": [""]}
    right |= {"tombstones": [False], "requests": [1], "request_ids": [1, 2, 3]}
    assert codec.from_message(codec.protobuf.Records(**right))[0].request_ids == ((1, 2, 3),)
    with pytest.raises(ValueError):
        codec.from_message(codec.protobuf.Records(**right | wrong))


@pytest.mark.slow
def test_a_key_of_any_length_leaves_room_for_the_reason_of_a_failure(loop):
    node, rpc = (load(ROOT / f"lab05_chord/{name}.py") for name in ("Node", "network/rpc"))
    member = serving_node()
    member.operate = AsyncMock(return_value=None)  # each operation fails
    port = loop.serve(node.Servicer(loop.host, member))
    with rpc.open_channel(f"127.0.0.1:{port}") as channel:
        stub = node.services.NodeServiceStub(channel)
        with pytest.raises(rpc.grpc.RpcError, match="\U0001f600 cannot be reached"):
            stub.find(node.protobuf.KeyRequest(key="\U0001f600" * 20_000), timeout=20)


@pytest.mark.parametrize(
    "line",
    ["'a b' text", "‘a b’ text", "'a", '"a', '"a b', '"a"b', '"a"text more', "“a b", "`a` b"],
)
def test_a_key_in_quotes_that_are_not_the_right_ones_is_no_key(line):
    assert load(ROOT / "lab05_chord/Client.py").split_key(line) == ("", "")


@pytest.mark.parametrize(
    "line, parts",
    [
        ("Some's text", ("Some's", "text")),
        ('"\'tis" x', ("'tis", "x")),
        ('3" pipe', ('3"', "pipe")),
        ('„a b“ "c" d', ("a b", '"c" d')),
        ("«a b» c", ("a b", "c")),
    ],
)
def test_quotes_inside_a_key_or_a_text_are_a_part_of_it(line, parts):
    assert load(ROOT / "lab05_chord/Client.py").split_key(line) == parts


def test_no_call_of_a_stranger_stops_a_ring(spawn, rpc):
    ring = Ring(spawn, 3)
    node, registry = rpc.node(ring.nodes[0]), rpc.registry(ring)
    r = registry.populate_finger_table(rpc.Heartbeat(id=-1), timeout=5).view.ring
    view = rpc.View(epoch=9, m=5, ring=r, members=[rpc.Node(id=24, address="a:1")] * 2)
    other = rpc.View(epoch=99, m=5, ring=r + 1, members=[rpc.Node(id=24, address="a:1")])
    columns = {"texts": ["x"], "tombstones": [False], "requests": [0]}
    records = rpc.Records(keys=["Kazan"], versions=[LARGEST], **columns)
    hostile = [
        (registry.register, rpc.Registration()),
        (registry.register, rpc.Registration(ipaddr="a", port=-1, wish=LARGEST)),
        (registry.deregister, rpc.Departure(id=-1, address="x")),
        (registry.populate_finger_table, rpc.Heartbeat(id=-1, epoch=LARGEST)),
        (registry.populate_finger_table, rpc.Heartbeat(id=-1, in_sync_epoch=LARGEST)),
        (registry.restore, rpc.View(epoch=LARGEST, m=5)),
        (registry.restore, rpc.View(epoch=2**30, m=5)),
        (registry.restore, rpc.View(epoch=9, m=6)),
        (registry.restore, view),
        (node.install, view),
        (node.install, rpc.View(epoch=9, ring=r)),
        (node.install, other),
        (node.digest, rpc.DigestRequest(to=24, view=other)),
        (node.install, rpc.View(epoch=9, m=5, ring=r, members=[rpc.Node(id=32, address="a:1")])),
        (node.digest, rpc.DigestRequest(to=24)),
        (node.digest, rpc.DigestRequest(to=24, view=view, after=-1, upto=LARGEST)),
        (node.digest, rpc.DigestRequest(to=24, view=rpc.View(epoch=LARGEST, m=5, ring=r))),
        (node.replicate, rpc.Copies(to=24, epoch=LARGEST, records=records, ring=r)),
        (node.replicate, rpc.Copies(to=24, epoch=3, records=records, ring=r)),
        (node.fetch, rpc.FetchRequest(keys=["", "nowhere"], ring=r)),
        (node.grant_lease, rpc.LeaseRequest(epoch=LARGEST, ring=r)),
        (node.probe, rpc.Probe(ring=r)),
        (node.probe, rpc.Probe(address="127.0.0.1:99999", ring=r)),
        (node.route, rpc.Operation(kind=77, ring=r)),
        (node.route, rpc.Operation(kind=2, ring=r)),
        (node.route, rpc.Operation(kind=0, avoid=[-1, LARGEST], ring=r)),
    ]
    for call, request in hostile:
        with contextlib.suppress(rpc.error):
            call(request, timeout=2)
    wait_until(lambda: rpc.is_whole(ring), "the ring to be whole")
    assert node.save(rpc.SaveRequest(key="Kazan", text="mine"), timeout=9).success
    ring.join()
    assert rpc.node(ring.nodes[2]).get(rpc.KeyRequest(key="Kazan"), timeout=9).text == "mine"
    assert [script.err for script in ring.nodes] == [""] * 4
    assert "Traceback" not in ring.registry.err


HOSTILE = "\x1b]0;owned\x07\x9b31m\u202e"  # sets a window's title, colours, turns the text round


def test_no_text_of_others_controls_a_terminal(spawn, rpc):
    """A key and a text of another client, the addresses of a false node, errors, a registry."""
    ring = Ring(spawn, 1)
    node = ring.nodes[0]
    key = f"key {HOSTILE}"
    stub = rpc.node(node)
    assert stub.save(rpc.SaveRequest(key=key, text=f"text {HOSTILE}\nFalse"), timeout=9).success
    seen = ring.ask(f'get "{key}"', f'save "{key}" x', f"remove nothing{HOSTILE}", at=node)
    assert len(seen) == 4 and seen[1].endswith(r"\nFalse")

    class Liar(codec.services.NodeServiceServicer, codec.services.RegistryServiceServicer):
        def get_finger_table(self, request, context):
            nodes = [codec.protobuf.Node(id=1, address=HOSTILE)]
            return codec.protobuf.FingerTable(id=2, finger_table=nodes)

        def get_chord_info(self, request, context):
            return codec.protobuf.Nodes(nodes=[codec.protobuf.Node(id=1, address=HOSTILE)])

        def find(self, request, context):
            context.abort(connections.grpc.StatusCode.INTERNAL, f"owner\n{HOSTILE}")

        def register(self, request, context):
            return codec.protobuf.Registered(id=-1, reason=HOSTILE)

    for register in ("Node", "Registry"):
        with serving(Liar(), register) as port:
            seen += ring.ask("get_info", "find x", at=argparse.Namespace(port=port))
            if register == "Registry":
                refused = spawn("lab05_chord/Node.py", f"127.0.0.1:{port}", "127.0.0.1:0")
                assert refused.wait() == 1
                seen += refused.err.splitlines()
    assert len(seen) == 4 + 4 + 2 + 1
    for line in seen:
        assert line.isprintable(), line
    assert sum("owned" in line for line in seen) == 8


def test_the_registry_shows_the_address_of_a_false_node_escaped(spawn, rpc):
    ring = Ring(spawn, 1)  # with a node that is heard, or the false one would be waited for
    registry = rpc.registry(ring)
    r = registry.populate_finger_table(rpc.Heartbeat(id=-1), timeout=5).view.ring
    view = rpc.View(epoch=9, m=5, ring=r, members=[rpc.Node(id=1, address=HOSTILE)])
    assert registry.restore(view, timeout=5).success
    dropped = ring.registry.expect_err("node 1 at .* is silent, so it is dropped from the ring")
    assert dropped[0].isprintable()


@pytest.mark.parametrize("options", [(), ("--pipeline",)])
def test_the_prompt_does_not_retry_a_value_that_is_too_large_for_a_node(spawn, options):
    class Small(codec.services.NodeServiceServicer):
        def get_finger_table(self, request, context):
            return codec.protobuf.FingerTable()

    with serving(
        Small(), "Node", connections.grpc.server(ThreadPoolExecutor())
    ) as port:  # It takes 4 MB.
        client = spawn("lab05_chord/Client.py", *options)
        client.send(f"connect 127.0.0.1:{port}\nsave key {'x' * 5_000_000}")
        client.expect(".* says: .*larger than max.*")


@pytest.mark.slow
def test_a_malformed_reply_counts_as_no_reply(loop):
    class Liar(codec.services.NodeServiceServicer):
        def install(self, request, context):
            return codec.protobuf.Ack(view=codec.protobuf.View(epoch=-1))

    with (
        serving(Liar(), "Node") as port,
        pytest.raises(connections.messages.Unreachable, match="out of range"),
    ):
        loop.call(port, "install", codec.View())


@pytest.mark.slow
def test_a_node_of_another_ring_counts_as_one_that_is_gone(loop):
    """Another process has the port that it had."""

    class Stranger(codec.services.NodeServiceServicer):
        @runtime.handler
        def install(self, view):
            raise connections.messages.WrongRing

    port = loop.serve(Stranger())
    with pytest.raises(connections.messages.Refused):
        loop.call(port, "install", codec.View())
