"""Lab 3 without a network: its timeouts in virtual time, and what the events of sockets mean."""

import random
import sys

import pytest
import zmq

from labtools.catalog import ROOT
from tests.lab03.virtual import World
from tests.support.harness import load
from tests.support.seeds import seeds

client, gcd, server = (load(ROOT / f"lab03_zmq/{name}.py") for name in ("client", "gcd", "server"))
worker, sockets = gcd.worker, server.sockets
ACCEPTED, OPEN = zmq.EVENT_CONNECTED, zmq.EVENT_HANDSHAKE_SUCCEEDED
LOST, RETRY = zmq.EVENT_DISCONNECTED, zmq.EVENT_CONNECT_RETRIED


@pytest.fixture
def world(monkeypatch):
    world = World()
    for module in (client, server, sockets):
        monkeypatch.setattr(module, "time", world)
    monkeypatch.setattr(zmq, "Poller", lambda: world)
    monkeypatch.setattr(sockets, "recv_monitor_message", lambda monitor: {"event": monitor.recv()})
    return world


# --- Connections ---


@pytest.mark.parametrize(
    "events, changes, is_rejected",
    [
        ([], [], False),
        ([ACCEPTED], [], False),
        ([ACCEPTED, OPEN], [True], False),
        ([OPEN, LOST, RETRY], [True, False], False),
        ([OPEN, LOST, RETRY, OPEN], [True, False, True], False),
        ([ACCEPTED, LOST, RETRY], [], False),
        ([ACCEPTED, LOST], [], True),
        ([OPEN, LOST, RETRY, ACCEPTED, LOST], [True, False], True),
    ],
)
def test_a_connection_that_zeromq_does_not_retry_has_reached_a_socket_of_the_wrong_type(
    world, events, changes, is_rejected
):
    socket, seen = world.socket(zmq.SUB), []
    connection = sockets.Connection(socket, "host:1", "name", lambda it: seen.append(it.is_open))
    socket.monitor.inbox.extend((0.0, event) for event in events)
    assert connection.wait() == (events[-1:] == [OPEN])
    assert seen == changes
    assert connection.problem("closed").startswith("host:1 is not the server's") == is_rejected
    connection.wait()
    assert socket.calls == ["connect", *["disconnect", "connect"] * is_rejected]


def test_a_connection_that_zeromq_retries_keeps_its_queue(world):
    """disconnect() would drop it."""
    socket = world.socket(zmq.SUB)
    connection = sockets.Connection(socket, "host:1", "name", lambda it: None)
    socket.monitor.inbox.extend([(0.0, OPEN), (0.0, LOST), (0.001, RETRY)])
    connection.wait()
    world.now = 0.05
    connection.wait()
    assert socket.calls == ["connect"]


# --- The server ---

REFUSED = b"no worker takes such a line"


@pytest.fixture
def broker(world):
    return server.Broker(world)


def run(broker, lines, notices=()):
    """Run a broker on (time, line) and (time, notice); return (time, confirmation)."""
    broker.client_inputs.inbox.extend((at, [b"client", b"", line]) for at, line in lines)
    broker.worker_inputs.inbox.extend(notices)
    with pytest.raises(EOFError):
        broker.run()
    return [(at, frames[-1].partition(b";")[0]) for at, frames in broker.client_inputs.sent]


def soon_after(seconds):
    """Return what equals a time from `seconds` to one tick later."""
    return pytest.approx(seconds + 0.05, abs=0.0501)


def test_a_line_waits_for_a_worker_until_2_s_after_the_start(broker):
    lines = [(at, b"gcd 4 6") for at in (0.5, 1.5, 2.0, 4.0)]
    assert run(broker, lines, [(3.0, b"\x01gcd")]) == [
        (soon_after(2.0), REFUSED),
        (soon_after(2.0), REFUSED),
        (soon_after(2.2), REFUSED),
        (4.0, b"accepted"),
    ]


def test_a_later_line_waits_for_200_ms_as_its_worker_may_just_have_come(broker):
    confirmations = run(broker, [(5.0, b"gcd 4 6"), (5.1, b"isprime 7")], [(5.19, b"\x01gcd")])
    assert confirmations == [(5.19, b"accepted"), (soon_after(5.3), REFUSED)]


