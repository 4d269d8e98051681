"""The gate of lab 4: which functions the server answers, and whether it takes typed lines."""

import contextlib
import select
import socket

from labtools.author import GRADER, HOST, Failed, Scene, require, wait
from labtools.checks.habits import note_broken
from labtools.checks.lab04.messages import NAMES, Habits, texts, verdicts
from labtools.checks.lab04.peers import CLIENT, SERVER, Server
from labtools.checks.lab04.watched_client import Client

EXAMPLES = {"reverse": "reverse abcd", "split": "split ab cd", "isprime": "isprime 7"}


def check_answers(server: Server, function: str, lane: str = GRADER) -> None:
    """Raise Failed unless a function answers, rightly or wrongly."""
    if function == "isprime":
        found = bool(verdicts(server.ask([7, 8], lane)))
    else:
        found = any(texts(server.call(function, "ab cd", " ", lane=lane)))
    require(found, f"an answer from {function}", "its reply is empty", certain=True)


def _learn_whether_it_takes_lines(server: Server) -> None:
    """Some servers have one method, which is given the typed line; an echo does not count."""
    habits = server.scene.known(Habits)
    replies = []
    habits.takes_lines = True
    with contextlib.suppress(Failed):
        replies = texts(server.call("reverse", "abcd"))
    habits.takes_lines = any("dcba" in text and "esrever" not in text for text in replies)


def _learn_functions(scene: Scene) -> None:
    server = Server(scene)
    habits = scene.known(Habits)
    habits.served = []
    if len(scene.services.methods) == 1:
        _learn_whether_it_takes_lines(server)
    for function in NAMES:
        with contextlib.suppress(Failed):
            check_answers(server, function)
            habits.served.append(function)


def check_connects(scene: Scene, host: str = HOST) -> None:
    """Raise Failed unless the client connects to the address that it is given."""
    port = scene.new_port()
    with socket.create_server((host, port)) as listener:
        client = CLIENT.start(scene, port, host=host)
        for line in EXAMPLES.values():
            client.type(line)
        expected = f"the client connects to {host}:{port}"
        wait(lambda: select.select([listener], [], [], 0)[0], client, expected=expected)


def gate(scene: Scene) -> None:
    """The server listens, or the client connects."""
    server_failure = SERVER.learn(scene, _learn_functions)
    client_failure = CLIENT.learn(scene, check_connects)
    if server_failure and client_failure:
        raise server_failure
    note_broken(scene, [SERVER, CLIENT])


def working_client(scene: Scene) -> tuple[Client, str]:
    """Return a client that has made a call, and the command for it."""
    failures = []
    for function, line in EXAMPLES.items():
        try:
            client = Client(scene, function)
            client.command(line)
            if not client.replies:
                raise client.failure(f"the client calls {function}")
            require(not client.program.ends(0.2), "the client runs on", client.program.tail())
            return client, line
        except Failed as failure:
            failures.append(failure)
        if not CLIENT.works(scene):
            break
    raise failures[0]
