"""Lab 1: find the faults that would fail every test, so that each is charged in one only."""

import re
import time
from pathlib import Path

from labtools.author import Failed, Scene, require
from labtools.grading.checks.habits import attempt, sources
from labtools.grading.checks.lab01.peers import (
    CLIENT,
    SAVE_TIME,
    SERVER,
    Dialect,
    RawClient,
    RawServer,
    Server,
    own_file,
)

DISK_TIME = 1.5  # s for the file of a server that does not put off writing it


def learn_client(scene: Scene) -> Failed | None:
    """Learn how the client starts, and whether it opens a fixed file, or its file as a picture."""
    code = b"".join(path.read_bytes() for path in sources(scene.folder))
    if re.search(rb"Image\.open|imread", code) and attempt(scene, RawServer):
        scene.learned["pictures"] = True
    failure = CLIENT.learn(scene, RawServer)
    known = dict(scene.learned)
    for name in _fixed_names(scene, code, failure):
        scene.learned["own file"] = name
        if not CLIENT.learn(scene, _check_size):
            return None
        del scene.learned["own file"]
        scene.learned.update(known)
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
    if SERVER.works(scene):
        learn_server(scene)
    steps = Dialect(*scene.learned.get("dialect of server", ()))[1:]
    differ = CLIENT.works(scene) and steps != Dialect()[1:]
    if differ and attempt(scene, lambda scene: RawServer(scene).check_file()):
        scene.learned["steps of client"] = steps


def learn_server(scene: Scene) -> None:
    """Send a file with each delimiter, and keep the one with which the server gets further."""
    reached: list[tuple[int, Dialect]] = [(0, Dialect())]

    def transfer(scene: Scene) -> None:
        client = RawClient(Server(scene))
        ack = client.any_ack(client.start)
        client.buf_size = int(ack[2] or 0)
        client.dialect = client.dialect._replace(start_step=int(ack[1]))
        reached.append((1, client.dialect))
        first, *rest = client.pieces()
        client.replies(0.05)  # a repeated ack
        client.dialect = client.dialect._replace(data_step=int(client.any_ack(first)[1]) - 1)
        client.deliver(rest)
        reached.append((2, client.dialect))
        sent = time.monotonic()
        client.check_saved()
        reached.append((3, client.dialect))
        is_late = time.monotonic() - sent > 0.4
        scene.learned.update({"saves": True, "time to save": SAVE_TIME if is_late else DISK_TIME})

    for delimiter in (" | ", "|"):
        scene.learned["dialect of server"] = Dialect(delimiter)
        if not attempt(scene, transfer):
            break
    stage, scene.learned["dialect of server"] = max(reached, key=lambda pair: pair[0])
    if stage >= 2:
        scene.learned["one session"] = bool(attempt(scene, check_second_start))
    if stage == 2:
        scene.learned["only saving fails"] = not attempt(scene, check_sessions)


def check_second_start(scene: Scene) -> None:
    """Raise Failed if the start message of another client ends a session."""
    client = RawClient(Server(scene))
    messages = client.begin()
    client.exchange(messages[0])
    other = RawClient(client.server)
    other.send(other.start)
    client.deliver(messages[1:])
    if scene.learned.get("saves"):  # some acknowledge any number
        client.check_saved()


def check_sessions(scene: Scene) -> None:
    """Raise Failed if the server merely answers each number with the next."""
    stranger = RawClient(Server(scene))
    require(not stranger.is_acked(stranger.pieces()[2]), "sessions", "an ack without a session")