@pytest.mark.parametrize("seed", seeds(50))
def test_each_line_is_published_and_confirmed_once_and_in_time_while_workers_come_and_go(
    broker, seed
):
    """It is accepted if and only if its worker is there at that moment."""
    chance, keywords = random.Random(seed), [b"gcd", b"gcds", b"lcm"]
    notices = sorted(
        (chance.uniform(0, 6), chance.choice([b"\x00", b"\x01"]) + chance.choice(keywords))
        for _ in range(20)
    )
    arrivals = {b"%s %d" % (chance.choice(keywords), n): chance.uniform(0, 6) for n in range(200)}
    messages = sorted((at, [line, b"", line]) for line, at in arrivals.items())
    broker.client_inputs.inbox.extend(messages)  # Each line is its own envelope.
    run(broker, [], notices)

    def has_worker(line, now):
        own = [notice for at, notice in notices if at <= now and notice[1:] == line.split()[0]]
        return bool(own and own[-1][0])

    assert sorted(line for _, line in broker.worker_inputs.sent) == sorted(arrivals)
    assert sorted(frames[0] for _, frames in broker.client_inputs.sent) == sorted(arrivals)
    for at, (line, _, confirmation) in broker.client_inputs.sent:
        deadline = max(2.0, arrivals[line] + 0.2)
        assert (confirmation == b"accepted") == has_worker(line, at)
        assert confirmation == b"accepted" or at >= deadline
        assert at <= deadline + 0.1001


@pytest.mark.parametrize("frames", [[b"x" * 65_536], [b"x" * 65_536, b""], [b"x" * 65_537]])
def test_a_line_may_have_64_kb_with_the_spaces_between_its_frames(broker, frames):
    broker.topics = {""}
    broker.receive([b"client", b"", *frames])
    _, confirmation = broker.client_inputs.sent[0]
    too_long = b"no worker takes a line of more than 65536 bytes"
    expected = b"accepted" if frames == [b"x" * 65_536] else too_long
    assert confirmation == [b"client", b"", expected]
    assert len(broker.worker_inputs.sent) == (expected == b"accepted")


def test_a_refusal_is_short_however_long_the_keywords_are(broker):
    broker.topics = {"x" * 4000, "gcd"}
    refusal = broker.forward(b"foo", has_worker=False)
    assert refusal.startswith("no worker takes such a line; now taken: gcd, xxx")
    assert len(refusal) < 500


# --- Workers ---


@pytest.fixture
def gcd_worker(world):
    return worker.Worker(gcd.TASK, world)


def test_a_worker_says_once_after_1_s_what_it_waits_for(world, gcd_worker, monkeypatch):
    said = []
    monkeypatch.setattr(worker.cli, "complain", lambda reason: said.append((world.now, reason)))
    with pytest.raises(EOFError):
        gcd_worker.connect(gcd_worker.outputs, "host:1", "worker_outputs")
    assert said == [(pytest.approx(1.0, abs=0.01), "waiting for a server at host:1")]


def test_a_worker_sends_an_answer_only_while_the_server_is_subscribed(gcd_worker):
    gcd_worker.inputs.inbox.extend([(1.0, b"gcd 4 6"), (3.0, b"gcd 6 9"), (5.0, b"gcd 5 5\r\n")])
    gcd_worker.outputs.inbox.extend([(2.0, b"\x01"), (4.0, b"\x00"), (6.0, b"\x01")])
    with pytest.raises(EOFError):
        gcd_worker.run()
    assert gcd_worker.outputs.sent == [
        (2.0, b"gcd for 4 6 is 2"),
        (3.0, b"gcd for 6 9 is 3"),
        (6.0, b"gcd for 5 5 is 5"),
    ]


# --- The client ---


@pytest.fixture
def asking(world):
    """A client that has no second thread, and no server yet."""
    asking = client.Client(world, "host:1", "host:2")
    asking.shown = []
    asking.show = asking.shown.append
    return asking


