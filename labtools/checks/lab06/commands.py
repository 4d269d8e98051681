"""Lab 6: the checks of the client."""

import contextlib
import re

from labtools.author import HOST, Failed, GrpcRelay, Program, Scene, check, relying_on, require
from labtools.checks.lab06.programs.client import (
    SEPARATORS,
    Attempt,
    Client,
    FakeServer,
    failure_of,
    start_client,
)
from labtools.checks.lab06.programs.cluster import Cluster

_START_TIME = 10.0  # s
_SLEEPS = "suspended_server_is_silent"
_SUSPEND = "suspend 1"


@check(
    points=3,
    requirement="R14",
    milestone=4,
    name="getleader and suspend go to the connected server",
)
def client_calls_the_connected_server(scene: Scene) -> None:
    """The client calls the server that connect named last, and prints the leader's id and
    address.
    """
    leader = scene.random.randint(3, 9)
    port = scene.new_port()
    replies = {"GetLeader": (leader, f"{HOST}:{port}", port, True)}
    first = FakeServer(scene, replies)
    second = FakeServer(scene, replies)
    other_line = "" if scene._is_dropped(_SLEEPS) else _SUSPEND
    client = Client(scene, first.port, first.calls, "getleader", other_line)
    try:
        text = client.run("getleader", "GetLeader")
        require(
            re.search(rf"\b{leader}\b[\s\S]*{HOST}\D+{port}", text),
            f"{leader} {HOST}:{port}",
            client.program.tail(),
        )
    except Failed:
        cluster = Cluster(scene)  # Its own server may lay out the reply in another way.
        real_leader, _ = cluster.settled_leader()
        server = cluster.servers[real_leader]
        relay = GrpcRelay(scene, scene.new_port(), server.port, "client", server.lane)
        client = Client(scene, relay.port, relay.calls, "getleader")
        named = server.named_in(client.run("getleader", "GetLeader"))
        require(named == server.id, f"{server.id} {HOST}:{server.port}", client.program.tail())
    client.connect(second.port, second.calls)
    period = scene.random.randint(11, 30)
    with relying_on(scene, _SLEEPS):
        client.run(f"suspend {period}", "Suspend", period)


@check(points=2, requirement="R15", milestone=4, name="The client prints its start and its end")
def client_starts_and_ends(scene: Scene) -> None:
    """The client prints a line at its start and at quit; Ctrl-C gives no traceback."""
    client = _started(scene)
    client.ask("quit", "(?i)The client ends", "The client ends", 2)
    require(client.ends(3), "quit ends the client", client.tail())
    client = _started(scene)
    client.press_ctrl_c()
    client.ends(1)
    require("Traceback" not in client.err, "no traceback on Ctrl-C", client.tail())


def _started(scene: Scene) -> Program:
    """Return a client that has printed its first line, however long it takes to start."""
    client = start_client(scene, [scene.new_port()])
    client.out_stream.cursor = 0
    client.expect("(?i)The client starts", "The client starts", _START_TIME)
    return client


@check(points=1, requirement="R15", milestone=4, name="The client names a server that is not there")
def client_names_an_unavailable_server(scene: Scene) -> None:
    """When a call fails, the client says that the server is unavailable, and goes on."""
    port = scene.new_port()
    attempts = []
    line = rf"(?i)server .*{port}.* is unavailable"
    for separator in SEPARATORS:
        attempt = Attempt(scene, port, separator)
        attempts.append(attempt)
        if re.search(line, attempt.connect()):
            return  # some already make a call for connect
        with contextlib.suppress(Failed):
            attempt.begin("getleader")
            attempt.program.ask("getleader", line, "", 4)
            attempt.connect()  # some forget a server that has failed
            with relying_on(scene, _SLEEPS):
                attempt.begin(_SUSPEND)
                attempt.program.ask(_SUSPEND, line, "", 4)
            return

    def prove(attempt: Attempt) -> str:
        if attempt.line == _SUSPEND:
            return "after `getleader`, the client printed that line"
        if scene._is_dropped(_SLEEPS) or not attempt.program.awaits_input():
            return ""
        is_told = re.search(line, attempt.program.answer(_SUSPEND, timeout=1))
        return f"after `{_SUSPEND}`, the client printed that line" if is_told else ""

    expected = f"The server {HOST}:{port} is unavailable"
    raise failure_of(attempts, expected, "no such line after the last command", prove)
