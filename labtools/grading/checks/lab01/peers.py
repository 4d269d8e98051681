"""The submission's two programs, and the files that its server saves."""

import contextlib
import socket
from pathlib import Path

import psutil

from labtools.author import GRADER, HOST, Program, Scene, UdpPeer, wait
from labtools.grading.checks.habits import SERVER_FORMS, Role
from labtools.grading.checks.lab01.protocol import Disk, Habits, new_name, show

PORT = 12300
SERVER = Role("server", SERVER_FORMS, (PORT,), words=["PORT"])
CLIENT_FORMS = (
    *("{host}:{0} {path} {name}", "{host}:{0} {name} {path}", "{host} {0} {path} {name}"),
    *("{0} {path} {name}", "{path} {name} {host}:{0}", "{path} {host}:{0} {name}"),
    *("{host}:{0} {path}", "{path} {name}"),
)
CLIENT = Role("client", CLIENT_FORMS, (PORT,), words=["PORT"])
_MOST_READ = 2_000_000  # bytes of a wrong file; far more than any check sends


def own_file(scene: Scene, name: str) -> Path | None:
    """Return a file that the client opens by a fixed name, unless that leads out of its copy."""
    path = ((scene.folder / scene.scripts.get("client", "")).parent / name).resolve()
    is_inside = path.is_relative_to(scene.folder.resolve())
    return path if name and is_inside and path.suffix != ".py" and not path.is_dir() else None


def start_client(
    scene: Scene, port: int, data: bytes, name: str, host: str = HOST, lane: str = ""
) -> Program:
    """Start the submission's client with a file of this data."""
    path = scene.work() / new_name(scene)
    path.write_bytes(data)
    if own := own_file(scene, scene.known(Habits).own_file):
        own.parent.mkdir(parents=True, exist_ok=True)
        own.write_bytes(data)
    return CLIENT.start(scene, port, host=host, lane=lane, path=path, file=path, name=name)


def start_server(scene: Scene) -> Program:
    server = SERVER.listen(scene, port := scene.new_port(socket.SOCK_DGRAM), kind=socket.SOCK_DGRAM)
    server.port = port
    return server


def next_datagram(peer: UdpPeer, program: Program, idle: float = 2.0) -> bytes:
    """Return what a program sends next, or b"" if it has ended or stays silent."""
    found = wait(lambda: peer.poll(0.005) or not program.running, program, idle=idle)
    return found if isinstance(found, bytes) else peer.poll(0) or b""


def has_caught_up(scene: Scene, server: Program, idle: float = 2.0) -> bool:
    """Tell whether a server has ended, or answers a new client, and so has read all before."""
    other = UdpPeer(scene, server, f"{GRADER} as another client", show=show)
    other.post(scene.known(Habits).dialect.join("s", 0, new_name(scene), 1000))
    return bool(next_datagram(other, server, idle)) or not server.running


def has_raised(program: Program, known: int) -> bool:
    """Tell whether it has raised an exception since its stderr had this length."""
    program.ends(0)  # If it has ended, this reads the rest of its output.
    return len(program.err) > known and program.has_own_error


class Target:
    """A file on its way to the submission's server, as the server's disk shows it."""

    def __init__(self, scene: Scene, server: Program, name: str, data: bytes) -> None:
        self._scene, self._server, self._habits = scene, server, scene.known(Habits)
        self.name, self._data, self._stem = name, data, Path(name).stem
        self._older = _read(self._path())

    def _files(self) -> list[Path]:
        work = self._scene.work()  # has what clients send
        paths = (path for path in self._scene.folder.parent.rglob("*") if path.parent != work)
        return [path for path in paths if path.is_file() and not path.is_symlink()]

    def namesakes(self) -> list[Path]:
        return [path for path in self._files() if self._stem in path.name]

    def saved(self) -> list[Path]:
        """Return the files that have the data, under any name."""
        paths = self._files() if self._data else self.namesakes()
        return [path for path in paths if _read(path, len(self._data) + 1) == self._data]

    def look(self, is_due: bool = True) -> Disk:
        """Return what the disk has. If the file is due, wait for it, and then for its own name."""
        idle = self._habits.save_time if is_due else 0
        if wait(self.saved, self._server, idle=idle) and self._habits.saved_as in ("", "{}.txt"):
            wait(lambda: self.name in (path.name for path in self.saved()), timeout=0.3)
        path = None if self.saved() else self._path()
        is_final = bool(is_due and path and self._is_done_with(path))
        found, names = _read(path), tuple(each.name.strip() for each in self.saved())
        left = tuple(each.name for each in self.namesakes() if _read(each, 1))
        return Disk(names, left, found, self._older, is_final)

    def _is_done_with(self, path: Path) -> bool:
        # The first new client may make it remove a session, and save after its ack.
        if all(has_caught_up(self._scene, self._server) for _ in range(2)):
            with contextlib.suppress(psutil.Error, OSError):
                opened = [file for each in self._server.processes() for file in each.open_files()]
                return all(Path(file.path).name != path.name for file in opened)
        return False

    def _path(self) -> Path | None:
        """Return the one file that the server must mean for this transfer and for no other."""
        name = (self._habits.saved_as or "{}.txt").replace("{}", self._stem)
        paths = [path for path in self.namesakes() if path.name.strip() in (name, self.name)]
        return paths[0] if len(paths) == 1 else None


def _read(path: Path | None, most: int = _MOST_READ) -> bytes | None:
    if path:
        with contextlib.suppress(OSError), path.open("rb") as file:
            return file.read(most)
    return None
