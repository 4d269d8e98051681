"""Tell TCP clients which numbers are prime: python3 server.py PORT

The main thread only accepts connections, and puts them in a queue. Each worker of a fixed pool
takes one and serves it to its end, so a slow client holds up one worker and not the server. Only
the main thread sees Ctrl-C. So no thread waits for long without a look at `stopping`.
"""

import errno
import math
import os
import signal
import socket
import sys
from contextlib import suppress
from multiprocessing import Queue
from queue import Empty
from threading import Event, Thread

HOST = "127.0.0.1"  # Only this machine can reach the server; "0.0.0.0" lets every other one in.
WORKERS = 4
TIMEOUT = 0.2  # s for each wait


def is_prime(n: int) -> bool:
    """Tell whether n is prime (milestone 2).

    >>> [n for n in range(1, 30) if is_prime(n)]
    [2, 3, 5, 7, 11, 13, 17, 19, 23, 29]
    >>> is_prime(101), is_prime(101 * 101), is_prime(101 * 103)
    (True, False, False)
    """
    # Milestone 2: tell whether n is prime (R4, R5).
    return n > 1 and all(n % divisor for divisor in range(2, math.isqrt(n) + 1))
    # End.


def serve(connection: socket.socket, stopping: Event) -> None:
    """Answer each line with `N is prime` or `N is not prime`, until the client leaves."""
    connection.settimeout(TIMEOUT)
    # Milestone 2: one recv may bring half a line, or several; b"" is the end (R4, R8).
    rest = b""
    while not stopping.is_set():
        try:
            data = connection.recv(1024)
        except TimeoutError:
            continue
        if not data:
            return
        *lines, rest = (rest + data).split(b"\n")
        for n in map(int, lines):
            connection.sendall(f"{n} is {'prime' if is_prime(n) else 'not prime'}\n".encode())
    # End.


def work(connections: Queue, stopping: Event) -> None:
    # Milestone 3: take one connection after the other from the queue, and serve it (R8).
    while not stopping.is_set():
        try:
            connection, address = connections.get(timeout=TIMEOUT)
        except Empty:
            continue
        print(address, "connected")
        # A client that resets its connection, or sends no number, must not cost a worker.
        with connection, suppress(OSError, ValueError):
            serve(connection, stopping)
        print(address, "disconnected")
    # End.


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit("Usage: python3 server.py PORT")
    if hasattr(sys.stdout, "reconfigure"):  # The console of an editor such as IDLE lacks it.
        sys.stdout.reconfigure(line_buffering=True)  # A log gets each line at once.
    try:
        listener = socket.create_server((HOST, int(sys.argv[1])))
    except OSError as error:
        sys.exit(f"Cannot listen on port {sys.argv[1]}: {error}")
    listener.settimeout(TIMEOUT)  # On Windows, Ctrl-C does not interrupt an endless wait.
    stopping = Event()
    # Milestone 4: let Ctrl-C set `stopping`, with signal.signal (R10).

    def stop(*_: object) -> None:  # A KeyboardInterrupt inside `put` could leave the queue locked.
        signal.signal(signal.SIGINT, signal.SIG_DFL)  # A second Ctrl-C ends the process at once.
        stopping.set()

    signal.signal(signal.SIGINT, stop)
    # End. Starter: pass
    # Milestone 3: make the queue, and start the workers (R6, R7).
    connections: Queue = Queue()
    workers = [Thread(target=work, args=(connections, stopping)) for _ in range(WORKERS)]
    for worker in workers:
        worker.start()
    # End. Starter: pass
    try:
        with listener, suppress(KeyboardInterrupt):
            print(f"Listening on port {listener.getsockname()[1]}")
            while not stopping.is_set():
                with suppress(TimeoutError, ConnectionError):
                    # Milestone 3: pass the connection and its address to the workers instead (R7).
                    connections.put(listener.accept())
                    # End. Starter: serve(listener.accept()[0], stopping)
    except OSError as error:
        if error.errno == errno.EMFILE:  # `get` needs a descriptor too, so a worker may never stop.
            print(f"Too many clients are waiting, so the server exits: {error}", file=sys.stderr)
            os._exit(1)
        raise
    finally:  # After an error too, because the workers would keep the process alive.
        print("Shutting down")
        # Milestone 4: tell the workers to stop, and wait until they have (R10).
        stopping.set()
        connections.cancel_join_thread()  # The exit must not wait for a reader of a full queue.
        for worker in workers:
            worker.join()
        # End. Starter: pass


if __name__ == "__main__":
    main()
