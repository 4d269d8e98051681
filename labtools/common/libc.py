"""System calls of Linux that Python 3.10 does not offer."""

import ctypes
import os


def libc(name: str, *args: object) -> None:
    """Call a function of the C library; raise OSError if it fails."""
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*args) != 0:
        error = ctypes.get_errno()
        raise OSError(error, f"{name}: {os.strerror(error)}")
