"""The streams of asyncio, as far as a program needs them to look whether a port is in use."""

import asyncio
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules.overlays import guarded, ignore, stands_for
from labtools.simulation.world.modules.sockets import create_connection, create_server


@stands_for(asyncio.StreamWriter, asyncio.StreamReader, asyncio.Server)
class _Unused:
    """A connection or a server that can only be closed."""

    close = ignore

    async def wait_closed(self, *exception: object) -> None:
        """It has nothing to send first."""

    async def __aenter__(self) -> _Unused:
        return self

    __aexit__ = wait_closed


async def _open_connection(
    host: Any = None, port: Any = None, *, all_errors: bool = False, **options: object
) -> tuple:
    create_connection((host, port), all_errors=all_errors)
    return _Unused(), _Unused()


async def _start_server(
    client_connected_cb: object, host: Any = None, port: Any = None, **options: object
) -> _Unused:
    create_server((host, int(port or 0)))
    return _Unused()


def streams_module() -> ModuleType:
    probes = {"open_connection": _open_connection, "start_server": _start_server}
    return guarded(asyncio.streams, probes)
