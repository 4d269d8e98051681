"""What the sockets of all processes share: limits, timeouts, and a look at their connections."""

import contextlib
import logging
import sys
import time
from socket import SOCK_STREAM, getaddrinfo

import zmq
from zmq.utils.monitor import recv_monitor_message

log = logging.getLogger(__name__)

HOST_HELP = "where the server is (default: %(default)s)"
HIGH_WATER_MARK = 1000  # messages in the queue of one peer, on each side

# A connection that dies without a word (a power cut, a firewall that lost its state) looks idle. A
# SUB socket, which only listens, would never notice. So the system sends a probe after a second
# without data, and closes a connection without an answer. Then libzmq connects again. It has
# heartbeats of its own, but with them a full queue can end the process: see
# https://github.com/zeromq/libzmq/issues/4364.
PROBE_INTERVAL = 1  # s
PROBES = 3
ACK_TIMEOUT = 4000  # ms that sent data may wait for its acknowledgement; Linux only
CONNECT_TIMEOUT = 2000  # ms for one attempt; the system itself would try for minutes
HANDSHAKE_TIMEOUT = 3000  # ms
RECONNECT_INTERVAL = 0.1  # s, as libzmq has it by default

OPTIONS = {
    zmq.TCP_KEEPALIVE: 1,
    zmq.TCP_KEEPALIVE_IDLE: PROBE_INTERVAL,
    zmq.TCP_KEEPALIVE_INTVL: PROBE_INTERVAL,
    zmq.TCP_KEEPALIVE_CNT: PROBES,
    zmq.TCP_MAXRT: ACK_TIMEOUT if sys.platform == "linux" else 0,
    zmq.CONNECT_TIMEOUT: CONNECT_TIMEOUT,
    zmq.HANDSHAKE_IVL: HANDSHAKE_TIMEOUT,
    zmq.SNDHWM: HIGH_WATER_MARK,
    zmq.RCVHWM: HIGH_WATER_MARK,
    zmq.LINGER: 0,
}

# The first byte of what an XPUB socket receives; the topic follows.
SUBSCRIBED, UNSUBSCRIBED = b"\x01", b"\x00"


class Connection:
    """Connects a socket to one of the server's, and follows the events of its monitor.

    Args:
        address, name: where the server's socket is, and what it is called.

    Attributes:
        is_open: the handshake has succeeded, and the connection still stands.
        is_accepted: a process has accepted the connection, and has not hung up at once.
    """

    def __init__(self, socket: zmq.Socket, address: str, name: str):
        self.socket = socket
        self.address = address
        self.name = name
        self.is_open = False
        self.is_accepted = False
        self._accepted_at: float | None = None
        self.wrong_type = False  # the socket at the address is another one
        self.latest = None  # the event before
        self.monitor = socket.get_monitor_socket(
            zmq.EVENT_CONNECTED
            | zmq.EVENT_HANDSHAKE_SUCCEEDED
            | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
            | zmq.EVENT_DISCONNECTED
            | zmq.EVENT_CLOSED  # no process listens there
        )
        self.endpoint = endpoint(socket, address)
        socket.connect(self.endpoint)

    def update(self) -> None:
        """Take in the next event of the monitor, which has to be readable.

        If libzmq on this side rejects the type of the other socket, DISCONNECTED comes alone.
        HANDSHAKE_FAILED_NO_DETAIL comes before it if the peer was silent, has gone, or has rejected
        our type first.
        """
        event = recv_monitor_message(self.monitor)["event"]
        self._note_acceptance(event)
        alone = self.latest != zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
        if event in (zmq.EVENT_HANDSHAKE_SUCCEEDED, zmq.EVENT_CLOSED):
            self.wrong_type = False
        elif event == zmq.EVENT_DISCONNECTED and alone and not self.is_open:
            self.wrong_type = True
            self.connect_again()
        was_open, self.is_open = self.is_open, event == zmq.EVENT_HANDSHAKE_SUCCEEDED
        if was_open != self.is_open:
            log.info("%s: the server %s", self.name, "is there" if self.is_open else "has gone")
        self.latest = event

    def _note_acceptance(self, event: int) -> None:
        """Tell a slow server, whose handshake times out, from another protocol's."""
        if event == zmq.EVENT_CLOSED:
            self.is_accepted = False
            self._accepted_at = None
        elif event == zmq.EVENT_CONNECTED:
            if self._accepted_at is None:  # Otherwise the end of the last connection has decided.
                self.is_accepted = True
            self._accepted_at = time.monotonic()
        elif event == zmq.EVENT_DISCONNECTED and self._accepted_at is not None:
            milliseconds = (time.monotonic() - self._accepted_at) * 1000
            self.is_accepted = milliseconds > HANDSHAKE_TIMEOUT / 2

    def connect_again(self) -> None:
        """Try once more where a socket had the wrong type; libzmq itself has given up.

        The server may start again with its ports in the right order.
        """
        time.sleep(RECONNECT_INTERVAL)
        self.socket.disconnect(self.endpoint)
        self.socket.connect(self.endpoint)

    def problem(self, otherwise: str) -> str:
        """Return why there is no connection: the port is a wrong one, or `otherwise`."""
        if not self.wrong_type:
            return otherwise
        return f"{self.address} is not the server's {self.name}: are the ports in the right order?"


def endpoint(socket: zmq.Socket, address: str) -> str:
    """Return what a socket connects to, for "host:port".

    While the server is away, Linux may pick its port as our source port. The socket then connects
    to itself, and its TIME_WAIT keeps the server out for a minute, unless it has SO_REUSEADDR.
    libzmq sets that if the endpoint names a source.
    """
    any_source = "[::]:0" if socket.get(zmq.IPV6) else "0.0.0.0:0"
    return f"tcp://{any_source};{address}" if sys.platform == "linux" else f"tcp://{address}"


def find_address(host: str) -> str:
    """Return an address of a host, an IPv4 one if it has one; raise OSError if it has none.

    libzmq would find it, too, but meanwhile no other thread would run, and Ctrl-C do nothing.
    """
    if ":" in host:
        return host  # with its interface, as in fe80::1%eth0
    found = [info[-1][0] for info in getaddrinfo(host, None, type=SOCK_STREAM)]
    return min(found, key=lambda address: ":" in address)


def open_context(host: str) -> zmq.Context:
    """Return a context whose sockets have these options, and IPv6 if the host has no IPv4 one."""
    context = zmq.Context()
    for option, value in OPTIONS.items():
        context.setsockopt(option, value)
    with contextlib.suppress(OSError, UnicodeError):  # it may have an address later
        context.setsockopt(zmq.IPV6, ":" in find_address(host))
    return context
