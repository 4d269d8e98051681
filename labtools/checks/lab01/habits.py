"""The gate of lab 1. It finds the habits that would fail every check, so that they cost one."""

import contextlib
import copy
import re
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

from labtools.author import Failed, Scene, require, sources, wait
from labtools.checks.habits import CommandLines, attempt, note_broken
from labtools.checks.lab01.bad_network import Pair
from labtools.checks.lab01.fake_client import FIRST, START, FakeClient, Server
from labtools.checks.lab01.fake_server import FakeServer
from labtools.checks.lab01.peers import CLIENT, SERVER, own_file, start_server
from labtools.checks.lab01.protocol import ACK, ALL, SAVE_TIME, Dialect, Habits, buf_size_in, seqno

DISK_TIME = 1.5  # s for the file of a server that does not put off writing it


def gate(scene: Scene) -> None:
    """The server listens, or the client sends a start message."""
    server_failure = SERVER.learn(scene, start_server)
    client_failure = learn_client(scene)
    if server_failure and client_failure:
        raise server_failure
    habits = scene.known(Habits)
    if habits.takes_pictures and CLIENT.works(scene):
        # It may have refused the first file only because of its command line.
        habits.takes_pictures = False
        if attempt(scene, FakeServer):
            habits.takes_pictures = True
    learn(scene)
    note_broken(scene, [SERVER, CLIENT])


def learn_client(scene: Scene) -> Failed | None:
    """Learn how the client starts, and whether it opens a fixed file, or its file as a picture."""
    habits = scene.known(Habits)
    lines = scene.known(CommandLines)
    code = b"".join(path.read_bytes() for path in sources(scene.folder))
    if re.search(rb"Image\.open|imread", code) and attempt(scene, FakeServer):
        habits.takes_pictures = True
    failed = CLIENT.learn(scene, FakeServer)
    learned = copy.deepcopy(vars(lines))
    for name in _fixed_names(scene, code, failed):
        habits.own_file = name
        if not CLIENT.learn(scene, _check_size):
            return None
        habits.own_file = ""
        vars(lines).update(copy.deepcopy(learned))
    return failed


def _check_size(scene: Scene) -> None:
    FakeServer(scene).expect_size()


def _fixed_names(scene: Scene, code: bytes, failed: Failed | None) -> list[str]:
    """Return what may be the name of the file that a client opens whatever it is given."""
    if failed:
        names = re.findall(r"FileNotFoundError: .*: '([\w./ -]{1,80})'", failed.seen)[:1]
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
        server = FakeServer(scene)
        server.ack_up_to(ALL)
        server.expect_the_file()
        habits.client_piece = len(b"".join(server.pieces[:1]))
        with contextlib.suppress(Failed):
            server.hold_ack()
            sleeps = min(server.waits[2:], default=1) > 0.005  # Load slows only some messages.
            habits.many_pieces = 120 if sleeps else 1100
        habits.client_sends_a_file = not habits.takes_pictures

    steps = habits.dialect.start_step, habits.dialect.data_step
    if CLIENT.works(scene) and attempt(scene, receive) and steps != habits.client_steps:
        habits.client_steps = steps
        if attempt(scene, receive):
            habits.client_steps = Habits.client_steps
    is_usual = habits.saved_as and habits.client_sends_a_file
    can_copy = scene.milestone in (0, 5) and not (habits.own_file or habits.takes_pictures)
    if SERVER.works(scene) and can_copy and not is_usual:
        habits.needs_own_peer = not attempt(scene, _copy_together)


def _copy_together(scene: Scene) -> None:
    """Raise Failed unless the submission's client gets a file to its own server."""
    require(Pair(scene).copies(), "a saved file", "none")


def _transfer(scene: Scene) -> None:
    """Send a file, and note what the server does on the way; raise Failed unless it saves it."""
    habits = scene.known(Habits)
    server = Server(scene, is_basic=True)
    client = FakeClient(server, size=1400)
    for number in START, FIRST:
        if client.offer(number, 0.15) <= number:  # Its ack is slow, or has another number.
            wait(partial(client.is_acked, number), server.program, idle=0.5 if client.reply else 2)
        ack = ACK.fullmatch(client.reply)
        if not ack:
            raise server.wrong("an ack", "none")
        habits.first_acks += (ack[0],)
        steps = [seqno(reply) - k for k, reply in enumerate(habits.first_acks)]
        habits.dialect = Dialect(habits.dialect.delimiter, *steps)
        habits.buf_size = buf_size_in(habits.first_acks[START])
        client.cut(habits.buf_size)
    client.awaited = FIRST + 1
    begun = time.monotonic()
    client.send_the_rest()
    sent = time.monotonic()
    habits.acks_a_file = True
    habits.ack_time = (sent - begun) / (len(client.messages) - 2)
    if client.file.arrives():
        habits.save_time = SAVE_TIME if time.monotonic() - sent > 0.4 else DISK_TIME
        wait(lambda: client.file.name in client.file.saved(), timeout=0.3)  # It may yet rename it.
        stem = Path(client.file.name).stem
        names = client.file.saved() or [client.file.name]
        closest = min(names, key=lambda name: (stem not in name, len(name)))
        habits.saved_as = closest.replace(stem, "{}")
    with contextlib.suppress(Failed):  # The server may end at either message.
        FakeClient(server).offer(START, 0.4)
        habits.has_one_session = FakeClient(server).offer(FIRST, 0.15) >= 0
    habits.only_saving_fails = not (habits.saved_as or habits.has_one_session)
    require(habits.saved_as, "a saved file", "none")


def learn_server(scene: Scene) -> None:
    """Send a file with each delimiter, and keep the one with which the server gets further."""
    habits = scene.known(Habits)
    before = replace(habits)
    tries = []
    for delimiter in " | ", "|":
        vars(habits).update(vars(before), dialect=Dialect(delimiter))
        if not attempt(scene, _transfer):
            return
        tries.append(replace(habits))
    best = max(tries, key=lambda learned: (learned.acks_a_file, len(learned.first_acks)))
    vars(habits).update(vars(best))
