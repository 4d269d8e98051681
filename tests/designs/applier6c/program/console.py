"""The server's output."""

import sys
import threading

_lock = threading.Lock()


def say(*lines):
    """Print the lines together, so that no other thread's output comes between them."""
    with _lock:
        sys.stdout.write("".join(f"{line}\n" for line in lines))
        sys.stdout.flush()
