"""The grader's ZeroMQ peer, against small real programs."""

import textwrap

import pytest

from labtools.author import Failed, wait
from labtools.harness import waits
from labtools.harness.zmq_peer import ZmqMessage, ZmqPeer

pytestmark = pytest.mark.slow
NEVER = 3600  # s; a wait that takes its whole timeout hangs the test
OPENS = """
import sys, zmq
s = zmq.Context().socket(getattr(zmq, sys.argv[1]))
getattr(s, sys.argv[2])(f"tcp://127.0.0.1:{sys.argv[3]}")
"""
PRINTS = "while True: print(s.recv_multipart())"
either_way = pytest.mark.parametrize("binds", [True, False], ids=["binds", "connects"])


@pytest.fixture(autouse=True)
def no_grace_time(monkeypatch):
    monkeypatch.setattr(waits, "GRACE_TIME", 0)


def start(scene, kind, verb, port, source):
    """Start a program whose source has the socket `s`."""
    scene.scripts["node"] = "node.py"
    (scene.folder / "node.py").write_text(OPENS + textwrap.dedent(source))
    return scene.start("node", kind, verb, port)


def pair(scene, kind, program_kind, source, binds=True, **options):
    """Return a peer with a program at its other end."""
    if not binds:
        port = scene.new_port()
        program = start(scene, program_kind, "bind", port, source)
        return ZmqPeer(scene, kind, program, port=port, **options)
    peer = ZmqPeer(scene, kind, **options)
    peer.program = start(scene, program_kind, "connect", peer.port, source)
    return peer


@either_way
def test_requests_and_replies_are_in_the_history_and_the_diagram(scene, binds):
    peer = pair(scene, "REQ", "REP", "while True: s.send(s.recv()[1:])", binds, lane="user")
    assert [peer.ask(b"abc"), peer.ask(b"a")] == [b"bc", b""]
    messages = scene.history.of(ZmqMessage)
    drawn = [event for event in scene.trace.events(messages[1].events) if event.kind == "message"]
    assert [message.data for message in messages] == [b"abc", b"bc", b"a", b""]
    assert [(event.lane, event.receiver, event.text, event.marked) for event in drawn[:2]] == [
        ("user", "node", "abc", False),
        ("node", "user", "bc", True),
    ]
    assert "user sends `abc`" in scene.tried


@either_way
def test_a_late_reply_does_not_pass_for_that_of_the_next_request(scene, binds):
    source = """
        first = s.recv_multipart(); print("has one")
        second = s.recv_multipart(); print(len(second), "frames")
        s.send_multipart(first); s.send_multipart(second); input()
    """
    peer = pair(scene, "REQ", "ROUTER", source, binds)
    peer.send(b"one")
    peer.program.expect("has one")
    with pytest.raises(Failed):
        peer.receive(timeout=0)
    assert peer.ask(b"two") == b"two"
    assert peer.program.expect(r"(\d) frames")[1] == ("4" if binds else "3")


@either_way
def test_a_rep_peer_may_leave_a_request_unanswered(scene, binds):
    source = """
        s.send(b"no envelope")
        s.send_multipart([b"", b"one"]); s.send_multipart([b"7", b"", b"two", b"2"])
        print(s.recv_multipart()); input()
    """
    peer = pair(scene, "REP", "DEALER", source, binds)
    assert [peer.receive(), peer.receive()] == [b"one", b"two 2"]
    peer.send(b"ok")
    assert peer.program.expect(r"\[.*\]")[0] == "[b'7', b'', b'ok']"


@either_way
def test_the_first_published_message_reaches_a_slow_joiner(scene, binds):
    peer = pair(scene, "PUB", "SUB", f"s.subscribe('temp')\n{PRINTS}", binds)
    peer.send([b"temp", b"21"])
    assert peer.program.expect(r"\[.*\]")[0] == "[b'temp', b'21']"


def test_a_message_waits_for_the_later_of_two_topics(scene, monkeypatch):
    monkeypatch.setattr("labtools.harness.zmq_peer._TOPICS_TIME", NEVER)
    peer = pair(scene, "PUB", "SUB", f"s.subscribe('a'); s.poll(); s.subscribe('b')\n{PRINTS}")
    peer.send(b"a")
    peer.send(b"b")
    peer.program.expect(r"b'a'\]\s+\[b'b'")


