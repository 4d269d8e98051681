"""Lab 6: the tests of the client."""

import re

from labtools.author import HOST, Failed, GrpcRelay, Scene, check, require
from labtools.grading.checks.lab06.client import SEPARATORS, Client, Played, start_client
from labtools.grading.checks.lab06.peers import ME, Lone, yes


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
    leader, port = scene.random.randint(3, 9), scene.new_port()
    replies = {"GetLeader": [leader, f"{HOST}:{port}", port, True], "Suspend": []}
    first, second = Played(scene, replies), Played(scene, replies)
    try:
        client = Client(scene, first.port, first.calls, "getleader")
        text = client.run("getleader", "GetLeader")
        require(
            re.search(rf"\b{leader}\b[\s\S]*{HOST}\D+{port}", text),
            f"{leader} {HOST}:{port}",
            client.program.tail(),
        )
    except Failed:
        if not first.calls:
            raise
        lone = Lone(scene, vote=yes)  # its own server may lay out the reply in another way
        lone.elect()
        relay = GrpcRelay(scene, scene.new_port(), lone.server.port, "client", lone.server.lane)
        client = Client(scene, relay.port, relay.calls, "getleader")
        named = lone.server.named_in(client.run("getleader", "GetLeader"))
        require(named == ME, f"{ME} {HOST}:{lone.server.port}", client.program.tail())
    client.connect(second.port, second.calls)
    period = scene.random.randint(11, 30)
    client.run(f"suspend {period}", "Suspend", period)


@check(points=2, requirement="R15", milestone=4, name="The client prints its start and its end")
def client_starts_and_ends(scene: Scene) -> None:
    """The client prints a line at its start and at quit; Ctrl-C gives no traceback."""
    client = start_client(scene, [scene.new_port()])
    client.out_stream.cursor = 0
    client.expect("(?i)The client starts", "The client starts", 3)
    client.ask("quit", "(?i)The client ends", "The client ends", 2)
    require(client.ends(3), "quit ends the client", client.tail())
    client = scene.start_client()
    client.press_ctrl_c()
    client.ends(1)
    require("Traceback" not in client.err, "no traceback on Ctrl-C", client.tail())


@check(points=1, requirement="R15", milestone=4, name="The client names a server that is not there")
def client_names_an_unavailable_server(scene: Scene) -> None:
    """When a call fails, the client says that the server is unavailable, and goes on."""
    port, seen = scene.new_port(), []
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
