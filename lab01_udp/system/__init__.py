"""The calls for sockets and folders that differ by system; unix.py and windows.py offer each.

It imports no other folder.
"""

import sys

if sys.platform == "win32":
    from .windows import *  # noqa: F403
else:
    from .unix import *  # noqa: F403
