"""The gate of lab 1. It finds the habits that would fail every check, so that they cost one."""

import copy
import re
import time
from pathlib import Path

from labtools.author import Failed, Scene, require, wait
from labtools.grading.checks.habits import CommandLines, attempt, note_broken, sources
from labtools.grading.checks.lab01.peers import CLIENT, SERVER, Server
from labtools.grading.checks.lab01.played_client import RawClient
from labtools.grading.checks.lab01.played_server import RawServer, own_file
from labtools.grading.checks.lab01.protocol import SAVE_TIME, Dialect, Habits

DISK_TIME = 1.5  # s for the file of a server that does not put off writing it


def gate(scene: Scene) -> None:
    """The server listens, or the client sends a start message."""
    of_server, of_client = SERVER.learn(scene, Server), learn_client(scene)
    if of_server and of_client:
        raise of_server
    learn(scene)
    note_broken(scene, [SERVER, CLIENT])


def learn_client(scene: Scene) -> Failed | None:
    """Learn how the client starts, and whether it opens a fixed file, or its file as a picture."""
    habits, lines = scene.known(Habits), scene.known(CommandLines)
    code = b"".join(path.read_bytes() for path in sources(scene.folder))
    if re.search(rb"Image\.open|imread", code) and attempt(scene, RawServer):
        habits.takes_pictures = True
    failure = CLIENT.learn(scene, RawServer)
    learned = copy.deepcopy(vars(lines))
    for name in _fixed_names(scene, code, failure):
        habits.own_file = name
        if not CLIENT.learn(scene, _check_size):
            return None
        habits.own_file = ""
        vars(lines).update(copy.deepcopy(learned))
    return failure


def _check_size(scene: Scene) -> None:
    server = RawServer(scene)
    require(
        server.start[2].strip().endswith(b"%d" % server.size), "the file's size", server.start[0]
    )


def _fixed_names(scene: Scene, code: bytes, failure: Failed | None) -> list[str]:
    """Return what may be the name of the file that a client opens whatever it is given."""
    if failure:
        names = re.findall(r"FileNotFoundError: .*: '([\w./ -]{1,80})'", failure.seen)[:1]
    elif attempt(scene, _check_size):
        folder = (scene.folder / scene.scripts["client"]).parent
        names = sorted(path.relative_to(folder).as_posix() for path in folder.rglob("*.*"))
    else:
        names = []
    in_source = (name for name in names if Path(name).name.encode() in code)
    return [name for name in in_source if own_file(scene, name)][:2]


def learn(scene: Scene) -> None:
    """Note the delimiter, the numbers in acks, and whether and when files are saved."""
    habits = scene.known(Habits)
    if SERVER.works(scene):
        learn_server(scene)

    def receive(scene: Scene) -> None:
        server = RawServer(scene)
        habits.client_binds = b".bind(" in (scene.folder / scene.scripts["client"]).read_bytes()
        server.check_file()
        habits.client_sends_a_file = not habits.takes_pictures

    steps = habits.dialect.start_step, habits.dialect.data_step
    if CLIENT.works(scene) and attempt(scene, receive) and steps != habits.client_steps:
        habits.client_steps = steps
        if attempt(scene, receive):
            habits.client_steps = Habits.client_steps


def learn_server(scene: Scene) -> None:
    """Send a file with each delimiter, and keep the one with which the server gets further."""
    habits = scene.known(Habits)
    reached: list[tuple[int, Dialect]] = [(0, Dialect())]

    def transfer(scene: Scene) -> None:
        client = RawClient(Server(scene))
        ack = client.any_ack(client.start)
        habits.buf_size = client.buf_size = int(ack[2] or 0)
        client.dialect = client.dialect._replace(start_step=int(ack[1]))
        reached.append((1, client.dialect))
        first, *rest = client.pieces()
        client.replies(0.05)  # a repeated ack
        client.dialect = client.dialect._replace(data_step=int(client.any_ack(first)[1]) - 1)
        begun = time.monotonic()
        client.deliver(rest)
        reached.append((2, client.dialect))
        sent = time.monotonic()
        habits.ack_time = (sent - begun) / len(rest)
        require(client.gets_saved(), "a saved file", "none")
        reached.append((3, client.dialect))
        habits.save_time = SAVE_TIME if time.monotonic() - sent > 0.4 else DISK_TIME
        stem = Path(client.name).stem
        # The file may still have a temporary name, which the next look no longer finds.
        wait(lambda: client.name in (path.name for path in client.saved()), timeout=0.3)
        names = [path.name.strip() for path in client.saved()] or [client.name]
        habits.saved_as = min(names, key=lambda n: (stem not in n, len(n))).replace(stem, "{}")

    for delimiter in (" | ", "|"):
        habits.dialect = Dialect(delimiter)
        if not attempt(scene, transfer):
            break
    stage, habits.dialect = max(reached, key=lambda pair: pair[0])
    habits.acks_a_file = stage >= 2
    habits.has_one_session = habits.acks_a_file and bool(attempt(scene, check_second_start))
    habits.only_saving_fails = stage == 2 and not attempt(scene, check_sessions)


def check_second_start(scene: Scene) -> None:
    """Raise Failed if the start message of another client ends a session."""
    client = RawClient(Server(scene))
    messages = client.begin()
    client.exchange(messages[0])
    client.server.probe()
    client.deliver(messages[1:])
    if client.habits.saved_as:  # some acknowledge any number
        client.check_saved()


def check_sessions(scene: Scene) -> None:
    """Raise Failed if the server merely answers each number with the next."""
    stranger = RawClient(Server(scene))
    require(not stranger.is_acked(stranger.pieces()[2]), "sessions", "an ack without a session")
