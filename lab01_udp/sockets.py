"""The UDP socket of the client and of the server."""

import contextlib
import socket
import struct
import sys
from typing import Any

type Address = tuple[Any, ...]  # host and port; IPv6 adds two more fields

BUFFER = 3 << 20  # bytes that may wait in each direction; the system may allow less
ANY_DATAGRAM = 1 << 16  # bytes


def open_socket(host: str, port: int, timeout: float) -> tuple[socket.socket, Address]:
    """Return a socket that suits a host, and the host's address; raise OSError or UnicodeError.

    Its recvfrom() raises OSError if no datagram comes for `timeout` seconds, which is less than 1.
    On Windows it also does so to report that an earlier datagram has not arrived.
    """
    found = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)
    # Both sides prefer IPv4, so that they mean the same address by "localhost".
    family, kind, _, _, address = min(found, key=lambda info: info[0] != socket.AF_INET)
    sock = socket.socket(family, kind)
    for direction in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        with contextlib.suppress(OSError):  # Above its limit, macOS fails; Linux gives less.
            sock.setsockopt(socket.SOL_SOCKET, direction, BUFFER)
    if sys.platform == "win32":
        sock.settimeout(timeout)
    else:  # The same, but faster: settimeout() adds a system call to each send and receive.
        timeval = struct.pack("ll", 0, int(timeout * 1e6))
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, timeval)
    return sock, address
