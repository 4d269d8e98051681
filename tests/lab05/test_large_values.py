"""Lab 5, one large value on a slow link: it gets its time, and is not sent for ever."""

import asyncio
import contextlib

import pytest

from labtools.catalog import ROOT
from labtools.clients import chord_client
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab05.loop import codec, connections, runtime
from tests.lab05.parts import KEY, NOW, chord, messages, node_in, view_of
from tests.lab05.ring import Ring
from tests.lab05.test_slow_links import Link
from tests.support.harness import load
from tests.support.relays import TcpRelay

large_replies = load(ROOT / "lab05_chord/network/large_replies.py")
MBIT = 125_000  # bytes/s
LARGE = "x" * 250_000


def operation(kind, text=""):
    return messages.Operation(kind, KEY, text, messages.RequestId(1, 1, 1))


@pytest.mark.parametrize(
    "rate, text",
    [(MBIT, LARGE), (MBIT / 10, LARGE), (MBIT / 20, "\U0001f600" * 3000)],
    ids=range(3),
)
def test_a_value_whose_copy_has_timed_out_is_written_anew_in_a_few_attempts(rate, text):
    link = Link(rate)
    owner = link.near
    replica = link.far
    owner.place.serves = lambda key: True  # no heartbeat renews its lease here
    owner.store.put(messages.Record("", 1, text))  # this key is the owner's
    assert not asyncio.run(owner.replication._write("", text))
    assert any(asyncio.run(owner.replication.resolve_uncertain()) for _ in range(6))
    assert replica.store.records[""].text == text and not owner.replication.uncertain


def test_a_small_copy_keeps_its_short_timeout_however_often_it_fails(node):
    timeouts = []

    async def silent(address, method, request, timeout):
        timeouts.append(timeout)
        node.host.time += timeout
        raise messages.Unreachable

    node.host.call = silent
    for _ in range(5):
        asyncio.run(node.replication.execute(operation(messages.Kind.SAVE, "small")))
    assert len(timeouts) == 10 and max(timeouts) < 1.1 * messages.CALL_TIMEOUT


def test_a_long_text_is_sent_again_only_when_all_replicas_answer(node):
    dead = {"host:24"}
    copies = []

    async def call(address, method, request, timeout):
        if method == "replicate":
            copies.append(address)
        if address in dead:
            raise messages.Refused
        return messages.Ack(True)

    def save():
        return asyncio.run(node.replication.execute(operation(messages.Kind.SAVE, LARGE))).success

    node.host.call = call
    node.host.limit = NOW + 60
    assert not save()
    assert not save()
    assert copies == ["host:24", "host:31"]
    dead.clear()
    assert save()


@pytest.mark.parametrize("serves", [False, True])
def test_a_long_text_goes_only_to_the_node_that_serves_its_key(serves):
    node = node_in(view_of([2, 16, 24, 31]), 24)  # its way to 16 leads over 2
    asked = []
    done = messages.Outcome(messages.Status.DONE, True, chord.Node(16, "host:16"))

    def route(address):
        asked.append((address, node.host.request.kind, len(node.host.request.text)))
        is_done = serves or address == "host:16"  # 2 may have a newer view
        return done if is_done else done._replace(status=messages.Status.NEXT)

    node.host.answers["route"] = route
    assert asyncio.run(node.operate(messages.Kind.SAVE, KEY, LARGE)).success
    owner = "host:2" if serves else "host:16"
    assert asked == [("host:2", messages.Kind.FIND, 0), (owner, messages.Kind.SAVE, len(LARGE))]


class Replica(codec.services.NodeServiceServicer):
    replicate = runtime.handler(lambda self, request: messages.Ack(True))
    install = replicate


COPIES = messages.Copies(1, 1, (messages.Record(KEY, 1, LARGE),))


@pytest.mark.slow
def test_a_large_call_outlasts_its_timeout_while_the_peer_answers(loop):
    with TcpRelay(loop.serve(Replica()), rate=4 * MBIT) as relay:
        assert loop.call(relay.port, "replicate", COPIES, 0.1).accepted


@pytest.mark.slow
def test_a_large_call_ends_and_gives_up_its_connection_if_the_peer_is_silent(loop, monkeypatch):
    monkeypatch.setattr(runtime, "PROBE_TIMEOUT", 0.1)
    monkeypatch.setattr(runtime, "slow_link_time", lambda size: 3600)
    monkeypatch.setattr(connections, "ANSWER_TIMEOUT", 0)
    with TcpRelay(loop.serve(Replica())) as relay:
        assert loop.call(relay.port, "replicate", COPIES).accepted
        relay.hold()
        with pytest.raises(messages.Unreachable):
            loop.call(relay.port, "replicate", COPIES, 0.1)
        relay.release(old_connections=False)
        assert loop.call(relay.port, "replicate", COPIES).accepted