def serve(asking, connected=0.0, confirmed=0.0, answers=((0.001, b"gcd for 4 6 is 2"),)):
    """Have the client's connection open, its lines confirmed, and answers come at these times."""
    world = asking.context
    new_socket = world.socket

    def confirming_socket(kind):
        socket = new_socket(kind)
        socket.inbox.extend([(confirmed, [b"accepted"])] * 10)
        return socket

    world.socket = confirming_socket
    asking.answers.monitor.inbox.append((connected, OPEN))
    asking.answers.inbox.extend(answers)


@pytest.mark.parametrize(
    "events, is_reached, is_slow",
    [
        ([(2.99, OPEN)], True, False),
        ([(3.01, OPEN)], False, False),
        ([(0.0, ACCEPTED), (12.99, OPEN)], True, True),
        ([(0.0, ACCEPTED), (13.01, OPEN)], False, True),
    ],
)
def test_a_client_waits_3_s_for_a_server_and_13_s_for_one_that_has_accepted(
    asking, capsys, events, is_reached, is_slow
):
    asking.answers.monitor.inbox.extend(events)
    asking.connect()
    assert asking.shown == ([] if is_reached else ["The server host:2 is not reachable"])
    assert ("host:2 is slow to answer" in capsys.readouterr().err) == is_slow


@pytest.mark.parametrize(
    "connected, confirmed, answered, shown",
    [
        (0.49, 3.48, 5.47, "gcd for 4 6 is 2"),
        (0.51, 0.6, 0.7, "The server host:2 is not reachable"),
        (0.0, 3.01, 3.1, "The server host:1 does not confirm: gcd 4 6"),
        (0.0, 0.0, 2.01, "No answer within 2 s to: gcd 4 6"),
    ],
)
def test_each_step_of_a_line_has_a_timeout(asking, connected, confirmed, answered, shown):
    serve(asking, connected, confirmed, [(answered, b"gcd for 4 6 is 2")])
    asking.default("gcd 4 6")
    assert asking.shown == [shown]
    assert asking.failed == (shown != "gcd for 4 6 is 2")


def test_neither_an_older_answer_nor_one_to_another_client_ends_the_wait(world, asking):
    own = b"gcd for 4 6 is 2"
    serve(asking, answers=[(0.0, own), (0.5, b"gcd for 8 4 is 4"), (1.0, own), (1.5, own)])
    asking.default("gcd 4 6")
    assert world.now == 1.0 and len(asking.shown) == 3


def test_an_answer_behind_output_that_is_held_up_is_no_missing_one(world, asking):
    serve(asking, answers=[(0.1, b"7 is prime"), (0.2, b"gcd for 4 6 is 2")])
    asking.show = lambda text: world.sleep(10)
    asking.default("gcd 4 6")
    assert not asking.failed and not asking.answers.inbox


def test_a_line_may_have_60_000_bytes(asking):
    serve(asking)
    asking.default("é" * 30_000 + "e")
    assert asking.shown == ["The line is longer than 60000 bytes"]
    asking.default("é" * 30_000)
    assert asking.requests.sent == [(0.0, "é" * 30_000)]


def test_a_client_opens_a_new_socket_for_lines_only_after_a_new_connection(world, asking):
    serve(asking)
    for _ in range(3):
        asking.default("gcd 4 6")
    asking.answers.monitor.inbox.extend((0.0, event) for event in (LOST, RETRY, OPEN))
    asking.default("gcd 4 6")
    _, *for_lines = world.sockets
    assert [len(each.sent) for each in for_lines] == [3, 1]
    assert ["close" in each.calls for each in for_lines] == [True, False]


def test_an_answer_at_the_prompt_takes_its_row_and_the_typed_text_follows(
    asking, capsys, monkeypatch
):
    editing = load(ROOT / "lab03_zmq/cli/editing.py")
    monkeypatch.setitem(sys.modules, "cli", client.cli)
    monkeypatch.setattr(editing, "typed", lambda: "gcd 1")
    asking.at_prompt = True
    asking.answers.inbox.append((0.0, b"7 is \x1b[2J"))
    asking.show_answers()
    assert capsys.readouterr().out == "\r\x1b[K7 is \\x1b[2J\n> gcd 1"


def test_tab_completes_the_keywords(asking):
    assert asking.completenames("") == ["isprime ", "gcd ", "help ", "exit "]
