"""Lab 1's plain programs in memory and in virtual time, as drivers of its walks."""

import random
from collections import Counter
from pathlib import PurePath
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

from labtools.author import Scene
from labtools.catalog import PLAIN
from labtools.grading.checks.lab01.protocol import ACK, Disk, Habits
from labtools.grading.checks.lab01.receiver_driver import ReceiverDriver
from labtools.grading.checks.lab01.receiver_model import Look, Pause, Seen
from labtools.grading.checks.lab01.sender_driver import SenderDriver


class Blocked(BaseException):
    """A program waits for what has not happened yet."""


def compiled(script, edits):
    source = (PLAIN / "lab1" / script).read_text("utf-8")
    for old, new in edits:
        assert source.count(old) == 1, old
        source = source.replace(old, new)
    return compile(source, script, "exec")


class MemoryServer:
    """Runs the server's loop for one datagram at a time. It is its own socket."""

    def __init__(self, edits):
        kept = "    sessions: Sessions = {}\n", "    sessions = sock.sessions\n"
        self._code = compiled("server.py", [kept, *edits])
        self.crashes = {}

    def start(self, state):
        self.now, self.sessions, self.disk, self.has_ended, self._cut = 0.0, {}, {}, False, {}

        def path(name):
            def write(data):
                self.disk[name] = bytes(data)

            return SimpleNamespace(name=PurePath(name).name, write_bytes=write)

        self._names = {"__name__": __name__, "print": lambda *_: None}
        exec(self._code, self._names)
        clock = SimpleNamespace(monotonic=lambda: self.now)
        self._names.update(time=clock, Path=path, traceback=Mock())

    def recvfrom(self, size):
        if not self._inbox:
            raise Blocked
        message, client = self._inbox.pop()
        return message[:size], client

    def sendto(self, reply, client):
        self._reply = reply

    def _serve(self, *inbox):
        self._inbox, self._reply, known = [*inbox], b"", list(self.sessions.values())
        try:
            self.has_ended = self.has_ended or not self._names["serve"](self)
        except Blocked:
            # The default of this field has bound the real clock, so a new session is dated here.
            for session in (it for it in self.sessions.values() if all(it is not k for k in known)):
                session.last_heard = self.now
        except Exception:
            self.has_ended = True
        return self._reply

    def take(self, step):
        if isinstance(step, Pause):
            self.now += step.seconds
            self._serve()
            return Seen(has_ended=self.has_ended)
        if isinstance(step, Look):
            found = self.disk.get(step.file.name)
            names = tuple(name for name, data in self.disk.items() if data == step.file.data)
            return Seen(disk=Disk(names, (step.file.name,) if found else (), found, None, True))
        messages, seen = self._cut.setdefault(step.file, step.file.messages(1024)), Seen()
        for number in range(step.first, min(step.last + 1, len(messages))):
            reply = self._serve((messages[number], step.file.follows or step.file))
            seen = Seen(number, messages[number], reply, passed_after=0, has_ended=self.has_ended)
            if ack := ACK.fullmatch(reply):
                seen = seen._replace(asks=int(ack[1]) - step.file.seqno0, buf_size=int(ack[2] or 0))
            if seen.asks != number + 1:
                break
        return seen


class MemoryClient(SenderDriver):
    """The real driver, on a client that is run anew on all inputs so far to get its next output."""

    def __init__(self, scene, edits):
        super().__init__(scene)
        self._names = {"__name__": __name__}
        exec(compiled("client.py", edits), self._names)
        self._names["time"] = SimpleNamespace(monotonic=lambda: self._now)

    def start(self, state):
        self._state, self.taken, self._inputs, self._read = state, [], [], 0
        self._udp = SimpleNamespace(lane="", post=self._post, listen=self._listen)
        self.program = Mock(running=True, err="", tail=lambda *_: "")
        self._run()

    def _run(self):
        self._now, self._out, inputs = 0.0, [], self._inputs[::-1]

        def recv(size):
            due = self._now + sock.timeout
            while inputs:
                if isinstance(ack := inputs.pop(), bytes):
                    return ack
                if not ack or self._now + ack >= due:
                    self._now = due
                    raise TimeoutError
                self._now += ack  # seconds without a datagram
            raise Blocked

        sock = SimpleNamespace(recv=recv, sendto=lambda message, _: self._out.append(message))
        sock.settimeout = lambda seconds: setattr(sock, "timeout", seconds)
        try:
            self._names["send_file"](sock, None, self._state.data, self._state.name)
        except Blocked:
            return
        except (SystemExit, Exception):
            pass
        self.program.running = False

    def _post(self, ack, lost):
        if not lost:
            self._inputs.append(ack)
            self._run()

    def _noise(self, count):
        """Each old ack comes 0.2 s after the one before, so the client's clock goes on."""
        while len(self._waits) < count and not self._got:
            self._ack(1)
            self._post(0.2, lost=False)
            self._got, self._waits = self._listen(0), [*self._waits, 0.2]

    def _listen(self, seconds):
        unread, self._read = self._out[self._read :], len(self._out)
        return unread

    def _next(self, idle=0):
        begun = self._now
        if self._read == len(self._out):
            self._post(None, lost=False)  # Its timeout comes.
        self._waits.append(self._now - begun)
        found = self._out[self._read : self._read + 1]
        self._got, self._read = self._got + found, self._read + len(found)
        return b"".join(found)


def scene_with(seed, *edits, role="server", milestone=0):
    """Return a scene whose driver of this role is the plain program with these edits."""
    habits = Habits(buf_size=1024, acks_a_file=True, saved_as="{}.txt", is_slow=False)
    scene = MagicMock(random=random.Random(seed), milestone=milestone, counts=Counter())
    scene.time_limit, scene.expects_failure, scene.is_attached = 240, False, False
    scene.waives.return_value = False
    scene.known, scene.with_exceptions = lambda _: habits, str
    scene.essential = lambda: Scene.essential(scene)
    kind = ReceiverDriver if role == "server" else SenderDriver
    shared = {kind: MemoryServer(edits) if role == "server" else MemoryClient(scene, edits)}
    scene.once = lambda make: shared.get(make) or shared.setdefault(make, make(scene))
    return scene
