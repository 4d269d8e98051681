"""Marks that skip a test if this machine lacks what it needs. See also the marker `linux`."""

import shutil
import socket

import pytest


def has_address(ip: str) -> bool:
    family = socket.AF_INET6 if ":" in ip else socket.AF_INET
    try:
        with socket.socket(family) as probe:
            probe.bind((ip, 0))
    except OSError:
        return False
    return True


def needs_programs(*names: str) -> pytest.MarkDecorator:
    missing = [name for name in names if not shutil.which(name)]
    return pytest.mark.skipif(bool(missing), reason=f"needs {' and '.join(missing)}")


needs_ipv6 = pytest.mark.skipif(not has_address("::1"), reason="needs IPv6")
needs_second_loopback = pytest.mark.skipif(
    not has_address("127.0.0.2"), reason="needs the address 127.0.0.2, which macOS lacks"
)
