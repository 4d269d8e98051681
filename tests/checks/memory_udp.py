"""Lab 1's plain programs in memory and in virtual time, under its real checks and fake peers."""

import contextlib
import itertools
import random
import threading
from collections import deque
from pathlib import PurePath
from queue import SimpleQueue
from types import SimpleNamespace
from unittest.mock import Mock

from labtools.author import HOST
from labtools.catalog import plain_folder
from labtools.checks.lab01 import client, disk, fake_client, fake_server, peers, server
from labtools.checks.lab01.protocol import OWN_NAME, Habits
from labtools.harness.row_paths import RowPaths
from labtools.harness.scenarios import RowCount
from labtools.harness.steps import Steps
from labtools.harness.verdicts import LeftOut
from labtools.records.trace import Trace


class Program:
    """A script in a thread that runs only while the check waits for it. It is its own socket."""

    err = ""
    crashed = False
    stopped = False
    has_own_error = False

    def __init__(self, world, role, *arguments):
        self.scene = world.scene
        self.role = role
        self.lane = role
        self.running = True
        self._world = world
        self._timeout = 0.1
        self._inbox = SimpleQueue()
        self._yields = SimpleQueue()  # gets an item whenever the script waits, or has ended
        names = {"__name__": __name__, "print": lambda *_: None, "time": world}
        exec(world.code[role], names)
        names.update(Path=world.path, traceback=Mock())
        main = names["serve" if role == "server" else "send_file"]
        threading.Thread(target=self._run, args=(main, arguments), daemon=True).start()
        self._yields.get()

    def _run(self, main, arguments):
        with contextlib.suppress(Exception, SystemExit):
            main(self, *arguments)
        self.running = False
        self._yields.put(None)

    def wake(self, event):
        if self.running:
            self._inbox.put(event)
            self._yields.get()

    def recvfrom(self, size):
        self.due = self._world.now + self._timeout + 1e-6
        self._yields.put(None)
        event = self._inbox.get()
        if isinstance(event, BaseException):
            raise event
        data, address = event
        return data[:size], address

    def recv(self, size):
        return self.recvfrom(size)[0]

    def sendto(self, data, address):
        self._world.inboxes[address].append(data)

    def settimeout(self, seconds):
        self._timeout = seconds

    def ends(self, seconds):
        self._world.sleep(seconds)
        return not self.running

    def stop(self):
        self.wake(SystemExit())

    def tail(self):
        return ""

    def processes(self):
        return []


class World:
    """The clock, the network and the disk. It runs one program at a time."""

    def __init__(self, monkeypatch, *edits):
        self.now = 0.0
        self.inboxes = {}
        self.files = {}
        self.program = None
        self._ports = itertools.count(1)
        self.code = {}
        sources = {path.stem: path.read_text("utf-8") for path in plain_folder(1).glob("*.py")}
        assert all("".join(sources.values()).count(old) == 1 for old, _ in edits)
        for role, source in sources.items():
            for old, new in [("import time\n", ""), *edits]:
                source = source.replace(old, new)
            self.code[role] = compile(source, role, "exec")
        fakes = {
            "time": self,
            "wait": self._wait,
            "UdpPeer": self._peer,
            "_read": self._read,
            "start_server": self._start_server,
            "start_client": self._start_client,
        }
        for module in client, disk, fake_client, fake_server, peers, server:
            for name in fakes.keys() & vars(module).keys():
                monkeypatch.setattr(module, name, fakes[name])
        monkeypatch.setattr(disk.Target, "_files", lambda _: [*map(PurePath, self.files)])

    def run(self, scenario, dropped=()):
        """Run a scenario in a new scene, as after the gate of a right lab."""
        habits = Habits(
            buf_size=1024, acks_a_file=True, saved_as=OWN_NAME, client_sends_a_file=True
        )
        habits.many_pieces = 120
        steps = Steps(str, str)
        known = {Habits: habits, RowCount: RowCount(), RowPaths: RowPaths()}
        self.scene = Mock(steps=steps, tried=steps, known=known.get, random=random.Random(0))
        self.scene.configure_mock(is_attached=False, programs=[], broken=[], trace=Trace())
        self.scene.configure_mock(allow=float, with_exceptions=str, waives=lambda _: False)
        self.scene.new_port = lambda kind: next(self._ports)
        self.scene._is_dropped = dropped.__contains__
        self.files.clear()
        try:
            scenario(self.scene)
        except LeftOut:
            pass
        finally:
            if self.program:
                self.program.stop()

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        end = self.now + seconds + 1e-6
        while self.program.running and self.program.due <= end:
            self.now = self.program.due
            self.program.wake(TimeoutError())
        self.now = end

    def path(self, name):
        return SimpleNamespace(
            name=name, write_bytes=lambda data: self.files.update({name: bytes(data)})
        )

    def _read(self, path, most=0):
        return path and self.files[path.name]

    def _start_server(self, scene):
        return self._start("server")

    def _start_client(self, scene, port, data, name, host):
        return self._start("client", (host, port), data, name)

    def _start(self, role, *arguments):
        if self.program:
            self.program.stop()
        self.program = Program(self, role, *arguments)
        return self.program

    def _wait(self, fact, *programs, idle=2.0, timeout=None):
        end = self.now + (timeout or idle)
        value = fact()
        while not value and self.now < end:
            self.sleep(0.02)
            value = fact()
        return value or None

    def _peer(self, scene, program=None, lane="", *, host=HOST, port=0, show=None):
        address = host, port or next(self._ports)
        inbox = deque()
        self.inboxes[address] = inbox

        def poll(seconds):
            self.sleep(0 if inbox else seconds)
            return inbox.popleft() if inbox else None

        def post(data, lost=False):
            if not lost:
                self.program.wake((data, address))

        return SimpleNamespace(lane=lane, port=address[1], poll=poll, post=post)
