"""A bad network between two processes: a relay for TCP connections."""

import asyncio
import socket
import struct
import threading

from labtools.common.relay import DOWN, HOST, UP
from labtools.common.waiting import PATIENCE

PACKET = 1460  # bytes that a slow link passes on at a time
TIMER_SLACK = 0.02  # s that a timer may be late without slowing the link down


def reset(sock: socket.socket) -> None:
    """Close a TCP connection with a reset (RST) instead of a FIN."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    sock.close()


def turn_away(port: int, attempts: int) -> None:
    """Listen on a port, and reset so many connections. It fails if the peer stops trying."""
    with socket.create_server((HOST, port)) as listener:
        listener.settimeout(PATIENCE)
        for _ in range(attempts):
            reset(listener.accept()[0])


class TcpRelay:
    """Carries TCP connections to one server, their ends and resets included.

    Args:
        piece: the most bytes to pass on at a time; 0: as many as have come.
        delay: s that each piece takes, as on a long way.
        rate: bytes/s in each direction, shared by all connections; 0: no limit.
        port: on which it listens; 0: any.
    """

    def __init__(
        self, server_port: int, piece: int = 0, delay: float = 0.0, rate: float = 0.0, port: int = 0
    ):
        self.server = (HOST, server_port)
        self.piece, self.delay, self.rate = piece or (PACKET if rate else 0), delay, rate
        self._busy_until = {UP: 0.0, DOWN: 0.0}
        self.listener = socket.create_server((HOST, port))
        self.port = self.listener.getsockname()[1]
        self._passing = asyncio.Event()  # of the connections made since the last release
        self._passing.set()
        self._answering = asyncio.Event()
        self._answering.set()
        self._carriers: set[asyncio.Task] = set()
        self._loop = asyncio.new_event_loop()
        self._loop.add_reader(self.listener, self._accept)
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def _accept(self) -> None:
        near, _ = self.listener.accept()
        carrier = self._loop.create_task(self._carry(near, self._passing))
        self._carriers.add(carrier)
        carrier.add_done_callback(self._carriers.discard)

    def _next_server(self) -> tuple[str, int]:
        return self.server

    async def _carry(self, near: socket.socket, passing: asyncio.Event) -> None:
        """Carry one connection until its end; when cancelled, reset it."""
        pumps = []
        with near, socket.socket() as far:
            try:
                for sock in (near, far):
                    sock.setblocking(False)
                    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                await passing.wait()
                await self._loop.sock_connect(far, self._next_server())
                ways = [(UP, near, far, [passing]), (DOWN, far, near, [passing, self._answering])]
                pumps += [self._loop.create_task(self._pump(*way)) for way in ways]
                await asyncio.gather(*pumps)
            except OSError, asyncio.CancelledError:
                for pump in pumps:
                    pump.cancel()
                await asyncio.gather(*pumps, return_exceptions=True)
                for sock in (near, far):
                    reset(sock)

    async def _pump(self, direction, source, target, gates: list[asyncio.Event]) -> None:
        while data := await self._loop.sock_recv(source, 65536):
            size = self.piece or len(data)
            for begin in range(0, len(data), size):
                for gate in gates:
                    await gate.wait()
                piece = data[begin : begin + size]
                await asyncio.sleep(self.delay + self._book(direction, len(piece)))
                await self._loop.sock_sendall(target, piece)
        for gate in gates:
            await gate.wait()
        target.shutdown(socket.SHUT_WR)

    def _book(self, direction, size):
        """Queue bytes on the link; return the seconds until they have passed."""
        if not self.rate:
            return 0.0
        now = self._loop.time()
        begin = max(self._busy_until[direction], now - TIMER_SLACK)
        self._busy_until[direction] = begin + size / self.rate
        return max(0.0, self._busy_until[direction] - now)

    @property
    def connections(self) -> int:
        """Return the number of open connections."""
        return len(self._carriers)

    def hold(self) -> None:
        """Pass nothing on, in old and new connections; they stay open and are silent."""
        self._passing.clear()

    def deafen(self) -> None:
        """Pass nothing on from the server to its clients; they can still send."""
        self._answering.clear()

    def release(self, old_connections: bool = True) -> None:
        """Pass everything on again, also what was held; or leave the old connections silent."""
        if not old_connections and not self._passing.is_set():
            self._passing = asyncio.Event()
        self._loop.call_soon_threadsafe(self._passing.set)
        self._loop.call_soon_threadsafe(self._answering.set)

    def cut(self) -> None:
        """Reset every connection."""
        asyncio.run_coroutine_threadsafe(self._cut(), self._loop).result()

    async def _cut(self) -> None:
        await asyncio.sleep(0)  # so that every carrier has begun and can close its sockets
        for carrier in self._carriers:
            carrier.cancel()
        # Some have ended with an error.
        await asyncio.gather(*self._carriers, return_exceptions=True)

    def close(self) -> None:
        """End all threads and sockets."""
        self._loop.call_soon_threadsafe(self._loop.remove_reader, self.listener)
        self.cut()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        self.listener.close()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.close()
