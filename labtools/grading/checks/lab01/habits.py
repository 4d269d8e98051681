"""The gate of lab 1. It finds the habits that would fail every check, so that they cost one."""

import copy
import re
import time
from dataclasses import replace
from pathlib import Path

from labtools.author import HOST, Failed, Scene, Wrong, failure, require, sources, wait
from labtools.grading.checks.habits import CommandLines, attempt, note_broken
from labtools.grading.checks.lab01 import protocol, rules
from labtools.grading.checks.lab01 import sender_model as sender
from labtools.grading.checks.lab01.peers import (
    CLIENT,
    SERVER,
    Target,
    own_file,
    start_client,
    start_server,
)
from labtools.grading.checks.lab01.protocol import ACK, ALL, SAVE_TIME, Dialect, Habits
from labtools.grading.checks.lab01.receiver_driver import ReceiverDriver
from labtools.grading.checks.lab01.receiver_model import File, Look, Send
from labtools.grading.checks.lab01.sender_driver import SenderDriver, first_state

DISK_TIME = 1.5  # s for the file of a server that does not put off writing it


def gate(scene: Scene) -> None:
    """The server listens, or the client sends a start message."""
    of_server, of_client = SERVER.learn(scene, start_server), learn_client(scene)
    if of_server and of_client:
        raise of_server
    learn(scene)
    note_broken(scene, [SERVER, CLIENT])


def learn_client(scene: Scene) -> Failed | None:
    """Learn how the client starts, and whether it opens a fixed file, or its file as a picture."""
    habits, lines = scene.known(Habits), scene.known(CommandLines)
    code = b"".join(path.read_bytes() for path in sources(scene.folder))
    if re.search(rb"Image\.open|imread", code) and attempt(scene, client_begins):
        habits.takes_pictures = True
    failed = CLIENT.learn(scene, client_begins)
    learned = copy.deepcopy(vars(lines))
    for name in _fixed_names(scene, code, failed):
        habits.own_file = name
        if not CLIENT.learn(scene, _check_size):
            return None
        habits.own_file = ""
        vars(lines).update(copy.deepcopy(learned))
    return failed


def client_begins(scene: Scene, host: str = HOST, sends: bool = False) -> bool:
    """Have the client begin, and perhaps send its file; return whether it tells the right size."""
    driver, ignored = SenderDriver(scene, host), frozenset([rules.ANNOUNCES, rules.IN_ORDER])
    driver.start(state := replace(first_state(scene), ignored=ignored))
    try:
        for step in [sender.Step(sender.BEGIN), sender.Step(sender.ACK, ALL)][: 2 if sends else 1]:
            state = sender.Sender().after(state, step, driver.take(step))
    except Wrong as wrong:
        raise failure(wrong.expected, wrong.seen, driver.program) from None
    driver.program.stop()  # It may have bound a fixed port of its own.
    return driver.taken[0].strip().endswith(b"%d" % state.size)


def _check_size(scene: Scene) -> None:
    require(client_begins(scene), "the file's size in the start message", "another")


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
        client_begins(scene, sends=True)
        habits.client_sends_a_file = not habits.takes_pictures

    steps = habits.dialect.start_step, habits.dialect.data_step
    if CLIENT.works(scene) and attempt(scene, receive) and steps != habits.client_steps:
        habits.client_steps = steps
        if attempt(scene, receive):
            habits.client_steps = Habits.client_steps
    is_usual = habits.saved_as and habits.client_sends_a_file
    # A fixed file lies among the server's files, and would pass for a saved one.
    can_copy = scene.milestone in (0, 5) and not (habits.own_file or habits.takes_pictures)
    if SERVER.works(scene) and can_copy and not is_usual:
        habits.needs_own_peer = not attempt(scene, _copy_together)


def _copy_together(scene: Scene) -> None:
    """Raise Failed unless the submission's client gets a file to its own server."""
    server, file = start_server(scene), first_state(scene)
    target = Target(scene, server, file.name, file.data)
    client = start_client(scene, server.port, file.data, file.name)
    wait(lambda: not client.running, client, server)
    wait(target.saved, server, idle=0 if client.crashed else SAVE_TIME, expected="a saved file")


def _transfer(scene: Scene) -> None:
    """Send a file, and note what the server does on the way; raise Failed unless it saves it."""
    habits, driver = scene.known(Habits), ReceiverDriver(scene)
    file = File(protocol.new_name(scene), protocol.content(scene, 1400), dialect=habits.dialect)
    driver.start()
    for number in 0, 1:
        if not (ack := ACK.fullmatch(driver.take(Send(file, number, number)).reply)):
            raise failure("an ack", "", driver.server)
        habits.first_acks += (ack[0],)
        start_step = habits.dialect.start_step if number else int(ack[1])
        habits.dialect = Dialect(
            file.dialect.delimiter, start_step, int(ack[1]) - 1 if number else 1
        )
        habits.buf_size = habits.buf_size if number else int(ack[2] or 0)
    begun, seen, sent = time.monotonic(), driver.take(Send(file, 2, ALL)), time.monotonic()
    require(seen.asks == seen.number + 1, "an ack to each message", "none")
    habits.acks_a_file, habits.ack_time = True, (sent - begun) / (seen.number - 1)
    if wait(driver.clients[file].target.saved, driver.server, idle=SAVE_TIME):
        habits.save_time = SAVE_TIME if time.monotonic() - sent > 0.4 else DISK_TIME
        habits.is_slow = habits.save_time == SAVE_TIME or habits.ack_time > 0.05
        stem, names = Path(file.name).stem, driver.take(Look(file)).disk.names or [file.name]
        habits.saved_as = min(names, key=lambda n: (stem not in n, len(n))).replace(stem, "{}")
    # Each copy of the file is a new client: one opens a session, and one has none.
    driver.take(Send(replace(file, name="other.txt"), 0, 0, 0.4))
    habits.has_one_session = driver.take(Send(replace(file), 1, 1, 0.15)).asks >= 0
    habits.only_saving_fails = not (habits.saved_as or habits.has_one_session)
    require(habits.saved_as, "a saved file", "none")


def learn_server(scene: Scene) -> None:
    """Send a file with each delimiter, and keep the one with which the server gets further."""
    before, tries = replace(habits := scene.known(Habits)), []
    for delimiter in " | ", "|":
        vars(habits).update(vars(before), dialect=Dialect(delimiter))
        if not attempt(scene, _transfer):
            return
        tries.append(replace(habits))
    vars(habits).update(vars(max(tries, key=lambda it: (it.acks_a_file, len(it.first_acks)))))
