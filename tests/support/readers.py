"""A program that reads through a client library, and does not wait for long."""

import asyncio
import contextlib


def read_across(fault, client, key, wait):
    """Read a key before a fault and after it, for `wait` s at a time; return the later value."""

    async def read():
        for _ in range(15):
            with contextlib.suppress(ConnectionError, asyncio.TimeoutError):
                return await asyncio.wait_for(client.get(key), wait)
        raise AssertionError("no read was answered")

    async def scene():
        async with client:
            await read()
            fault()
            return await read()

    return asyncio.run(scene())