def test_a_message_of_another_topic_is_shown_as_lost_and_fails_nothing(scene):
    peer = pair(scene, "PUB", "SUB", f"s.subscribe('temp')\n{PRINTS}")
    peer.send(b"wind 3")
    (message,) = scene.history.of(ZmqMessage)
    assert message.lost and message.events[0].text == "wind 3 (not subscribed)"


def test_subscriptions_come_and_go_with_each_program(scene):
    source = f"s.subscribe('t')\n{PRINTS}"
    peer = pair(scene, "PUB", "SUB", source)
    peer.join()
    second = start(scene, "SUB", "connect", peer.port, source)
    wait(lambda: peer.subscriptions() == [b"t", b"t"], second, timeout=20, expected="two")
    peer.program.kill()
    wait(lambda: peer.subscriptions() == [b"t"], second, timeout=20, expected="one")


@either_way
def test_after_joining_a_sub_peer_has_subscribed_to_its_topics(scene, binds):
    source = "print(s.recv()); s.send(b'wind 3'); s.send(b'temp 21'); s.send(b'temp 22'); input()"
    peer = pair(scene, "SUB", "XPUB", source, binds, topics=[b"temp"])
    peer.join()
    peer.program.expect("x01temp")
    assert peer.receive() == b"temp 21"
    later = wait(lambda: peer.listen(0.05), peer.program, timeout=20, expected="more")
    assert later == [b"temp 22"]
    assert peer.listen(0.05) == []


@pytest.mark.parametrize(
    "kind, program_kind, step, expected",
    [
        ("SUB", "PUB", lambda peer: peer.receive(NEVER), "a message on port"),
        ("PUB", "PUSH", lambda peer: peer.send(b"x"), "connects a SUB socket"),
        ("REQ", "PUSH", lambda peer: peer.ask(b"x"), "has a REP socket"),
    ],
)
def test_a_failure_has_the_last_lines_of_the_program(scene, kind, program_kind, step, expected):
    with pytest.raises(Failed, match=expected) as failure:
        step(pair(scene, kind, program_kind, "print('last words')"))
    assert "last words" in failure.value.seen and failure.value.lane == "node"


def test_a_sub_socket_without_a_subscription_fails(scene):
    peer = pair(scene, "PUB", "SUB", PRINTS)
    wait(peer.is_connected, peer.program, timeout=20, expected="a handshake")
    with pytest.raises(Failed, match="and subscribes"):
        peer.join(timeout=0)


@pytest.mark.parametrize(
    "step, words",
    [
        (lambda scene: ZmqPeer(scene, "PUSH"), "one of REQ"),
        (lambda scene: ZmqPeer(scene, "REQ").send(b"x"), "set the peer's `program`"),
        (lambda scene: ZmqPeer(scene, "REQ").send("x"), "is bytes"),
        (lambda scene: ZmqPeer(scene, "SUB").send(b"x"), "cannot send"),
        (lambda scene: ZmqPeer(scene, "PUB").poll(), "cannot receive"),
        (lambda scene: ZmqPeer(scene, "REP").send(b"x"), "only one reply"),
    ],
)
def test_a_mistake_of_the_author_is_no_failure_of_the_program(scene, step, words):
    with pytest.raises((ValueError, TypeError), match=words):
        step(scene)


def test_a_weather_station_takes_five_lines(scene):
    scene.scripts["server"] = "server.py"
    scene.command_lines = {"server": "server.py KIND bind PORT SENSOR"}
    (scene.folder / "server.py").write_text(
        f"{OPENS}\nt = s.context.socket(zmq.SUB); t.subscribe('temp')\n"
        "t.connect(f'tcp://127.0.0.1:{sys.argv[4]}'); last = t.recv()\n"
        "while s.recv(): s.send(last.split()[1])"
    )
    sensor = ZmqPeer(scene, "PUB", lane="sensor")
    server = scene.serve_tcp("server", KIND="REP", SENSOR=sensor.port)
    sensor.program = server
    client = ZmqPeer(scene, "REQ", server, lane="client")
    sensor.send(b"temp 21")
    assert wait(lambda: client.ask(b"temp?") == b"21", server, timeout=20)


def test_a_slow_subscriber_gets_every_message(scene):
    source = "s.subscribe(b''); input(); print(len({s.recv() for _ in range(10_000)}), 'came')"
    peer = pair(scene, "PUB", "SUB", source)
    peer.join()
    for number in range(10_000):
        peer.post(b"%2000d" % number)
    peer.program.ask("", "10000 came", "all messages", timeout=20)
