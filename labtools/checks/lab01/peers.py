"""The submission's two programs: how they start, and how their failures are reported."""

import contextlib
import os
import socket
from collections.abc import Iterator
from pathlib import Path

from labtools.author import (
    GRADER,
    HOST,
    Failed,
    Program,
    Scene,
    UdpPeer,
    Unobservable,
    Unsafe,
    failure,
    require,
    wait,
)
from labtools.checks.habits import SERVER_FORMS, Role
from labtools.checks.lab01.protocol import Habits, new_name, show

PORT = 12300
SERVER = Role("server", SERVER_FORMS, (PORT,), words=["PORT"])
CLIENT_FORMS = (
    "{host}:{0} {path} {name}",
    "{host}:{0} {name} {path}",
    "{host} {0} {path} {name}",
    "{0} {path} {name}",
    "{path} {name} {host}:{0}",
    "{path} {host}:{0} {name}",
    "{host}:{0} {path}",
    "{path} {name}",
)
CLIENT = Role("client", CLIENT_FORMS, (PORT,), words=["PORT"])
SOURCE_DATE = 10**9  # the mtime of the client's file, which tells it from a saved copy


def own_file(scene: Scene, name: str) -> Path | None:
    """Return a file that the client opens by a fixed name, unless that leads out of its copy."""
    script = scene.folder / scene.scripts.get("client", "")
    path = (script.parent / name).resolve()
    is_inside = path.is_relative_to(scene.folder.resolve())
    return path if name and is_inside and path.suffix != ".py" and not path.is_dir() else None


def start_client(
    scene: Scene, port: int, data: bytes, name: str, host: str = HOST, lane: str = ""
) -> Program:
    """Start the submission's client with a file of this data, in place of the one before."""
    lane = lane or "client"
    path = scene.work() / new_name(scene)
    for old in scene.programs:
        if old.lane == lane and not old.stopped:
            old.stop()  # It may have bound a fixed port of its own.
            scene.trace.clear()
    files = [path]
    if fixed_path := own_file(scene, scene.known(Habits).own_file):
        files.append(fixed_path)
    for file in files:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(data)
        os.utime(file, (SOURCE_DATE, SOURCE_DATE))
    return CLIENT.start(scene, port, host=host, lane=lane, path=path, file=path, name=name)


def start_server(scene: Scene) -> Program:
    port = scene.new_port(socket.SOCK_DGRAM)
    server = SERVER.listen(scene, port, kind=socket.SOCK_DGRAM, lane="server")
    server.port = port
    return server


def next_datagram(peer: UdpPeer, program: Program, idle: float = 2.0) -> bytes:
    """Return what a program sends next, or b"" if it has ended or stays silent."""
    found = wait(lambda: peer.poll(0.005) or not program.running, program, idle=idle)
    if isinstance(found, bytes):
        return found
    return peer.poll(0) or b""


def has_caught_up(scene: Scene, server: Program, idle: float = 2.0) -> bool:
    """Tell whether a server has ended, or answers a new client and so has read all earlier data."""
    scene.steps.end_last()  # What it runs for this client is no part of that step.
    other = UdpPeer(scene, server, f"{GRADER} as another client", show=show)
    other.post(scene.known(Habits).dialect.join("s", 0, new_name(scene), 1000))
    return bool(next_datagram(other, server, idle)) or not server.running


def answer(program: Program, datagram: bytes) -> str:
    """Return a program's datagram, or its lack, in words."""
    said = f"`{show(datagram)}`" if datagram else "nothing"
    return said if program.running else f"{said}, and the {program.role} has ended"


def wrong(
    program: Program, expected: str, seen: str, certain: bool = False, harm: str = ""
) -> Failed:
    """Return a failure with the steps so far. One with a harm caps the lab."""
    failed = failure(expected, seen, program)
    certain = certain or failed.certain or program.has_own_error
    kind = Unsafe if harm else Failed
    seen = failed.seen if program.crashed else seen
    return kind(expected, seen, program.lane, certain, steps=program.scene.tried, harm=harm)


@contextlib.contextmanager
def without_a_cap() -> Iterator[None]:
    """Turn an Unsafe into a plain failure, which costs the check's points and caps nothing."""
    try:
        yield
    except Unsafe as unsafe:
        failed = Failed(unsafe.expected, unsafe.seen)
        vars(failed).update(vars(unsafe), harm="", certain=True)
        raise failed from None


def lacks(scene: Scene, *checks: str) -> bool:
    """Tell whether the task lacks the rule of one of these checks.

    This is for steps whose failure no `relying_on` can excuse. A rubric that marks only the client,
    or only the pair, says nothing about the single rules.
    """
    return any(map(scene._is_dropped, checks)) and not scene._is_dropped("file_is_saved")


def require_any_file(scene: Scene) -> None:
    seen = "it takes pictures only"
    require(not scene.known(Habits).takes_pictures, "the client sends any file", seen, certain=True)


def leave_to_teacher_if_incompatible(scene: Scene) -> None:
    """Leave a check to the teacher if the transfer that it needs works only between the two."""
    if scene.known(Habits).needs_own_peer:
        raise Unobservable(
            "the two programs copy a file with each other, but not with the grader's peer"
        )
