"""The module `socket`, as far as a program needs it to look whether a port is in use."""

import errno
import os
import socket
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules.overlays import (
    Identified,
    guarded,
    ignore,
    picked,
    stands_for,
)
from labtools.simulation.world.scheduler import running

_HOST = "127.0.0.1"
_ANY_PORT = 39999  # for a socket that leaves the choice to the system
_PLAIN = "AddressFamily SocketKind inet_aton inet_ntoa inet_ntop inet_pton htonl htons ntohl ntohs"


def _is_served(address: Any) -> bool:
    if not isinstance(address, tuple) or not isinstance(address[1], int):
        raise TypeError(f"an address is a tuple of a host and an integer, not {address!r}")
    return address[1] in running().process.around.network.listeners


@stands_for(socket.socket)
class _Socket(Identified):
    """It sees the ports of gRPC's servers. It takes no port itself, and carries no data."""

    def __init__(
        self,
        family: int = socket.AF_INET,
        type: int = socket.SOCK_STREAM,
        proto: int = 0,
        fileno: int | None = None,
    ) -> None:
        if fileno is not None:
            running().process.refuse("makes a socket from a descriptor")
        if family not in (socket.AF_INET, socket.AF_INET6):
            running().process.refuse("opens a socket that is not of the Internet")
        self.family = family
        self.type = type
        self._port = _ANY_PORT
        self._timeout: float | None = None

    def bind(self, address: Any) -> None:
        if _is_served(address) and self.type == socket.SOCK_STREAM:
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
        self._port = address[1] or _ANY_PORT

    def connect_ex(self, address: Any) -> int:
        is_refused = not _is_served(address) and self.type == socket.SOCK_STREAM
        return errno.ECONNREFUSED if is_refused else 0

    def connect(self, address: Any) -> None:
        if number := self.connect_ex(address):
            raise OSError(number, os.strerror(number))

    def getsockname(self) -> tuple[str, int]:
        return _HOST, self._port

    def settimeout(self, seconds: float | None) -> None:
        self._timeout = seconds

    def gettimeout(self) -> float | None:
        return self._timeout

    def __enter__(self) -> _Socket:
        return self

    __exit__ = ignore
    close = ignore
    listen = ignore
    setsockopt = ignore
    shutdown = ignore


def create_connection(
    address: Any, timeout: object = None, source_address: object = None, *, all_errors: bool = False
) -> _Socket:
    host, port = address
    connection = _Socket()
    try:
        connection.connect((host, int(port)))
    except OSError as error:
        if all_errors:
            raise ExceptionGroup("create_connection failed", [error]) from None
        raise
    return connection


def create_server(address: Any, **options: object) -> _Socket:
    server = _Socket()
    server.bind(address)
    return server


def _getaddrinfo(host: object, port: Any, *arguments: object, **options: object) -> list[tuple]:
    address = _HOST, int(port or 0)
    return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", address)]


def socket_module() -> ModuleType:
    simulated = {
        "socket": _Socket,
        "create_connection": create_connection,
        "create_server": create_server,
        "getaddrinfo": _getaddrinfo,
        "getfqdn": lambda name="": "localhost",
        "gethostname": lambda: "localhost",
        "gethostbyname": lambda host: _HOST,
        "setdefaulttimeout": ignore,
    }
    return guarded(socket, picked(socket, _PLAIN) | simulated)
