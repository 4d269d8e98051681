# Shared, so that each lab runs alone: edit lab05_chord/cli/arguments.py, then run `make copies`.
"""The command line: a parser with errors of one line, and numbers, hosts and addresses for it."""

from __future__ import annotations

import argparse
import errno
import os
import re
import socket
import sys
from collections.abc import Callable
from typing import NoReturn

from .printing import script, show
from .text import shortened

HOST_HELP = "0.0.0.0 lets other machines in (default: %(default)s)"
AIRPLAY_PORTS = (5000, 7000)
_FIRST_USER_PORT = 1024  # On Unix, the lower ones are for root.
_MAX_HOST = 255  # characters (RFC 1123 §2.1)


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: {shortened(message)}\n")

    def print_help(self, file: object = None) -> None:
        show(self.format_help().rstrip())


def parser(description: str, example: str) -> argparse.ArgumentParser:
    """Return an ArgumentParser with one-line errors; `example` is an example of the arguments."""
    epilog = f"example: python3 {script()} {example}".rstrip()
    return Parser(description=description, epilog=epilog)


def wrong_argument(expected: str, text: str) -> argparse.ArgumentTypeError:
    """Return the exception that tells argparse what an argument has to be."""
    return argparse.ArgumentTypeError(f"expected {expected}, not {text!r}")


def number(lowest: int, highest: int, what: str = "a number") -> Callable[[str], int]:
    """Return a function that reads an integer of a range, or raises ArgumentTypeError."""

    def parse(text: str) -> int:
        digits = text.isascii() and text.isdigit() and len(text) <= len(str(highest))
        if digits and lowest <= int(text) <= highest:
            return int(text)
        raise wrong_argument(f"{what} from {lowest} to {highest}", text)

    return parse


parse_port = number(0, 65535, "a port number")


def parse_host(text: str) -> str:
    """Return a host without the brackets of "[::1]"; raise ArgumentTypeError if it is none."""
    host = text[1:-1] if text.startswith("[") and text.endswith("]") else text
    if len(host) > _MAX_HOST or not re.fullmatch(r"[A-Za-z0-9:][\w.:%-]*", host, re.ASCII):
        raise wrong_argument("a host such as 127.0.0.1, localhost or ::1", text)
    return host


def parse_address(text: str) -> tuple[str, int]:
    """Split "host:port" ("[::1]:port" for IPv6); raise ArgumentTypeError if it is not that."""
    host, _, port = text.rpartition(":")
    has_brackets = host.startswith("[") and host.endswith("]")
    if not host or (":" in host and not has_brackets):
        raise wrong_argument("host:port, such as 127.0.0.1:5000 or [::1]:5000", text)
    return parse_host(host), parse_port(port)


def join_address(host: str, port: int) -> str:
    """Return "host:port", with brackets around an IPv6 host."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def cannot_listen(host: str, port: int, error: OSError | UnicodeError) -> str:
    """Return one line that says why an address cannot be bound; UnicodeError: a bad host name."""
    code = getattr(error, "errno", 0)
    reason = getattr(error, "strerror", None) or error
    if code == errno.EADDRINUSE:
        reason = "Address already in use (stop what listens there, or choose another)"
        if sys.platform == "darwin" and port in AIRPLAY_PORTS:
            reason += "; it may be AirPlay Receiver, which System Settings can switch off"
    elif code == errno.EACCES and port >= _FIRST_USER_PORT:
        reason = "Permission denied (Windows reserves ports for Hyper-V and WSL; choose another)"
    elif os.name == "posix" and code in errno.errorcode and not isinstance(error, socket.gaierror):
        reason = os.strerror(code)  # shorter than the text of some packages
    return f"cannot listen on {join_address(host, port)}: {reason}"
