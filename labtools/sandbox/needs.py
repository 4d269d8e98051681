"""A program that tries what correct solutions need of a machine, and prints what has failed.

The grader runs it in a new sandbox, as it would a submission: see runner/lacks.py.
"""

import json
import multiprocessing
import multiprocessing.connection
import socket
import tempfile


def write_a_file() -> None:
    with tempfile.TemporaryFile() as file:
        file.write(bytes(1 << 20))


def resolve_localhost() -> None:
    socket.gethostbyname("localhost")


def make_an_ipv6_socket() -> None:
    """A server that listens on both versions of IP begins with this."""
    socket.socket(socket.AF_INET6).close()


def make_a_queue() -> None:
    multiprocessing.Queue().close()


def pass_a_socket() -> None:
    """A Queue hands a socket over through such a listener, which is a file below TMPDIR."""
    multiprocessing.connection.Listener().close()


NEEDS = {
    write_a_file: "has no room for temporary files",
    resolve_localhost: "cannot resolve the name localhost",
    make_an_ipv6_socket: "has no IPv6",
    make_a_queue: "has no semaphores for multiprocessing, which on Linux need a writable /dev/shm",
    pass_a_socket: "cannot make a Unix socket below TMPDIR; set TMPDIR to a short, writable folder",
}


def main() -> None:
    lacks: dict[str, str] = {}  # by the error's message
    for attempt, lack in NEEDS.items():
        try:
            attempt()
        except (OSError, ImportError) as error:
            lacks.setdefault(str(error), lack)
    print(json.dumps(lacks))


if __name__ == "__main__":
    main()
