"""What the sockets of all processes share: their options, waiting, and following a connection."""

import sys
import time
from collections.abc import Callable

import zmq
from zmq.utils.monitor import recv_monitor_message

HOST_HELP = "where the server is (default: %(default)s)"
TICK = 100  # ms; no call of ZeroMQ waits longer, since Ctrl-C cannot interrupt one on Windows
HIGH_WATER_MARK = 100_000  # messages in the queue for one peer
SUBSCRIBED = b"\x01"  # the first byte of a notice that an XPUB socket receives; the topic follows
UNSUBSCRIBED = b"\x00"

OPTIONS = {
    # A connection that dies silently, as in a power cut, looks idle to a socket that only listens.
    # So the system sends heartbeats, and closes the connection if they get no reply. ZeroMQ's own
    # heartbeats can abort the process: https://github.com/zeromq/libzmq/issues/4364.
    zmq.TCP_KEEPALIVE: 1,
    zmq.TCP_KEEPALIVE_IDLE: 1,  # s
    zmq.TCP_KEEPALIVE_INTVL: 1,  # s
    zmq.TCP_KEEPALIVE_CNT: 3,
    zmq.TCP_MAXRT: 4000 if sys.platform == "linux" else 0,  # ms until sent data is acknowledged
    zmq.CONNECT_TIMEOUT: 2000,  # ms for one attempt; the system itself would try for minutes
    zmq.SNDHWM: HIGH_WATER_MARK,
    zmq.RCVHWM: HIGH_WATER_MARK,
    zmq.LINGER: 0,
}


def open_context(host: str) -> zmq.Context:
    """Return a context whose sockets have these options, and can reach this host."""
    context = zmq.Context()
    for option, value in OPTIONS.items():
        context.setsockopt(option, value)
    context.setsockopt(zmq.IPV6, ":" in host)
    return context


def decode(message: bytes) -> str:
    """Return a message as text, whatever its bytes are."""
    return message.decode("utf-8", "replace")


def wait_for_message(socket: zmq.Socket, deadline: float) -> bool:
    """Wait until a socket has a message, or until the deadline; tell whether it has one."""
    while (milliseconds := (deadline - time.monotonic()) * 1000) > 0:
        if socket.poll(min(TICK, int(milliseconds) + 1)):
            return True
    return bool(socket.poll(0))


class Connection:
    """Connects a socket to the server's socket `name`, and knows whether that has succeeded.

    connect() returns at once: ZeroMQ connects in the background, and again after each loss. It
    reports each step to a monitor. `on_change` is called when the connection opens or closes.
    """

    def __init__(
        self, socket: zmq.Socket, address: str, name: str, on_change: Callable[[Connection], None]
    ) -> None:
        self.socket = socket
        self.address = address
        self.name = name
        self.on_change = on_change
        self.monitor = socket.get_monitor_socket()
        self.last_event: int = zmq.EVENT_CLOSED
        socket.connect(f"tcp://{address}")

    @property
    def is_open(self) -> bool:
        return self.last_event == zmq.EVENT_HANDSHAKE_SUCCEEDED

    @property
    def is_rejected(self) -> bool:
        """Whether ZeroMQ has given up, as it does at a socket of the wrong type."""
        return self.last_event == zmq.EVENT_DISCONNECTED and not self.monitor.poll(0)

    def wait(self, timeout: float = 0) -> bool:
        """Take in the events; wait up to `timeout` s for the connection. Tell if it is open."""
        if self.is_rejected:  # The server may start again, with its ports in the right order.
            self.socket.disconnect(f"tcp://{self.address}")
            self.socket.connect(f"tcp://{self.address}")
        deadline = time.monotonic() + timeout
        while wait_for_message(self.monitor, 0 if self.is_open else deadline):
            was_open = self.is_open
            self.last_event = recv_monitor_message(self.monitor)["event"]
            if self.is_open != was_open:
                self.on_change(self)
        return self.is_open

    def problem(self, otherwise: str) -> str:
        """Return why the connection is not open: the port is a wrong one, or `otherwise`."""
        if not self.is_rejected:
            return otherwise
        return f"{self.address} is not the server's {self.name}: are the ports in the right order?"
