"""Lab 3 without a network: its timeouts in virtual time, and what the events of sockets mean."""

from types import SimpleNamespace

import pytest
import zmq

from labtools.catalog import ROOT
from tests.lab03.virtual import Event, Socket, World
from tests.support.harness import load

client, gcd, prime, server = (
    load(ROOT / f"lab03_zmq/{name}.py") for name in ("client", "gcd", "prime", "server")
)
worker, sockets, descriptors = gcd.worker, server.sockets, server.descriptors
OPEN, NO_DETAIL = zmq.EVENT_HANDSHAKE_SUCCEEDED, zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
LOST, NOTHING = zmq.EVENT_DISCONNECTED, zmq.EVENT_CLOSED


@pytest.fixture
def world(monkeypatch):
    world = World()
    for module in (server, worker, sockets):
        monkeypatch.setattr(module, "time", world)
    monkeypatch.setattr(zmq, "Poller", lambda: world)
    return world


# --- Connections ---


@pytest.mark.parametrize(
    "events, state, attempts",
    [
        ([], "closed", 0),
        ([OPEN], "open", 0),
        ([OPEN, LOST], "closed", 0),
        ([NOTHING], "closed", 0),
        ([NO_DETAIL, LOST], "closed", 0),
        ([LOST], "wrong type", 1),
        ([LOST, LOST], "wrong type", 2),
        ([NO_DETAIL, LOST, LOST], "wrong type", 1),
        ([LOST, OPEN], "open", 1),
        ([LOST, OPEN, LOST], "closed", 1),
        ([LOST, NOTHING], "closed", 1),
    ],
)
def test_a_connection_that_only_ends_has_reached_a_socket_of_the_wrong_type(
    world, monkeypatch, events, state, attempts
):
    coming = iter(events)
    monkeypatch.setattr(sockets, "recv_monitor_message", lambda monitor: {"event": next(coming)})
    connection = sockets.Connection(Socket(world), "host:1", "worker_inputs")
    for _ in events:
        connection.update()
    problem = connection.problem("closed")
    assert connection.is_open == (state == "open")
    assert problem.startswith("host:1 is not the server's") == (state == "wrong type")
    assert world.now == pytest.approx(0.1 * attempts)  # from one attempt to the next
    assert connection.socket.calls.count(("connect", connection.endpoint)) == 1 + attempts


# --- The server ---


@pytest.fixture
def broker(world, monkeypatch):
    monkeypatch.setattr(descriptors, "keep_spare", lambda bound: None)
    return server.Broker(SimpleNamespace(socket=lambda kind: Socket(world)), "127.0.0.1", [0] * 4)


def run(broker, world, *events):
    """Run a broker until no more event comes; return its confirmations with their times."""
    world.coming.extend(events)
    with pytest.raises(EOFError):
        broker.run()
    return [(at, message[-1].partition(b";")[0]) for at, message in broker.client_inputs.sent]


def test_a_line_waits_for_a_worker_until_2_s_after_the_start(world, broker):
    refused, line = b"no worker takes such a line", [b"client", b"", b"gcd 4 6"]
    confirmations = run(
        *(broker, world),
        *((at, broker.client_inputs, line) for at in (0.5, 1.5, 2.0)),
        (3.0, broker.worker_inputs, b"\x01gcd"),
        (4.0, broker.client_inputs, line),
    )
    assert confirmations == [(2.0, refused)] * 2 + [(2.2, refused), (4.0, b"accepted")]
    assert world.timeouts[:4] == [None, 1500, 500, pytest.approx(200)]  # ms: it sleeps until then


def test_a_later_line_waits_for_200_ms_as_its_worker_may_just_have_come(world, broker):
    confirmations = run(
        *(broker, world),
        (5.0, broker.client_inputs, [b"client", b"", b"gcd 4 6"]),
        (5.1, broker.client_inputs, [b"client", b"", b"isprime 7"]),
        (5.19, broker.worker_inputs, b"\x01gcd"),
    )
    assert [(round(at, 3), text[:9]) for at, text in confirmations] == [
        (5.19, b"accepted"),
        (5.3, b"no worker"),
    ]