@pytest.mark.parametrize("hung", [24, 26], ids=["owner", "replica"])
def test_a_large_save_waits_for_a_hung_node_only_until_it_is_dropped(spawn, patched, hung):
    patch = f"import sys; sys.path.insert(0, {str(ROOT / 'lab05_chord')!r})\n"
    patch += "from serving import runtime\n"
    patch += "runtime.PROBE_TIMEOUT = 3600"
    ring = Ring(lambda *command: spawn(*command, env=patched(patch)), 3)
    with chord_client.Client(ring.address, timeout=20) as client:
        assert client.get("Kazan") is None
        ring.node(hung).pause()
        assert client.save("Kazan", 2 * LARGE)  # Its size alone would give each call 40 s or more.


class Flaky(Replica):
    """A node whose small calls fail twice, as behind a full queue, before it ends a large one."""

    def __init__(self):
        self.probes = 0
        self.probed = asyncio.Event()

    async def probe(self, context):
        self.probes += 1
        if self.probes <= 2:
            await context.abort(connections.grpc.StatusCode.UNAVAILABLE, "the connection is lost")
        self.probed.set()

    async def install(self, request, context):
        await self.probe(context)
        return codec.protobuf.Ack(accepted=True)

    async def get_finger_table(self, request, context):
        await self.probe(context)
        return codec.protobuf.FingerTable()

    async def replicate(self, request, context):
        await self.probed.wait()
        return codec.protobuf.Ack(accepted=True)


@pytest.mark.slow
def test_a_large_call_of_a_node_outlasts_probes_that_fail(loop):
    assert loop.call(loop.serve(Flaky()), "replicate", COPIES, 0.1).accepted


@pytest.mark.slow
def test_a_large_call_of_a_client_outlasts_probes_that_fail(loop, monkeypatch):
    monkeypatch.setattr(large_replies, "_PROBE_INTERVAL", 0.01)
    with connections.grpc.insecure_channel(f"127.0.0.1:{loop.serve(Flaky())}") as channel:
        method = codec.services.NodeServiceStub(channel).replicate
        reply = large_replies.call_while_answering(method, codec.protobuf.Copies(), 10, channel)
        assert reply.accepted


class Owner(Replica):
    """A node whose replies are large."""

    outcome = messages.Outcome(messages.Status.DONE, True, chord.Node(16, "host:16"), LARGE)
    route = runtime.handler(lambda self, request: self.outcome)

    async def get_finger_table(self, request, context):
        return codec.protobuf.FingerTable()

    async def get(self, request, context):
        return codec.protobuf.Result(success=True, text=LARGE)

    async def inspect(self, request, context):
        return codec.protobuf.NodeState(keys=[LARGE])


@pytest.mark.slow
def test_a_repeated_get_outlasts_its_timeout_while_the_owner_answers(loop, monkeypatch):
    monkeypatch.setattr(runtime, "OPERATION_TIMEOUT", 0.2)
    get = operation(messages.Kind.GET)
    with TcpRelay(loop.serve(Owner()), rate=2 * MBIT) as relay:
        with pytest.raises(messages.Unreachable):  # The first may be on a dead connection.
            loop.call(relay.port, "route", get, 0.1)
        assert loop.call(relay.port, "route", get, 0.2).text == LARGE


@pytest.mark.parametrize("command", ["get Kazan", "keys"])
def test_the_client_waits_for_a_large_reply_on_a_slow_link(spawn, loop, command):
    with TcpRelay(loop.serve(Owner()), rate=len(LARGE) / 12) as relay:
        client = spawn(
            "lab05_chord/Client.py", "-c", f"connect 127.0.0.1:{relay.port}", "-c", command
        )
        assert (client.wait(60), client.lines[-1]) == (0, LARGE)


def test_the_client_gives_up_a_get_on_connections_that_a_tunnel_has_forgotten(spawn, loop):
    with TcpRelay(loop.serve(Owner())) as relay:
        client = spawn("lab05_chord/Client.py")
        client.send(f"connect 127.0.0.1:{relay.port}")
        client.expect("Connected to Node")
        relay.hold()
        relay.release(old_connections=False)
        client.send("get Kazan")
        client.expect("does not answer")
        client.send("get Kazan")
        client.expect("True, Kazan")


def test_a_large_save_through_another_node_succeeds_with_all_behind_slow_links(spawn, rpc):
    ring = Ring(spawn, 0)
    with contextlib.ExitStack() as relays:
        for _ in range(3):  # 24, 26, 2
            port = free_port()
            relay = relays.enter_context(TcpRelay(port, rate=0.15 * MBIT))
            addresses = f"127.0.0.1:{port}", "--announce", f"127.0.0.1:{relay.port}"
            node = spawn("lab05_chord/Node.py", ring.address, *addresses)
            ring.nodes.append(node)
            node.expect("assigned")
            node.port = relay.port
        wait_until(lambda: rpc.is_whole(ring), "all to be in sync")
        client = spawn("lab05_chord/Client.py")
        client.send(f"connect 127.0.0.1:{relay.port}")
        client.send(f"save Kazan {LARGE}")
        client.expect("Connected to Node")
        assert client.expect(".+", 90)[0] == "True, Kazan is saved in node 24"
