# Shared, so that each lab runs alone: edit lab05_chord/network/rpc.py, then run `make copies`.
"""What the gRPC labs share: the options of gRPC, opening a channel, binding a port."""

import contextlib
import logging
import os
import socket

# Without this gRPC's own log would add lines to the one that we print. gRPC reads the variable when
# it is imported; so each script imports this module before anything else that imports gRPC.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
# gRPC's own resolver waits for a silent name server even if /etc/hosts has the name.
os.environ.setdefault("GRPC_DNS_RESOLVER", "native")

import grpc  # noqa: E402
from cli import cannot_listen, join_address  # noqa: E402
from google.protobuf.message import DecodeError  # noqa: E402

KEEPALIVE_INTERVAL = 2000  # ms without a byte from the peer, then a ping asks for one
KEEPALIVE_TIMEOUT = 2000  # ms from the ping until the connection counts as dead; see below

# A power cut, or a firewall that lost its state, ends a connection without a word, and TCP alone
# notices after minutes or never. So both sides ping, also between calls. Any byte that arrives is a
# sign of life: a large message on a slow link is no silence. But gRPC waits for 60 s if TCP at the
# other end still confirms what it gets, as a tunnel without an end does. A server with gRPC's
# default options allows far fewer pings: after some seconds without data it hangs up with "Too many
# pings", also during a call. Give it SERVER_OPTIONS. See doc/keepalive.md of grpc/grpc.
KEEPALIVE_OPTIONS = [
    ("grpc.keepalive_time_ms", KEEPALIVE_INTERVAL),
    ("grpc.keepalive_timeout_ms", KEEPALIVE_TIMEOUT),
    ("grpc.keepalive_permit_without_calls", 1),
    ("grpc.http2.max_pings_without_data", 0),  # any number
]
SERVER_OPTIONS = [
    # Without it a second server on the same port starts silently and answers half the calls.
    ("grpc.so_reuseport", 0),
    *KEEPALIVE_OPTIONS,
    # A client that pings more often gets ENHANCE_YOUR_CALM and loses its connection.
    ("grpc.http2.min_ping_interval_without_data_ms", KEEPALIVE_INTERVAL // 2),
    # Calls that wait for Python to take them. By default, gRPC cancels some from 1000 on.
    ("grpc.server.max_pending_requests", 10_000),
    ("grpc.server.max_pending_requests_hard_limit", 10_000),
]
CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    # Else channels to one address share a connection, and a new one may get that of a dead one.
    ("grpc.use_local_subchannel_pool", 1),
    # A restarted server is found again in 0.1 s; by default it takes 1 s, then up to 120.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
    # A host may come back under the same name with another address; by default that takes 30 s.
    ("grpc.dns_min_time_between_resolutions_ms", 500),
    # In spite of its name this is how long one attempt to connect may take: two round trips.
    ("grpc.min_reconnect_backoff_ms", 500),
    *KEEPALIVE_OPTIONS,
]
# Before the others, because the first of two values counts: a client may be behind a satellite.
PATIENT = ("grpc.min_reconnect_backoff_ms", 1500)


def is_our_error(record: logging.LogRecord) -> bool:
    """Tell whether an error that gRPC logs may be a bug of this program."""
    error = record.exc_info and record.exc_info[1]
    is_no_message = isinstance(error, DecodeError)  # A peer has sent other bytes.
    # grpc.aio raises this if the caller gives up just as the reply is sent; it is not public.
    is_too_late = type(error).__name__ == "ExecuteBatchError"
    # Where IPv6 is off, gRPC's own reason for a failed connection to ::1 has stray bytes.
    is_garbled_reason = str(record.msg).startswith("Invalid encoding")
    return not (is_no_message or is_too_late or is_garbled_reason)


for name in ("grpc._common", "grpc._cython.cygrpc"):  # the loggers of grpc and grpc.aio
    logging.getLogger(name).addFilter(is_our_error)


def target(address: str) -> str:
    """Return "host:port" as gRPC takes it, which may otherwise read the name "dns" as a scheme."""
    return "dns:///" + address.replace("%", "%25")


def open_channel(address: str, *options: tuple) -> grpc.Channel:
    """Return a client's channel to "host:port"; it connects on first use and after every loss."""
    return grpc.insecure_channel(target(address), options=[*options, PATIENT, *CHANNEL_OPTIONS])


def connect_timeout(seconds: float) -> tuple[str, int]:
    """Return the option that gives one attempt to connect so long; put it before the others."""
    return "grpc.min_reconnect_backoff_ms", int(seconds * 1000)


def lacks_call(address: str, proto: str) -> str:
    """Return the line for UNIMPLEMENTED: the server is there, but has no method of this name."""
    return f"The server {address} lacks this call (UNIMPLEMENTED): is its .proto our {proto}?"


def bind(server: grpc.Server | grpc.aio.Server, host: str, port: int) -> int:
    """Bind the server to all addresses of a host and return its real port.

    A name may have several: localhost is often both ::1 and 127.0.0.1. gRPC itself is content with
    one of them, and clients that use the other reach no server, or a different one.

    Raises:
        OSError: an address cannot be had; the message names host, port and cause.
    """
    bound = port
    try:
        for address in own_addresses(host):
            bound = bind_address(server, address, bound)
    except (OSError, UnicodeError) as error:
        raise OSError(cannot_listen(host, port, error)) from None
    return bound


def own_addresses(host: str) -> list[tuple]:
    """Return the addresses of a host that this machine has, as sockets take them, with port 0.

    Where IPv6 is off, localhost may still resolve to ::1 too. Raise OSError if none is left.
    """
    own, problem = {}, None
    for family, kind, _, _, address in socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM):
        try:
            with socket.socket(family, kind) as probe:
                probe.bind(address)
            own[address] = None
        except OSError as error:
            problem = error
    if not own and problem:
        raise problem
    return list(own)


def bind_address(server: grpc.Server | grpc.aio.Server, address: tuple, port: int) -> int:
    """Bind the server to one address and return its real port; raise OSError with the cause."""
    ip, _, *ipv6_fields = address
    if any(ipv6_fields[1:]):  # the interface of a link-local address
        ip = f"{ip}%{ipv6_fields[1]}"
    with contextlib.suppress(RuntimeError):
        return server.add_insecure_port(join_address(ip, port))
    with socket.socket(socket.AF_INET6 if ipv6_fields else socket.AF_INET) as probe:
        # It raises what the system says, which gRPC keeps to itself.
        probe.bind((ip, port, *ipv6_fields))
    raise OSError("is the port taken?")