def test_a_line_that_waits_is_passed_on_when_its_worker_comes(world, broker):
    confirmations = run(
        *(broker, world),
        (0.5, broker.client_inputs, [b"client", b"", b"gcd 4 6"]),
        (1.0, broker.worker_inputs, b"\x01isprime"),
        (1.5, broker.worker_inputs, b"\x01gcd"),
    )
    assert confirmations == [(1.5, b"accepted")]
    assert broker.worker_inputs.sent == [(1.5, b"gcd 4 6")]


def test_a_line_whose_time_has_passed_unnoticed_is_refused_at_once(world, broker):
    broker.receive([b"client", b"", b"gcd 4 6"])
    world.now = 5.0  # as on a busy machine
    assert run(broker, world) == [(5.0, b"no worker takes such a line")]
    assert world.timeouts == [0, None]


@pytest.mark.parametrize("frames", [[b"x" * 65_536], [b"x" * 65_536, b""], [b"x" * 65_537]])
def test_a_line_may_have_64_kb_with_the_spaces_between_its_frames(broker, frames):
    broker.topics = {b""}
    broker.receive([b"client", b"", *frames])
    _, confirmation = broker.client_inputs.sent[0]
    too_long = b"no worker takes a line of more than 65536 bytes"
    expected = b"accepted" if frames == [b"x" * 65_536] else too_long
    assert confirmation == [b"client", b"", expected]


def test_the_arguments_of_a_line_are_no_keyword(broker):
    broker.topics = {b"gcd"}
    assert broker.has_worker(b"gcd foo") and not broker.has_worker(b"foo gcd")


# --- Workers ---


@pytest.fixture
def busy(world):
    """A worker whose server has subscribed to answers that begin with "gcd"."""
    task = worker.Task("gcd", gcd.answer, "gcd A B")
    busy = worker.Worker(task, SimpleNamespace(socket=lambda kind: Socket(world)), "host", 1, 2)
    busy.outputs.inbox.append(b"\x01gcd")
    return busy


def test_a_worker_says_once_after_1_s_what_it_waits_for(world, busy, monkeypatch):
    said = []
    monkeypatch.setattr(worker.cli, "complain", lambda reason: said.append((world.now, reason)))
    is_open = property(lambda connection: world.now >= 4, lambda connection, value: None)
    monkeypatch.setattr(worker.sockets.Connection, "is_open", is_open, raising=False)
    busy.open(Socket(world), "host:1", "worker_outputs")
    assert said == [(1.0, "waiting for a server at host:1")]
    assert len(world.timeouts) == 4  # it sleeps in between


def test_a_thousand_lines_wait_for_a_worker_and_the_next_is_told_that_it_is_busy(busy):
    for number in range(1001):
        busy.receive(b"gcd 7 %d" % number)
    assert len(busy.backlog) == 1000
    assert [answer for _, answer in busy.outputs.sent] == [
        b"gcd 7 1000 : gcd is busy, ask again later"
    ]


def test_in_a_flood_half_of_the_time_of_a_worker_is_for_answers(world, busy, monkeypatch):
    """An answer takes 4 ms, and 1 ms to take a line in."""
    events = []

    def take(seconds, event):
        world.now += seconds
        events.append(event)
        if len(events) == 1000:
            raise StopIteration

    monkeypatch.setattr(worker, "has_message", lambda socket: True)
    busy.next_line = lambda: take(0.001, "line") or b"gcd 4 6"
    busy.send = lambda answer: take(0.004, "answer")
    busy.backlog.extend(["gcd 4 6"] * 1000)
    busy.receive = lambda line: None  # "busy"
    with pytest.raises(StopIteration):
        busy.run()
    assert 150 < events.count("answer") < 250


# --- The client ---


@pytest.fixture
def asking(world, monkeypatch):
    """A client that has no thread; what it asks is confirmed and answered at once."""
    opened = []

    def new_socket(kind):
        opened.append(Socket(world))
        return opened[-1]

    monkeypatch.setattr(client.threading, "Event", lambda: Event(world))
    context = SimpleNamespace(socket=new_socket)
    asking = client.Client(context, "host", 1, 2, terminal=False)
    asking.opened, asking.shown = opened, []
    asking.show = asking.answers.show = asking.shown.append
    asking.answers.start = lambda: None
    return asking


