"""The socket by which versions 1.1.0 and 1.2.0 checked lab 3. ZmqPeer has replaced it."""

import zmq

from labtools.author import GRADER, HOST, Program, Scene, wait_for
from labtools.grading.checks.habits import Role
from labtools.grading.checks.lab03.peers import POLL_TIME, SERVER, Habits


class End:
    """One socket of the grader; it records what it sends and gets."""

    program: Program

    def __init__(self, scene: Scene, kind: int, name: str) -> None:
        self.scene, self.name = scene, name
        self.sock: zmq.Socket[bytes] = zmq.Context.instance().socket(kind)
        self._monitor: zmq.Socket[bytes]
        self._monitor = self.sock.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED)
        self.is_reversed = self._is_subscribed = False
        scene.callback(self._close)

    def _close(self) -> None:
        self.sock.disable_monitor()
        self._monitor.close(0)
        self.sock.close(0)

    def attach(self, role: Role, port: int = 0) -> int:
        """Bind or connect, whichever the program at the other end does not; return the port."""
        port = port or self.scene.new_port()
        self.is_reversed = self.name == self.scene.known(Habits).reverses.get(role.name)
        attach = self.sock.connect if (role is SERVER) != self.is_reversed else self.sock.bind
        attach(f"tcp://{HOST}:{port}")
        return port

    def is_connected(self) -> bool:
        """Tell whether the program has a socket of the fitting type at the other end."""
        self.sock.poll(0)  # a bound socket subscribes at a new peer only when it is used
        return bool(self._monitor.poll(0))

    def send(self, text: str) -> None:
        """Send a message; publish it only once the program has subscribed."""
        if self.sock.type == zmq.XPUB:
            self.await_subscription(POLL_TIME)
        self.scene.trace.message(GRADER, self.program.lane, f"{self.name}: {text}")
        self.sock.send(text.encode("latin-1"))

    def await_subscription(self, idle: float = 2.0) -> None:
        """Raise Failed unless the program subscribes to anything."""
        if not self._is_subscribed:
            expected = f"{self.program.title} subscribes to {self.name} with a SUB socket"
            wait_for(lambda: self.sock.poll(10), expected, self.program, idle=idle)
            self._is_subscribed = True

    def take(self, seconds: float = 0.01) -> list[str]:
        """Return the next message in a list, which is empty if none comes in this time."""
        if not self.sock.poll(round(seconds * 1000)):
            return []
        text = b" ".join(self.sock.recv_multipart()).decode("latin-1")
        self.scene.trace.message(self.program.lane, GRADER, f"{self.name}: {text}")
        return [text]

    def expect(self, text: str) -> None:
        """Wait for a message with this text; an echo of the command may come before or with it."""
        expected = f"{self.program.title} sends `{text}` to {self.name}"
        wait_for(
            lambda: any(text.strip() in message for message in self.take()),
            expected,
            self.program,
            idle=POLL_TIME,
        )
