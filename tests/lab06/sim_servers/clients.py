"""Clients in virtual time: each sets and gets keys at any server, and notes answers and times."""

import asyncio

from tests.lab06.sim_servers.network import Network, grpc, messages, server
from tests.support.linearizability import Operation

KEYS = ("a", "b")
SWAPPED_KEYS = ("s1", "s2")
TRIES = 6  # of a client with a session for one command
OPEN = (
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.FAILED_PRECONDITION,
)


class Client:
    """One client; with a session, whose id is the client's number, it may retry a command."""

    def __init__(self, network: Network, addresses: list[str], number: int, has_session: bool):
        self.world = network.world
        self.chance = network.world.random
        self.number = number
        self.client_id = number if has_session else 0
        self.history: list[Operation] = []
        self.unconfirmed: list[tuple[int, Operation]] = []  # reads that may be stale, by server
        self._count = 0
        channels = map(network.channel, addresses)
        self.stubs = [server.services.RaftStub(channel) for channel in channels]

    async def run(self, until: float) -> None:
        pause = self.chance.choice((0.02, 0.1, 0.4))
        while self.world.now < until:
            await asyncio.sleep(self.chance.uniform(0, pause))
            key = self.chance.choice(KEYS)
            if self.chance.random() < 0.6:
                await self.write(key, self.chance.choice((0.3, 1.0, 4.0)))
            else:
                stub = self.chance.choice(self.stubs)
                await self.read(stub, key, self.chance.choice((0.3, 2.0)))

    async def call(self, stub, method: str, request, timeout: float):
        """Return the reply, or None, which leaves the outcome open."""
        try:
            return await getattr(stub, method)(request, timeout=timeout)
        except grpc.aio.AioRpcError as error:
            if error.code() not in OPEN:
                self.world.errors.append(f"{method} was refused: {error.details()}")
            return None

    async def ask(self, member: int, method: str, request):
        """Call a server; the outcome does not matter."""
        await self.call(self.stubs[member], method, request, 1.0)

    async def write(self, key: str, timeout: float, stub=None, is_small=False) -> str | None:
        """Set a key, with retries if that does no harm; return the value if it is set."""
        self._count += 1
        value = f"{self.number}-{self._count}"
        if self.chance.random() < 0.05 and not is_small:
            value += "x" * self.chance.choice((20_000, 100_000))
        session = {"client_id": self.client_id, "sequence": self._count} if self.client_id else {}
        request = messages.SetValRequest(key=key, value=value, **session)
        called = self.world.now
        place = len(self.history)
        self.history.append(Operation("write", key, value, called))
        for _ in range(TRIES if self.client_id else 1):
            target = stub or self.chance.choice(self.stubs)
            reply = await self.call(target, "SetVal", request, timeout)
            if reply and reply.success:
                self.history[place] = Operation("write", key, value, called, self.world.now)
                return value
            await asyncio.sleep(self.chance.uniform(0, 0.2))
        return None

    async def read(self, stub, key: str, timeout: float):
        called = self.world.now
        reply = await self.call(stub, "GetVal", messages.GetValRequest(key=key), timeout)
        if reply:
            value = reply.value if reply.success else None
            read = Operation("read", key, value, called, self.world.now)
            if reply.confirmed:
                self.history.append(read)
            else:
                self.unconfirmed.append((self.stubs.index(stub), read))
        return reply


class Swapper(Client):
    """A client with a session that compares, deletes and lists keys that no plain client uses."""

    async def run(self, until: float) -> None:
        self._seen: dict[str, str | None] = {}
        while self.world.now < until:
            await asyncio.sleep(self.chance.uniform(0, 0.2))
            action = self.chance.choice((self.swap, self.swap, self.swap_all, self.read_all))
            await action()

    def _plan(self) -> Operation:
        self._count += 1
        key = self.chance.choice(SWAPPED_KEYS)
        if self.chance.random() < 0.15:
            return Operation("delete", key, None, self.world.now)
        new_value = f"{self.number}-{self._count}"
        value = self.chance.choice([None, ""] + [new_value] * 4)
        expected = self.chance.choice((None, self._seen.get(key)))
        self._seen[key] = value
        return Operation("cas", key, value, self.world.now, expected=expected)

    async def swap(self) -> None:
        operation = self._plan()
        fields = {"key": operation.key, "client_id": self.client_id, "sequence": self._count}
        if operation.kind == "cas":
            request = messages.CompareAndSetRequest(
                expected=operation.expected, value=operation.value, **fields
            )
            await self._retry("CompareAndSet", request, [operation])
        else:
            await self._retry("Delete", messages.DeleteRequest(**fields), [operation])

    async def swap_all(self) -> None:
        request = messages.ExecuteRequest(client_id=self.client_id, sequence=self._count + 1)
        planned = [self._plan(), self._plan()]
        for operation in planned:
            kind = {"compares": operation.kind == "cas", "deletes": operation.value is None}
            request.values.add(
                key=operation.key, value=operation.value, expected=operation.expected, **kind
            )
        await self._retry("Execute", request, planned)

    async def _retry(self, method: str, request, planned: list[Operation]) -> None:
        """Try each server twice. Some replies are ignored, so that a retry must get the result."""
        self.history += planned
        for stub in self.chance.sample(self.stubs, len(self.stubs)) * 2:
            reply = await self.call(stub, method, request, 0.3)
            if reply and reply.success and self.chance.random() < 0.7:
                results = reply.swapped if method == "Execute" else [reply.swapped]
                self.history[-len(planned) :] = [
                    operation._replace(returned=self.world.now, swapped=result)
                    for operation, result in zip(planned, results, strict=True)
                ]
                return
            await asyncio.sleep(self.chance.uniform(0, 0.05))

    async def read_all(self) -> None:
        for stub in self.stubs:
            called = self.world.now
            pages = await self.call(stub, "List", messages.ListRequest(prefix="s"), 0.3)
            if pages:
                self._seen = {pair.key: pair.value for page in pages for pair in page.values}
                times = called, self.world.now
                self.history += [
                    Operation("read", key, self._seen.get(key), *times) for key in SWAPPED_KEYS
                ]
