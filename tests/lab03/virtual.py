"""Virtual time for lab 3: a clock, a poller and sockets that wait in it."""

from collections import deque
from types import SimpleNamespace

import zmq

from tests.support.harness import VirtualTime

END = 60.0  # s, after which a script that still waits is stopped by EOFError


class World(VirtualTime):
    """The `time`, the zmq.Context and the zmq.Poller of a lab."""

    def __init__(self):
        super().__init__()
        self.sockets = []
        self.registered = []

    def socket(self, kind):
        self.sockets.append(Socket(self))
        return self.sockets[-1]

    def register(self, socket, flags):
        self.registered.append(socket)

    def poll(self, timeout):
        return [(socket, zmq.POLLIN) for socket in self.wait(self.registered, timeout)]

    def wait(self, sockets, timeout):
        """Let up to `timeout` ms pass, until some of these sockets have a message; return them."""
        assert 0 <= timeout <= 100, "on Windows, Ctrl-C would have to wait"
        if self.now > END:
            raise EOFError
        arrivals = [socket.inbox[0][0] for socket in sockets if socket.inbox]
        self.now = max(self.now, min([self.now + timeout / 1000, *arrivals]))
        return [socket for socket in sockets if socket.inbox and socket.inbox[0][0] <= self.now]


class Socket:
    """A socket that has its messages in advance, and keeps what is sent; both with their times."""

    def __init__(self, world):
        self.world = world
        self.inbox = deque()  # (time, message or list of frames)
        self.sent = []
        self.calls = []  # the names of all other methods that were called
        self.envelope = []  # the frames of a message that is not complete yet
        self.monitor = None

    def __getattr__(self, name):
        return lambda *arguments: self.calls.append(name)

    def get_monitor_socket(self):
        self.monitor = Socket(self.world)
        return self.monitor

    def send(self, message, flags=0):
        if flags == zmq.SNDMORE:
            self.envelope.append(message)
            return
        self.sent.append((self.world.now, [*self.envelope, message] if self.envelope else message))
        self.envelope = []

    send_string = send_multipart = send

    def recv(self, copy=True):
        if not self.poll(100):
            raise zmq.Again
        at, message = self.inbox.popleft()
        if copy:
            return message
        first, *rest = message
        if rest:
            self.inbox.appendleft((at, rest))
        return SimpleNamespace(bytes=first, more=bool(rest))

    recv_multipart = recv

    def get(self, option):
        return self.poll(0)

    def poll(self, timeout):
        return zmq.POLLIN if self.world.wait([self], timeout) else 0
