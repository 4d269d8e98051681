# Shared, so that each lab runs alone: edit lab05_chord/network/resolver.py, then run `make copies`.
"""Keeps the IP addresses of a peer's host name, and decides when to look it up again.

gRPC is given only IP addresses. It would look a name up in the few threads that also carry all its
calls. The name of a dead machine may take 10 s to fail, and a few such look-ups stop every call of
the process. Here each look-up has a thread of its own, and calls go to the known addresses
meanwhile. A name has at most two look-ups in flight, however long the name server takes.
"""

import asyncio
import ipaddress
import itertools
import math
import socket
import threading
from concurrent.futures import Future
from functools import partial
from typing import Any

from . import rpc

_INTERVAL = 1.0  # s between two look-ups of a peer that does not answer
_MOST_IN_FLIGHT = 2  # one that hangs since the peer was down, and one for its return


class Resolver:
    """The IP addresses that "host:port" had at its last successful look-up.

    Attributes:
        ips: these addresses; empty while they are unknown.
        target: the same with the port, as gRPC takes it; "" while they are unknown.
    """

    def __init__(self, address: str) -> None:
        self._host, _, self._port = address.rpartition(":")
        self._has_name = _is_name(self._host) and self._port.isdigit()
        self._in_flight: list[asyncio.Future[list[str]]] = []
        self._last_begun = -math.inf
        self._last_taken = -math.inf  # when that look-up began whose result counts
        self.ips = [] if self._has_name else [self._host.strip("[]")]
        self.target = "" if self._has_name else rpc.target(address)

    def refresh(self) -> None:
        """Begin a look-up, unless one is in flight or has just been made."""
        is_due = asyncio.get_running_loop().time() >= self._last_begun + _INTERVAL
        if self._has_name and is_due and not self._in_flight:
            self._begin()

    def refresh_now(self) -> None:
        """Begin a look-up although one may hang."""
        if self._has_name and len(self._in_flight) < _MOST_IN_FLIGHT:
            self._begin()

    def forget(self) -> None:
        """Give up the name's IP addresses, so that calls wait for a new look-up."""
        if self._has_name:
            self.ips = []
            self.target = ""
            self._last_begun = -math.inf

    async def wait(self, timeout: float) -> bool:
        """Wait for the latest look-up in flight; return False if it outlasts `timeout` seconds."""
        if not self._in_flight:
            return True
        ended, _ = await asyncio.wait(self._in_flight[-1:], timeout=timeout)
        return bool(ended)

    def _begin(self) -> None:
        self._last_begun = asyncio.get_running_loop().time()
        found = _look_up_in_thread(self._host)
        found.add_done_callback(partial(self._end, self._last_begun))
        self._in_flight.append(found)

    def _end(self, begun: float, found: asyncio.Future[list[str]]) -> None:
        self._in_flight.remove(found)
        # The old addresses stay after a failure: the name server may be down while the peer is not.
        if found.result() and begun >= self._last_taken:
            self.ips = found.result()
            self.target = "ipv6:" + ",".join(_endpoint(ip, self._port) for ip in self.ips)
            self._last_taken = begun


def _is_name(host: str) -> bool:
    try:
        ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return bool(host)
    return False


def _look_up_in_thread(host: str) -> asyncio.Future[list[str]]:
    ips: Future[list[str]] = Future()
    ips.set_running_or_notify_cancel()  # so that it takes a result even if we are cancelled
    # The threads of asyncio's getaddrinfo are few as well, and the exit would wait for them.
    threading.Thread(target=lambda: ips.set_result(_look_up(host)), daemon=True).start()
    return asyncio.wrap_future(ips)


def _look_up(host: str) -> list[str]:
    """Return the IP addresses of a name in the order in which to try them; none if that fails.

    IPv6 and IPv4 take turns, so that a family that a firewall drops delays a connection by only one
    attempt (RFC 8305 §4). gRPC cannot arrange that, since it gets all addresses as IPv6 ones.
    """
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError, ValueError:  # The second is for a text that cannot be a host name.
        return []
    ipv6 = [_ip_of(address) for family, *_, address in found if family == socket.AF_INET6]
    ipv4 = [_ip_of(address) for family, *_, address in found if family == socket.AF_INET]
    # gRPC reports why the last attempt has failed. Where IPv6 is off, only IPv4 tells of the peer.
    turns = itertools.zip_longest(ipv6, ipv4)
    return [ip for turn in turns for ip in turn if ip]


def _ip_of(socket_address: tuple[Any, ...]) -> str:
    """Return the IP address, with its interface if it is a link-local one."""
    match socket_address:
        case (ip, _, _, interface) if interface:
            return f"{ip}%{interface}"
    return str(socket_address[0])


def _endpoint(ip: str, port: str) -> str:
    """Return one address of an "ipv6:" target; see doc/naming.md of grpc/grpc.

    A target lists addresses of only one family, and a name may have both. So an IPv4 address is
    written as a mapped one, which gRPC can call also on a machine without IPv6.
    """
    if ":" not in ip:
        return f"[::ffff:{ip}]:{port}"
    escaped = ip.replace("%", "%25")  # A target is a URI.
    return f"[{escaped}]:{port}"
