"""Run a job of a lab with fixed ports where all programs share the machine's network."""

import socket
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import BinaryIO

from labtools.common import system
from labtools.datatypes.jobs import Outcome
from labtools.harness.ports import listening_ports
from labtools.harness.program import HOST

__all__ = ["run"]

_LINGER_TIME = 70.0  # s; Linux keeps the port of a closed connection for 60 (TIME_WAIT)
_INTERVAL = 0.1  # s


def run(
    ports: Sequence[int], attempt: Callable[[], Outcome], is_stopped: Callable[[], bool]
) -> Outcome:
    """Make an attempt while no other grader of this user does, and while the ports are free.

    The budget keeps the jobs of one grader apart; the lock on a file holds only between processes.
    """
    with Path(tempfile.gettempdir(), f"labs-fixed-ports-{system.USER}").open("ab") as file:
        while not _lock(file) and not is_stopped():
            time.sleep(_INTERVAL)
        served = listening_ports() | listening_ports(socket.SOCK_DGRAM)
        taken = [port for port in ports if port in served]
        if taken:
            return _not_judged(taken[0])
        lingering = _unbindable(ports)
        outcome = attempt()
        # Only a program without SO_REUSEADDR has to wait for the connections of an earlier check.
        lacked_port = any(part.lacked_port for part in (outcome, *outcome.batch.values()))
        if not lingering or not lacked_port:
            return outcome
        deadline = time.monotonic() + _LINGER_TIME
        lingering = _unbindable(ports)
        while lingering and not is_stopped():
            if time.monotonic() > deadline:
                return _not_judged(lingering[0])
            time.sleep(_INTERVAL)
            lingering = _unbindable(ports)
        return attempt()


def _not_judged(port: int) -> Outcome:
    seen = f"the lab needs port {port}, which another program on this machine uses: end that one"
    return Outcome("unjudged", seen=seen, certain=True)


def _lock(file: BinaryIO) -> bool:
    try:
        system.lock_byte(file, 0)
    except OSError:
        return False
    return True


def _unbindable(ports: Sequence[int]) -> list[int]:
    return [port for port in ports if not _can_bind(port)]


def _can_bind(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
    return True
