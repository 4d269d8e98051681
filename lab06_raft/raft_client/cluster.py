"""The clients of a whole cluster. Writes go through session.py, and reads through reader.py."""

import builtins  # In the clients, `list` is a method.
from functools import partial

from .calls import Connections, check_address, check_texts, compiled
from .contract import MAX_COMMAND
from .leader import Leader
from .reader import Reader
from .runner import Runner
from .session import Session
from .status import ServerStatus, survey

TIMEOUT = 10.0  # s
# A first attempt ends soon, to get past a server that hangs. An operation that comes back to that
# server has found no other leader, so the server is probably overloaded and needs more time.
RETRY_TIMEOUT = 5.0  # s
UPGRADE_TIMEOUT = 2.0  # s for which a refusal is retried: a server may just be starting


def _size(key: str, value: str) -> int:
    """Return the bytes of a key and its value; raise TypeError or ValueError for invalid ones."""
    size = check_texts(key, value)
    if size > MAX_COMMAND:
        raise ValueError(f"a key and its value together have at most {MAX_COMMAND} bytes")
    return size


def _fits_no_key(prefix: str) -> bool:
    """Tell whether a prefix is longer than any key; raise TypeError if it is no text."""
    return prefix != "" and check_texts(prefix) > MAX_COMMAND


class _State:
    """A client's connections, session and leader. Only the library's thread uses them."""

    def __init__(self, addresses: list[str], timeout: float) -> None:
        self._connections = Connections(compiled("raft.proto"), timeout, RETRY_TIMEOUT)
        self._leader = Leader(addresses, self._connections)
        # Plain writes that are queued behind a refused one must have time left.
        upgrade_timeout = min(UPGRADE_TIMEOUT, timeout / 2)
        self.session = Session(self._leader, self._connections, upgrade_timeout)
        self.reader = Reader(self._leader, self._connections)

    async def status(self, retries: bool = True) -> list[ServerStatus]:
        return await survey(self._connections, self._leader.addresses, retries)

    async def close(self) -> None:
        self._connections.is_closed = True
        await self.session.close()
        await self._leader.close()
        await self._connections.close()


class AsyncClient:
    """A client of a Raft cluster, for any number of tasks and event loops.

    Args:
        addresses: "host:port" of the servers. One is enough for as long as it runs.
        timeout: s for which an operation is retried.
    """

    def __init__(self, *addresses: str, timeout: float = TIMEOUT) -> None:
        if not addresses:
            raise ValueError("expected the address of at least one server")
        checked = [check_address(address) for address in addresses]
        distinct = list(dict.fromkeys(checked))
        self._state = _State(distinct, timeout)
        self._runner = Runner(self, self._state.close)

    async def set(self, key: str, value: str) -> None:
        """Give a key a value, once; return when that is committed.

        A client's writes take effect in the order in which they begin.

        Raises:
            ConnectionError: no leader has got the write. OutcomeUnknown: one may have got it.
        """
        await self._queue_write(key, value, _size(key, value))

    async def compare_and_set(self, key: str, expected: str | None, value: str | None) -> bool:
        """Give a key a value if it has the expected one; tell whether it had. See `set`.

        None means absent: as `expected` it asks for a free key, and as `value` it deletes the key.
        """
        size = _size(key, "" if expected is None else expected)
        size += _size(key, "" if value is None else value)
        return await self._queue_write(
            key, value or "", size, compares=True, expected=expected, deletes=value is None
        )

    async def delete(self, key: str) -> bool:
        """Remove a key; tell whether it was there. See `set`."""
        return await self._queue_write(key, "", _size(key, ""), deletes=True)

    async def get(self, key: str) -> str | None:
        """Return the value of a key, or None; the read is linearizable.

        Raises:
            ConnectionError: no leader has confirmed the read with a majority.
        """
        if check_texts(key) > MAX_COMMAND:
            return None
        return await self._runner.run(self._state.reader.get, key)

    async def status(self) -> builtins.list[ServerStatus]:
        """Return the state of each server of the cluster.

        Raises:
            ConnectionError: no server has answered in time.
        """
        return await self._runner.run(self._state.status)

    async def _status_now(self) -> builtins.list[ServerStatus]:
        """Do as `status`, but without retries: at the prompt, a dead server is an answer."""
        return await self._runner.run(partial(self._state.status, retries=False))

    async def list(self, prefix: str = "") -> dict[str, str]:
        """Return the keys that begin with a prefix, sorted, and their values, all of one instant.

        Raises:
            ConnectionError: no leader has confirmed the read with a majority.
        """
        if _fits_no_key(prefix):
            return {}
        return await self._runner.run(self._state.reader.list, prefix)

    async def list_at(
        self, address: str, prefix: str = "", *, uncommitted: bool = False
    ) -> dict[str, str]:
        """Do as `list`, but return one server's own values, which may be stale. It needs no leader.

        Args:
            uncommitted: also apply the writes in its log that it does not know to be committed.

        Raises:
            ConnectionError: the server does not answer, or has got no entry since its start.
        """
        check_address(address)
        if _fits_no_key(prefix):
            return {}
        return await self._runner.run(self._state.reader.list_at, address, prefix, uncommitted)

    async def _queue_write(self, key: str, value: str, size: int, **more: object) -> bool:
        return await self._runner.run(self._state.session.write, key, value, size, more)

    async def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        await self._runner.aclose()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class Client:
    """The blocking form of AsyncClient, for any number of threads."""

    def __init__(self, *addresses: str, timeout: float = TIMEOUT) -> None:
        self._client = AsyncClient(*addresses, timeout=timeout)
        self._runner = self._client._runner

    def set(self, key: str, value: str) -> None:
        """Give a key a value, once; see AsyncClient.set."""
        self._runner.wait_for(self._client.set, key, value)

    def compare_and_set(self, key: str, expected: str | None, value: str | None) -> bool:
        """Give a key a value if it has the expected one; see AsyncClient.compare_and_set."""
        return self._runner.wait_for(self._client.compare_and_set, key, expected, value)

    def delete(self, key: str) -> bool:
        """Remove a key; tell whether it was there. See AsyncClient.delete."""
        return self._runner.wait_for(self._client.delete, key)

    def get(self, key: str) -> str | None:
        """Return the value of a key, or None; see AsyncClient.get."""
        return self._runner.wait_for(self._client.get, key)

    def status(self) -> builtins.list[ServerStatus]:
        """Return the state of each server of the cluster; see AsyncClient.status."""
        return self._runner.wait_for(self._client.status)

    def list(self, prefix: str = "") -> dict[str, str]:
        """Return the keys that begin with a prefix, and their values; see AsyncClient.list."""
        return self._runner.wait_for(self._client.list, prefix)

    def list_at(
        self, address: str, prefix: str = "", *, uncommitted: bool = False
    ) -> dict[str, str]:
        """Return one server's own values, which may be stale; see AsyncClient.list_at."""
        list_at = partial(self._client.list_at, uncommitted=uncommitted)
        return self._runner.wait_for(list_at, address, prefix)

    def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        self._runner.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
