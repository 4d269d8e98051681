"""Make system calls of Linux through the C library."""

import ctypes
import os


def libc(name: str, *args: object) -> None:
    """Call a function of the C library; raise OSError if it fails."""
    library = ctypes.CDLL(None, use_errno=True)
    function = getattr(library, name)
    if function(*args) != 0:
        error = ctypes.get_errno()
        raise OSError(error, f"{name}: {os.strerror(error)}")