@pytest.mark.parametrize("seconds, shown", [(2.999, []), (3.001, ["host:2 is not reachable"])])
def test_a_client_waits_3_s_for_its_first_connection(asking, seconds, shown):
    asking.answers.connected.at = seconds
    asking.run(["exit"])
    assert asking.shown == [f"The server {text}" for text in shown]


@pytest.mark.parametrize(
    "step, timeout, problem",
    [
        ("connected", 0.5, "The server host:2 is not reachable"),
        ("confirmed", 3.0, "The server host:1 does not confirm: gcd 4 6"),
        ("answered", 2.0, "No answer within 2 s to: gcd 4 6"),
    ],
)
def test_each_step_of_a_line_has_a_timeout(world, asking, step, timeout, problem):
    asking.answers.is_subscribed = True
    waits = {
        "connected": asking.answers.connected,
        "confirmed": asking.requests,
        "answered": asking.answers.answered,
    }
    for seconds, expected in ((timeout - 0.001, None), (timeout + 0.001, problem)):
        world.now, waits[step].at = 0.0, seconds
        assert asking.ask("gcd 4 6") == expected


@pytest.mark.parametrize(
    "before, seconds, times",
    [
        (["connection"], 1.999, [0.0]),
        (["connection"], 2.001, [0.0, 2.0]),
        (["connection", "answer"], 2.001, [0.0]),
        (["connection", "answer", "connection"], 2.001, [0.0, 2.0]),
    ],
)
def test_a_line_goes_out_twice_if_no_answer_has_come_over_its_connection(
    asking, before, seconds, times
):
    """A packet may be lost: then the subscription reaches the server later than the answer."""
    answers = asking.answers
    answers.connection = SimpleNamespace(update=lambda: None, is_open=True)
    for event in before:
        answers.note_connection() if event == "connection" else answers.receive("7 is prime")
    answers.answered.at = seconds
    is_answered = asking.ask("gcd 4 6") is None
    assert is_answered == (before[-1] == "connection")
    assert asking.requests.sent == [(time, "gcd 4 6") for time in times]


@pytest.mark.parametrize("next_line, copies", [("isprime 7", 1), ("gcd 4 6", 2)])
def test_the_answer_to_a_line_that_went_out_twice_is_printed_once(asking, next_line, copies):
    """Unless the user repeats the line: the first copy may have been lost."""
    asking.answers.answered.at = 2.5
    asking.ask("gcd 4 6")
    asking.answers.receive("gcd for 4 6 is 2")
    asking.answers.expect(next_line)
    asking.answers.receive("gcd for 4 6 is 2")
    assert asking.shown == ["gcd for 4 6 is 2"] * copies
    asking.answers.receive("gcd for 4 6 is 2")  # to another client
    assert len(asking.shown) == copies + 1


def test_a_line_may_have_60_000_bytes(asking):
    assert asking.ask("é" * 30_000) is None
    assert asking.ask("é" * 30_000 + "e") == "The line is longer than 60000 bytes"


def test_an_answer_that_is_still_being_printed_is_no_missing_one(asking):
    answers, printing = asking.answers, []
    answers.show = lambda text: printing.append(answers.printing)
    answers.receive("7 is prime")
    assert printing == [True] and not answers.printing
    answers.printing, answers.answered.at = True, 60.0
    assert asking.ask("gcd 4 6") is None


def test_answers_that_have_come_together_are_shown_together(asking):
    waiting, answers = [b"%d is prime" % n for n in range(250)], asking.answers

    def recv(flags=0):
        if not waiting:
            raise client.zmq.Again
        return waiting.pop(0)

    answers.socket = SimpleNamespace(recv=recv)
    while waiting:
        answers.receive(*answers.take_waiting())
    assert [text.count("\n") + 1 for text in asking.shown] == [100, 100, 50]


def test_a_client_opens_a_new_socket_for_lines_only_after_a_new_connection(asking):
    asking.answers.requests_are_stale = True
    for _ in range(3):
        assert asking.ask("gcd 4 6") is None
    asking.answers.requests_are_stale = True
    assert asking.ask("gcd 4 6") is None
    _, *for_lines = asking.opened
    assert [len(each.sent) for each in for_lines] == [0, 3, 1]
    assert [("close",) in each.calls for each in for_lines] == [True, True, False]
