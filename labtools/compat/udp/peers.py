"""The submission's server, the files that it saves, and what the grader's two roles share."""

import contextlib
import socket
import time
from pathlib import Path

import psutil

from labtools.author import GRADER, HOST, Failed, Program, Scene, UdpPeer, failure, wait
from labtools.compat.udp.invariants import Ended, Saved
from labtools.grading.checks.lab01.peers import SERVER
from labtools.grading.checks.lab01.protocol import Habits, new_name, show

_MOST_READ = 2_000_000  # bytes of a wrong file; far more than any check sends


def note_end(scene: Scene, program: Program) -> None:
    """Put into the history that a program has ended by itself, if it has."""
    if not program.running and not program.stopped:
        scene.record(Ended(sender=program.lane, seen=time.perf_counter()), "has ended")


class Peer:
    """One end of a transfer that the grader plays. Without a program, it is the server."""

    program: Program

    def __init__(
        self,
        scene: Scene,
        lane: str,
        host: str = HOST,
        port: int = 0,
        program: Program | None = None,
    ) -> None:
        self.scene, self.lane = scene, lane
        self.udp = UdpPeer(scene, program, lane, host=host, port=port, show=show)
        if program:
            self.program = program
        self.sock = self.udp._socket

    @property
    def address(self) -> tuple[str, int]:
        return self.udp._address

    @address.setter
    def address(self, address: tuple[str, int]) -> None:
        self.udp._address = address

    def send(self, message: bytes, lost: bool = False) -> None:
        """Send a datagram, or lose it as a network would."""
        self.udp.post(message, lost)

    def listen(self, seconds: float = 0.02) -> bytes:
        """Return the next datagram, or b"" if there is none within this time."""
        return self.udp.poll(seconds) or b""

    def replies(self, seconds: float) -> list[bytes]:
        """Return all datagrams that come within this time."""
        return list(filter(None, self.udp.listen(seconds)))

    def failure(self, expected: str, datagram: bytes | None) -> Failed:
        seen = f"`{show(datagram)}`" if datagram else "no datagram"
        return failure(expected, seen, self.program)


class Server:
    """The submission's server, running."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.port = scene, scene.new_port(socket.SOCK_DGRAM)
        self.program = SERVER.listen(scene, self.port, kind=socket.SOCK_DGRAM)
        self.program.port = self.port
        self.clients = 0

    def files(self) -> list[Path]:
        """Return the files in its folder and around it."""
        work = self.scene.work()  # has what clients send
        paths = (path for path in self.scene.folder.parent.rglob("*") if path.parent != work)
        return [path for path in paths if path.is_file() and not path.is_symlink()]

    def pause(self, seconds: float) -> None:
        self.scene.note_step(f"send nothing for {seconds:g} s")
        self.scene.trace.fault(self.program.lane, f"no message for {seconds:g} s")
        self.program.ends(seconds)

    def probe(self) -> Peer:
        """Send the start message of another client, whose ack shows that all before it is read."""
        other = Peer(self.scene, f"{GRADER} as another client", program=self.program)
        other.send(self.scene.known(Habits).dialect.join("s", 0, new_name(self.scene), 1000))
        return other

    def is_done_with(self, path: Path) -> bool:
        """Tell whether it has ended, or answers probes and does not have the file open."""
        for _ in range(2):  # the first may make it remove a session, and save after its ack
            if self.program.running and not wait(self.probe().listen, self.program):
                return False
        try:
            opened = [file for each in self.program.processes() for file in each.open_files()]
        except (psutil.Error, OSError):
            return False
        return all(Path(file.path).name != path.name for file in opened)


class Upload:
    """A file on its way to the submission's server, and what the server has saved of it."""

    def __init__(self, server: Server, lane: str, data: bytes, name: str = "") -> None:
        self.scene, self.server, self.program = server.scene, server, server.program
        self.lane, self.data, self.name = lane, data, name or new_name(self.scene)
        self.habits = self.scene.known(Habits)
        self.parts = [data]  # as the messages have carried it
        server.clients += 1
        self._older = _read(self._target())

    def namesakes(self) -> list[Path]:
        return [path for path in self.server.files() if Path(self.name).stem in path.name]

    def saved(self) -> list[Path]:
        """Return the files that have the data, under any name."""
        found = []
        for path in self.server.files() if self.data else self.namesakes():
            with contextlib.suppress(OSError):  # a temporary file that has been renamed
                if path.stat().st_size == len(self.data) and path.read_bytes() == self.data:
                    found.append(path)
        return found

    def gets_saved(self) -> bool:
        """Tell whether a file with the data appears."""
        return bool(wait(self.saved, self.program, idle=self.habits.save_time))

    def note_file(self, is_acknowledged: bool) -> bytes | None:
        """Put into the history what the server's file has now, if there is one; return that."""
        if not (path := self._target()):
            return None
        is_final = is_acknowledged and self.server.is_done_with(path)
        if (found := _read(path)) is not None:
            saved = Saved(
                sender=self.program.lane,
                receiver=self.lane,
                name=path.name,
                pieces=self.parts,
                found=found,
                older=self._older,
                is_final=is_final,
            )
            self.scene.record(saved, f"has saved {len(found)} bytes as {path.name}")
        return found

    def check_saved(self) -> None:
        """Check the file, once all of it is acknowledged."""
        if self.gets_saved() or (found := self.note_file(is_acknowledged=True)) == self.data:
            return
        seen = "it has acknowledged all data, but there is no such file"
        if found is not None:
            seen = f"the file has {len(found)} bytes that differ from what was sent"
        expected = f"the server has saved {self.name} with the {len(self.data)} bytes sent"
        raise failure(expected, seen, self.program)

    def check_name(self, exact: bool = True) -> None:
        """Check the file and its name. A prefix or suffix is charged only where `exact` is set."""

        def names() -> list[str]:
            return [path.name.strip() for path in self.saved()]  # blanks come from the delimiter

        def fits(name: str) -> bool:
            return name == self.name or (not exact and Path(self.name).stem in name)

        self.check_saved()
        if not wait(lambda: any(map(fits, names())), self.program):
            raise Failed(f"the file is called {self.name}", ", ".join(names()), certain=True)

    def check_received(self) -> None:
        """Check the file. Only a server that has sessions and saves no file at all is excusable."""
        with contextlib.nullcontext() if self.habits.only_saving_fails else self.scene.essential():
            self.check_saved()

    def _target(self) -> Path | None:
        """Return the one file that the server must mean for this transfer and for no other."""
        pattern = self.habits.saved_as or "{}.txt"
        if not self.name.endswith(".txt") or ("{}" not in pattern and self.server.clients > 1):
            return None
        name = pattern.replace("{}", Path(self.name).stem)
        paths = [path for path in self.server.files() if path.name.strip() == name]
        return paths[0] if len(paths) == 1 else None


def _read(path: Path | None) -> bytes | None:
    if path:
        with contextlib.suppress(OSError), path.open("rb") as file:
            return file.read(_MOST_READ)
    return None
