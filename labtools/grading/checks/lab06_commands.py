"""Lab 6: the tests of the client."""

import re

from labtools.grading.checks.grpc_relay import Relay
from labtools.grading.checks.lab06_client import SEPARATORS, Client, Played, start_client
from labtools.grading.checks.lab06_peers import ME, Lone, yes
from labtools.grading.checks.lab06_server import HOST
from labtools.grading.checks.launching import new_port
from labtools.grading.scene import Failed, Scene, check


def client_calls_the_connected_server(scene: Scene) -> None:
    leader, port = scene.random.randint(3, 9), new_port(scene)
    replies = {"GetLeader": [leader, f"{HOST}:{port}", port, True], "Suspend": []}
    first, second = Played(scene, replies), Played(scene, replies)
    try:
        client = Client(scene, first.port, first.calls, "getleader")
        text = client.run("getleader", "GetLeader")
        check(
            re.search(rf"\b{leader}\b[\s\S]*{HOST}\D+{port}", text),
            f"{leader} {HOST}:{port}",
            client.program.tail(),
        )
    except Failed:
        if not first.calls:
            raise
        lone = Lone(scene, vote=yes)  # its own server may lay out the reply in another way
        lone.elect()
        relay = Relay(scene, new_port(scene), lone.server.port, "client", lone.server.lane)
        client = Client(scene, relay.port, relay.calls, "getleader")
        named = lone.server.named_in(client.run("getleader", "GetLeader"))
        check(named == ME, f"{ME} {HOST}:{lone.server.port}", client.program.tail())
    client.connect(second.port, second.calls)
    period = scene.random.randint(11, 30)
    client.run(f"suspend {period}", "Suspend", period)


def client_starts_and_ends(scene: Scene) -> None:
    client = start_client(scene, [new_port(scene)])
    client.out_stream.cursor = 0
    client.expect("(?i)The client starts", "The client starts", 3)
    client.ask("quit", "(?i)The client ends", "The client ends", 2)
    check(client.ends(3), "quit ends the client", client.tail())
    client = scene.start_client()
    client.press_ctrl_c()
    client.ends(1)
    check("Traceback" not in client.err, "no traceback on Ctrl-C", client.tail())


def client_names_an_unavailable_server(scene: Scene) -> None:
    port, seen = new_port(scene), []
    line = rf"(?i)server .*{port}.* is unavailable"
    for separator in SEPARATORS:
        client = start_client(scene, [port])
        connect = f"connect {HOST}{separator}{port}"
        if re.search(line, client.answer(connect, timeout=0.5)):
            return  # some already make a call for connect
        try:
            client.ask("getleader", line, "", 4)
            client.answer(connect, timeout=0.5)  # some forget a server that has failed
            client.ask("suspend 1", line, "", 4)
            return
        except Failed as failure:
            seen.append(failure.seen)
    raise Failed(f"The server {HOST}:{port} is unavailable", "\n".join(seen))
