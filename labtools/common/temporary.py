"""Where the tools make the temporary folders in which programs run."""

import os
import sys
import tempfile

# The path of a Unix socket may have 103 bytes on macOS and 107 on Linux, and multiprocessing makes
# such a socket 32 bytes below a program's TMPDIR. Our own folders in between take up to 30.
_LONGEST_ROOT = 40  # bytes; the TMPDIR of a Mac has 56
_SHORT_ROOTS = "/tmp", "/var/tmp"


def root_for_programs() -> str:
    """Return the usual temporary folder; or a shorter one, if a socket would not fit below it."""
    usual = os.path.realpath(tempfile.gettempdir())
    if sys.platform == "win32" or len(os.fsencode(usual)) <= _LONGEST_ROOT:
        return usual
    writable = [root for root in _SHORT_ROOTS if os.access(root, os.W_OK | os.X_OK)]
    return os.path.realpath(writable[0]) if writable else usual
