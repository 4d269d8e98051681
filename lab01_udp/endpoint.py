"""The server's UDP socket, and the size of the datagrams that the path to a client carries.

A host may have several addresses. A client accepts an ack only from the address to which it has
sent (RFC 1122 §4.1.3.5). But a socket that is bound to a wildcard address, such as 0.0.0.0, answers
from the address that the system chooses. So such a socket asks the system for the destination
address of each datagram, and gives it back as the source address of the answer. In both directions
the address is in a struct in_pktinfo or in6_pktinfo: see ip(7) and ipv6(7). On Windows Python
cannot ask for it, so the system chooses there.
"""

import contextlib
import socket
import sys
from typing import NamedTuple

import system
from messages import MAX_DATAGRAM

BUFFER = 4 << 20  # bytes, each way: for 64 of the largest datagrams; the system may allow less
SMALL_DATAGRAM = 1472  # bytes: one that Ethernet carries unfragmented
RETRIES_WAITING = 4  # datagrams of one client: it repeats them while the server waits for the disk
DEFAULT_MTU = 1500  # bytes: that of Ethernet, where the system does not tell the path's
BSD_DATAGRAM = 9216  # bytes: macOS and the BSDs send no larger one unless a program asks for it


class Family(NamedTuple):
    """What differs between IPv4 and IPv6."""

    level: int  # of the socket options
    path_mtu: int  # socket option of <linux/in.h>, <linux/in6.h>: the path MTU, once connected
    headers: int  # bytes of the IP header and the UDP header
    want_pktinfo: int  # socket option: receive a struct pktinfo with each datagram
    pktinfo: int  # type of the control message that carries the struct
    address: slice  # where the destination address stands in the struct


IP_PKTINFO = 8 if sys.platform == "linux" else 26  # <linux/in.h>, <netinet/in.h>
FAMILIES = {
    socket.AF_INET: Family(socket.IPPROTO_IP, 14, 28, IP_PKTINFO, IP_PKTINFO, slice(4, 8)),
    socket.AF_INET6: Family(
        socket.IPPROTO_IPV6, 24, 48, system.IPV6_RECVPKTINFO, system.IPV6_PKTINFO, slice(0, 16)
    ),
}
# struct in_pktinfo has two addresses. An answer needs the first, ipi_spec_dst, which is an address
# of this host even if the datagram was a broadcast. ipi_addr is the destination in the IP header.
IPI_ADDR = slice(8, 12)
PKTINFO_SIZE = 20  # bytes of the larger struct
WILDCARDS = "0.0.0.0", "::"


class Endpoint:
    """The server's UDP socket. Raise OSError if it cannot be bound to the address.

    Args:
        timeout: s that `receive` waits for a datagram.
    """

    def __init__(self, host: str, port: int, timeout: float):
        found = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)
        found.sort(key=lambda info: info[0] != socket.AF_INET)  # as the client does
        family, kind, _, _, address = found[0]
        self._family = FAMILIES[family]
        self._wildcard = address[0] in WILDCARDS and system.HAS_PKTINFO
        self._sock = socket.socket(family, kind)
        try:
            for direction in (socket.SO_RCVBUF, socket.SO_SNDBUF):
                with contextlib.suppress(OSError):  # above its limit macOS fails; Linux gives less
                    self._sock.setsockopt(socket.SOL_SOCKET, direction, BUFFER)
            system.set_receive_timeout(self._sock, timeout)
            if self._wildcard:
                self._sock.setsockopt(self._family.level, self._family.want_pktinfo, True)
            self._sock.bind(address)
        except OSError:
            self._sock.close()
            raise
        self.port: int = self._sock.getsockname()[1]
        self._room = self._sock.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)  # bytes

    def receive(self, size: int) -> tuple[bytes, tuple, bytes]:
        """Return (datagram, client's address, pktinfo). `send` needs the last two to answer.

        A datagram longer than `size` bytes is cut. Raise BlockingIOError if none has come in time.
        """
        if not self._wildcard:
            datagram, client = system.receive_from(self._sock, size)
            return datagram, client, b""
        space = socket.CMSG_SPACE(PKTINFO_SIZE)
        datagram, control, _, client = self._sock.recvmsg(size, space)
        received = control[0][2] if control else b""
        address = received[self._family.address]
        if address == bytes(4):  # macOS leaves ipi_spec_dst zero
            address = received[IPI_ADDR]
        pktinfo = bytearray(len(received))  # zeros: the system chooses the interface
        pktinfo[self._family.address] = address
        return datagram, client, pktinfo

    def send(self, datagram: bytes, client: tuple, pktinfo: bytes) -> None:
        """Send an answer to a client; raise OSError if the system cannot.

        The answer is lost if the send buffer is full of answers to machines that are not there.
        """
        if pktinfo:
            control = [(self._family.level, self._family.pktinfo, pktinfo)]
            self._sock.sendmsg([datagram], control, system.DONT_WAIT, client)
        else:
            self._sock.sendto(datagram, system.DONT_WAIT, client)

    def fair_buf_size(self, clients: int) -> int:
        """Return the size in bytes of datagrams that so many clients may send at the same time.

        A datagram is lost if the receive buffer, which they share, has no room for it.
        """
        return max(SMALL_DATAGRAM, self._room // (RETRIES_WAITING * clients))

    def close(self) -> None:
        self._sock.close()


def path_buf_size(address: tuple) -> int:
    """Return the size in bytes of the largest datagram from `address` that needs no fragments."""
    family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
    level, path_mtu, headers, *_ = FAMILIES[family]
    mtu = DEFAULT_MTU
    if sys.platform == "linux":
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect(address)
            with contextlib.suppress(OSError):  # some containers do not tell it
                mtu = probe.getsockopt(level, path_mtu)
    elif address[0] == "::1" or address[0].startswith("127."):
        return MAX_DATAGRAM if sys.platform == "win32" else BSD_DATAGRAM
    return min(MAX_DATAGRAM, mtu - headers)
