# Shared, so that each lab runs alone: edit lab05_chord/cli/arguments.py, then run `make copies`.
"""The command line: a parser with errors of one line, and numbers, hosts and addresses for it."""

from __future__ import annotations

import argparse
import errno
import re
import sys
from collections.abc import Callable
from typing import NoReturn

from .output import shortened

HOST_HELP = "0.0.0.0 lets other machines in (default: %(default)s)"


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: {shortened(message)}\n")


def parser(description: str, example: str) -> Parser:
    """Return a parser for a script; `example` is an example of its arguments."""
    return Parser(description=description, epilog=f"example: python3 %(prog)s {example}")


def add_verbose(parser: argparse.ArgumentParser, events: str) -> None:
    """Add the option --verbose, whose value is for start_log()."""
    help = f"write a line with the time to stderr for {events} (default: no such lines)"
    parser.add_argument("--verbose", action="store_true", help=help)


def wrong_argument(expected: str, text: str) -> argparse.ArgumentTypeError:
    return argparse.ArgumentTypeError(f"expected {expected}, not {text!r}")


def number(lowest: int, highest: int, what: str = "a number") -> Callable[[str], int]:
    """Return a function that reads an integer of a range, or raises ArgumentTypeError."""

    def parse(text: str) -> int:
        if not (re.fullmatch("[0-9]{1,20}", text) and lowest <= int(text) <= highest):
            raise wrong_argument(f"{what} from {lowest} to {highest}", text)
        return int(text)

    return parse


parse_port = number(0, 65535, "a port number")


def parse_host(text: str) -> str:
    """Return a host without the brackets of "[::1]"; raise ArgumentTypeError if it is none."""
    host = text[1:-1] if text.startswith("[") and text.endswith("]") else text
    if not re.fullmatch(r"[A-Za-z0-9:][\w.:%-]{0,254}", host, re.ASCII):
        raise wrong_argument("a host such as 127.0.0.1, localhost or ::1", text)
    return host


def parse_address(text: str) -> tuple[str, int]:
    """Split "host:port" ("[::1]:port" for IPv6); raise ArgumentTypeError if it is not that."""
    parts = re.fullmatch(r"(\[.*\]|[^:]+):([^:]*)", text)
    if not parts:
        raise wrong_argument("host:port, such as 127.0.0.1:5000 or [::1]:5000", text)
    return parse_host(parts[1]), parse_port(parts[2])


def join_address(host: str, port: int) -> str:
    """Return "host:port", with brackets around an IPv6 host."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def cannot_listen(host: str, port: int, error: Exception) -> str:
    """Return one line that says why an address cannot be bound, and what to do."""
    code = getattr(error, "errno", None)
    reason = getattr(error, "strerror", None) or error
    if code == errno.EADDRINUSE:
        reason = "Address already in use (stop what listens there, or choose another)"
        if sys.platform == "darwin" and port in (5000, 7000):
            reason += "; it may be AirPlay Receiver, which System Settings can switch off"
    elif code == errno.EACCES and port >= 1024:  # On Unix, the lower ports are for root.
        reason = "Permission denied (Windows reserves ports for Hyper-V and WSL; choose another)"
    return f"cannot listen on {join_address(host, port)}: {reason}"
