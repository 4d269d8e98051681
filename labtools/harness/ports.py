"""Count the sockets that listen on local ports.

Linux's socket diagnostics are much faster than /proc/net/tcp, which serves where there are none. On
macOS, only the sockets of this process and its descendants are counted.
"""

import contextlib
import ctypes
import os
import socket
import struct
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import psutil

from labtools.sandbox.plain import descendants

TCP_LISTEN, UDP_BOUND = 10, 7  # states, as the kernel numbers them
HAS_PROC = sys.platform == "linux" and os.path.exists("/proc/net/tcp")
# <linux/netlink.h>, <linux/sock_diag.h>, <linux/inet_diag.h>
NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY = 4, 20
NLMSG_ERROR, NLMSG_DONE = 2, 3
NLM_F_REQUEST, NLM_F_DUMP = 0x1, 0x300
HEADER = struct.Struct("=IHHII")  # length, type, flags, sequence number, port id
REQUEST = struct.Struct("=BBBxI48x")  # family, protocol, extensions, states, a socket's id
PORT_OFFSET = HEADER.size + 4  # of the local port in an answer
# <iphlpapi.h>: a function, its table of listeners with owners, and their rows for IPv4 and IPv6
WINDOWS_TABLES = {
    socket.SOCK_STREAM: ("GetExtendedTcpTable", 3, "<8xH10xI", "<20xH30xI"),
    socket.SOCK_DGRAM: ("GetExtendedUdpTable", 1, "<4xH2xI", "<20xH2xI"),
}
_sees_all = threading.Event()


@contextlib.contextmanager
def of_all_processes() -> Iterator[None]:
    """Count the sockets of all processes meanwhile, also on macOS, where that is slow."""
    _sees_all.set()
    try:
        yield
    finally:
        _sees_all.clear()


def listening_ports(kind: socket.SocketKind = socket.SOCK_STREAM) -> set[int]:
    """Return the TCP ports on which any program listens, or the UDP ports that are bound."""
    return set(+counts(kind, TCP_LISTEN if kind == socket.SOCK_STREAM else UDP_BOUND))


def count(port: int, kind: socket.SocketKind, state: int) -> int:
    """Return the number of sockets on a local port in this state."""
    return counts(kind, state)[port]


def counts(kind: socket.SocketKind, state: int) -> Counter[int]:
    """Return the number of sockets in this state for each local port."""
    name = "tcp" if kind == socket.SOCK_STREAM else "udp"
    if sys.platform == "win32":
        return Counter(port for port, _ in _windows_listeners(kind))
    if not HAS_PROC:
        seen = psutil.process_iter() if _sees_all.is_set() else [psutil.Process(), *descendants()]
        return of_processes(list(seen), kind)
    if name == "tcp":
        with contextlib.suppress(OSError):  # a kernel without socket diagnostics
            return _asked(socket.AF_INET, state) + _asked(socket.AF_INET6, state)
    return _read(name, state) + _read(f"{name}6", state)


def of_processes(processes: list[psutil.Process], kind: socket.SocketKind) -> Counter[int]:
    """Return the number of these processes' sockets that listen on each local port."""
    if sys.platform == "win32":
        pids = {process.pid for process in processes}
        return Counter(port for port, pid in _windows_listeners(kind) if pid in pids)
    listening = psutil.CONN_LISTEN, psutil.CONN_NONE  # UDP has no states
    found: Counter[int] = Counter()
    for process in processes:
        with contextlib.suppress(psutil.Error):
            sockets = process.net_connections("tcp" if kind == socket.SOCK_STREAM else "udp")
            found.update(s.laddr.port for s in sockets if s.laddr and s.status in listening)
    return found


if sys.platform == "win32":

    def _windows_listeners(kind: socket.SocketKind) -> Iterator[tuple[int, int]]:
        """Yield (port, process id). psutil reads all connections, which takes Wine seconds."""
        begun = time.monotonic()
        name, table_class, *rows = WINDOWS_TABLES[kind]
        read_table = getattr(ctypes.windll.iphlpapi, name)
        for family, row in zip((socket.AF_INET, socket.AF_INET6), rows, strict=True):
            table = ctypes.create_string_buffer(1 << 18)
            size = ctypes.c_ulong(len(table))
            if read_table(table, ctypes.byref(size), False, family, table_class, 0) == 0:
                for index in range(struct.unpack_from("<I", table)[0]):
                    port, pid = struct.unpack_from(row, table, 4 + index * struct.calcsize(row))
                    yield socket.ntohs(port), pid
        # Callers poll. Under Wine a read is slow, and programs that are starting wait behind it.
        time.sleep(min(0.1 + 10 * (time.monotonic() - begun), 3.0))


def _asked(family: int, state: int) -> Counter[int]:
    found: Counter[int] = Counter()
    body = REQUEST.pack(family, socket.IPPROTO_TCP, 0, 1 << state)
    flags = NLM_F_REQUEST | NLM_F_DUMP
    header = HEADER.pack(HEADER.size + len(body), SOCK_DIAG_BY_FAMILY, flags, 1, 0)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_SOCK_DIAG) as sock:
        sock.settimeout(1)
        sock.send(header + body)
        while True:
            data = sock.recv(65536)
            while data:
                length, kind, *_ = HEADER.unpack_from(data)
                if kind == NLMSG_DONE:
                    return found
                if kind == NLMSG_ERROR:
                    raise OSError("no socket diagnostics")
                found[struct.unpack_from("!H", data, PORT_OFFSET)[0]] += 1
                data = data[(length + 3) & ~3 :]


def _read(name: str, state: int) -> Counter[int]:
    found: Counter[int] = Counter()
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/net/{name}").read_text().splitlines()[1:]:
            fields = line.split()
            found[int(fields[1].rpartition(":")[2], 16)] += int(fields[3], 16) == state
    return found
