"""Free ports of 127.0.0.1; no port is given out twice, not even to two runs of the suite."""

import atexit
import functools
import random
import socket
import tempfile
from pathlib import Path

from labtools.common import system


class Ports:
    """Free ports that no other process takes before the test's server has bound them.

    Linux gives ports from 32768 on to processes that ask for any port, so these lie below. Other
    runs of the suite keep away from them: for each port given out, a byte of a common file is
    locked until this process ends.
    """

    RANGE = range(10_000, 32_768)

    def __init__(self):
        path = Path(tempfile.gettempdir()) / f"labs-test-ports-{system.USER}"
        self._locks = path.open("ab")  # noqa: SIM115
        atexit.register(self._locks.close)
        self._given: set[int] = set()

    def take(self, kind: socket.SocketKind, count: int) -> int:
        while True:
            first = random.choice(self.RANGE[:-count])
            ports = range(first, first + count)
            if all(p not in self._given and self._lock(p) and self._binds(p, kind) for p in ports):
                self._given.update(ports)
                return first

    def _lock(self, port: int) -> bool:
        try:
            system.lock_byte(self._locks, port)
        except OSError:
            return False
        return True

    @staticmethod
    def _binds(port: int, kind: socket.SocketKind) -> bool:
        with socket.socket(socket.AF_INET, kind) as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return False
        return True


_ports = functools.cache(Ports)  # made at the first use, since it opens a file


def free_port(kind: socket.SocketKind = socket.SOCK_STREAM, count: int = 1) -> int:
    """Return a free port of 127.0.0.1, or the first of `count` free ports in a row."""
    return _ports().take(kind, count)


def listens(port: int, ip: str = "127.0.0.1", timeout: float | None = None) -> bool:
    """Tell whether something accepts TCP connections on this port."""
    with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
        probe.settimeout(timeout)
        return probe.connect_ex((ip, port)) == 0
