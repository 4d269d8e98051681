"""A forwarded port, as `ssh -L` makes it."""

from labtools.common.libc import libc
from tests.support.namespaces import CLONE_NEWNET, Host
from tests.support.relays import TcpRelay


class Tunnel(TcpRelay):
    """Listens on this machine's loopback, and leads to a port on the loopback of another host."""

    def __init__(self, host: Host, port: int, near_port: int = 0):
        super().__init__(port, port=near_port)
        self.address = f"127.0.0.1:{self.port}"
        self._loop.call_soon_threadsafe(libc, "setns", host.fd, CLONE_NEWNET)
