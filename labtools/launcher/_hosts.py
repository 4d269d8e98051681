"""The hosts of a config.conf: several names may stand for one address of this machine."""

import contextlib
import socket

from labtools.common.ports import listens

__all__ = ["is_reserved", "listens_at", "local_ips", "overlap"]

_WILDCARDS = {"0.0.0.0", "::"}


def local_ips(host: str) -> set[str]:
    """Return the IP addresses of this machine at which a server on this host can be reached."""
    if host in _WILDCARDS:  # Windows cannot connect to these.
        return local_ips("127.0.0.1") | local_ips("::1")
    ips = set()
    with contextlib.suppress(OSError, UnicodeError):  # The name is unknown or malformed.
        for family, *_, address in socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM):
            with contextlib.suppress(OSError), socket.socket(family) as probe:
                probe.bind(address)  # This fails for an address of another machine.
                ips.add(str(address[0]))
    return ips


def overlap(host: str, other_host: str) -> bool:
    """Tell whether servers on these hosts need different ports."""
    return bool({host, other_host} & _WILDCARDS or local_ips(host) & local_ips(other_host))


def listens_at(host: str, port: int) -> bool:
    return any(listens(port, ip) for ip in local_ips(host))


def is_reserved(host: str, port: int) -> bool:
    """Tell whether the system forbids a server to listen there."""
    for ip in local_ips(host):
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
            try:
                probe.bind((ip, port))
            except PermissionError:
                return True
            except OSError:  # It is taken, or lingers after a connection; that is no reservation.
                continue
    return False
