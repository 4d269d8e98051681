"""Warns a server that listens only on the loopback, while its peers are on other machines.

Debian's /etc/hosts gives a machine's own name the address 127.0.1.1. A config.conf with host names
then looks right, but no server can be called. Behind a proxy that may be meant, so it is no error.
"""

import ipaddress
import socket

import cli

from . import rpc


def warn_of_loopback(node_id: int, members: dict[int, tuple[str, int]]) -> None:
    """Print the warning if it applies; `members` has (host, port) by id."""
    own_host, _ = members[node_id]
    try:
        ips = [address[0] for address in rpc.own_addresses(own_host)]
    except OSError:  # The name no longer resolves.
        return
    if not all(ipaddress.ip_address(ip).is_loopback for ip in ips):
        return
    for peer_id, (host, _) in members.items():
        if _is_elsewhere(host):
            cli.complain(
                f"this server listens only on the loopback ({own_host} is {ips[0]} here), where"
                f" server {peer_id} on {host} cannot call it. In its own line of config.conf, write"
                " an address that the other machines can reach, or 0.0.0.0"
            )
            return


def _is_elsewhere(host: str) -> bool:
    """Tell whether a host is known, and has no address of this machine."""
    try:
        found = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:
        return False
    # A loopback address is never elsewhere, even if this machine cannot bind it.
    if any(ipaddress.ip_address(address[0]).is_loopback for *_, address in found):
        return False
    try:
        rpc.own_addresses(host)
    except OSError:
        return True
    return False
