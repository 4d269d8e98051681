"""A multiprocessing.Queue for which a thread can wait together with sockets."""

import socket
import threading
from multiprocessing.queues import Queue
from queue import Empty
from typing import Any

import system


class SelectableQueue(Queue):
    """A queue between threads that select() reports as readable while it is not empty.

    A pair of sockets holds one byte for as long as there are items.
    """

    def __init__(self) -> None:
        super().__init__(ctx=system.QUEUE_CONTEXT)
        self._wakeup_reader, self._wakeup_writer = socket.socketpair()
        self._unclaimed = 0  # items that no call of get() has claimed yet
        self._arrival = threading.Condition()

    def fileno(self) -> int:
        return self._wakeup_reader.fileno()

    def put(self, obj: Any, block: bool = True, timeout: float | None = None) -> None:
        super().put(obj, block, timeout)
        with self._arrival:
            self._unclaimed += 1
            if self._unclaimed == 1:
                self._wakeup_writer.send(b"!")
            self._arrival.notify()

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        longest_wait = timeout if block else 0
        with self._arrival:
            if not self._arrival.wait_for(lambda: self._unclaimed, longest_wait):
                raise Empty
            self._unclaimed -= 1
            if not self._unclaimed:
                self._wakeup_reader.recv(1)
        return super().get()  # the item may still be on its way through the queue's feeder thread

    def close(self) -> None:
        super().close()
        self._wakeup_reader.close()
        self._wakeup_writer.close()
