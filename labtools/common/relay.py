"""A bad network between two processes: a relay for datagrams.

    with UdpRelay(server_port, loss=0.1, duplicate=0.1, reorder=0.1, seed=1) as relay:
        ...                                    # the client talks to relay.port

Without further arguments it passes everything on unchanged.
"""

import contextlib
import heapq
import itertools
import random
import selectors
import socket
import threading
import time
from collections.abc import Callable

HOST = "127.0.0.1"
UP, DOWN = "up", "down"  # towards the server, towards the client


class UdpRelay:
    """Carries datagrams between any number of clients and one server.

    Args:
        loss, duplicate, reorder: probabilities for each datagram, in both directions; a reordered
            datagram is held back for some milliseconds, so that later ones overtake it.
        delay: s, for every datagram.
        fate: replaces all of these: `fate(direction, k, datagram)`, with k counting from 1 in
            each direction, returns a delay in seconds for each copy to deliver; [] loses it.
    """

    def __init__(
        self,
        server_port: int,
        loss: float = 0.0,
        duplicate: float = 0.0,
        reorder: float = 0.0,
        delay: float = 0.0,
        seed: int = 0,
        fate: Callable[[str, int, bytes], list[float]] | None = None,
    ):
        self.loss, self.duplicate, self.reorder, self.delay = loss, duplicate, reorder, delay
        self.random = random.Random(seed)
        self.fate = fate or self._chance
        self.server = (HOST, server_port)
        self.front = self._socket()
        self.port = self.front.getsockname()[1]
        self._counts = {UP: itertools.count(1), DOWN: itertools.count(1)}
        self._backs: dict[tuple, socket.socket] = {}  # by client address
        self._selector = selectors.DefaultSelector()
        self._selector.register(self.front, selectors.EVENT_READ, None)
        self._held: list = []
        self._order = itertools.count()
        self._closing = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @staticmethod
    def _socket() -> socket.socket:
        sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        with contextlib.suppress(OSError):  # macOS refuses more than its limit
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 18)  # macOS: 9216 by default
        sock.bind((HOST, 0))
        return sock

    def _chance(self, direction: str, k: int, datagram: bytes) -> list[float]:
        if self.random.random() < self.loss:
            return []
        copies = 2 if self.random.random() < self.duplicate else 1
        late = [self.random.random() < self.reorder for _ in range(copies)]
        return [self.delay + (self.random.uniform(0.001, 0.01) if x else 0.0) for x in late]

    def _run(self) -> None:
        while not self._closing:
            wait = max(0.0, self._held[0][0] - time.monotonic()) if self._held else 0.05
            for key, _ in self._selector.select(min(wait, 0.05)):
                self._receive(key.fileobj, key.data)
            while self._held and self._held[0][0] <= time.monotonic():
                self._deliver(*heapq.heappop(self._held)[2:])

    def _receive(self, sock: socket.socket, client: tuple | None) -> None:
        try:
            datagram, source = sock.recvfrom(65535)
        except ConnectionError:  # an ICMP error: refused, or on Windows reset
            return
        if client is None:
            direction, client = UP, source
            if client not in self._backs:
                back = self._backs[client] = self._socket()
                back.connect(self.server)
                self._selector.register(back, selectors.EVENT_READ, client)
        else:
            direction = DOWN
        for delay in self.fate(direction, next(self._counts[direction]), datagram):
            if delay <= 0:
                self._deliver(direction, client, datagram)
            else:
                entry = (time.monotonic() + delay, next(self._order), direction, client, datagram)
                heapq.heappush(self._held, entry)

    def _deliver(self, direction: str, client: tuple, datagram: bytes) -> None:
        with contextlib.suppress(OSError):
            if direction == UP:
                self._backs[client].send(datagram)
            else:
                self.front.sendto(datagram, client)

    def close(self) -> None:
        """End all threads and sockets."""
        self._closing = True
        self._thread.join()
        self._selector.close()
        for sock in (self.front, *self._backs.values()):
            sock.close()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.close()
