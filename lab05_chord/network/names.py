# Shared, so that each lab runs alone: edit lab05_chord/network/names.py, then run `make copies`.
"""Looks up host names, so that gRPC is given only IP addresses.

gRPC would look a name up in the few threads that also carry all its calls. The name of a dead
machine may take 10 s to fail, and a few such look-ups stop every call of the process.
"""

import asyncio
import functools
import ipaddress
import socket
import threading
from concurrent.futures import Future
from typing import Any


@functools.lru_cache(maxsize=1024)  # Chord asks at each call.
def has_name(address: str) -> bool:
    """Tell whether "host:port" needs a look-up."""
    host, _, port = address.rpartition(":")
    try:
        ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return bool(host) and port.isdigit()
    return False


def look_up(address: str) -> asyncio.Future[str]:
    """Begin to look "host:port" up. The result is a target for gRPC, or "" if there is none."""
    target: Future[str] = Future()
    target.set_running_or_notify_cancel()  # so that it takes a result even if we are cancelled
    # The threads of asyncio's getaddrinfo are few as well, and the exit would wait for them.
    threading.Thread(target=lambda: target.set_result(_resolve(address)), daemon=True).start()
    return asyncio.wrap_future(target)


def _resolve(address: str) -> str:
    host, _, port = address.rpartition(":")
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, ValueError):  # The second is for a text that cannot be a host name.
        return ""
    return "ipv6:" + ",".join(_endpoint(socket_address) for *_, socket_address in found)


def _endpoint(socket_address: tuple[Any, ...]) -> str:
    """Return one address of an "ipv6:" target; see doc/naming.md of grpc/grpc.

    A target lists addresses of only one family, and a name may have both. So an IPv4 address is
    written as a mapped one, which gRPC can call also on a machine without IPv6.
    """
    ip, port, *ipv6_fields = socket_address
    if not ipv6_fields:
        return f"[::ffff:{ip}]:{port}"
    _, interface = ipv6_fields
    if interface:  # of a link-local address; a target is a URI, so "%" is escaped
        return f"[{ip}%25{interface}]:{port}"
    return f"[{ip}]:{port}"
