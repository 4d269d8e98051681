"""An exception that a Python program has printed."""

import re
from dataclasses import dataclass

# The exceptions that a late or missing answer causes.
OF_LOAD = re.compile(r"(?i)time ?out|timed out|RpcError|RPC that|Rendezvous|Again|Connection")
_FRAME = re.compile(r'  File "(.*)", line (\d+)')


@dataclass(eq=False)
class Traceback:
    """The printed lines of one exception. Of chained exceptions it has only the last."""

    lines: list[str]
    time: float  # by time.perf_counter: when its first line was read
    ends_a_thread: bool

    @property
    def error(self) -> str:
        """The line with the exception's type and message; "" until that is printed."""
        return next((line for line in self.lines[1:] if not line[:1].isspace()), "")

    @property
    def places(self) -> list[str]:
        """The "path:line" of each frame, from the innermost on."""
        frames = filter(None, map(_FRAME.match, reversed(self.lines)))
        return [":".join(frame.groups()) for frame in frames]

    @property
    def is_failed_call(self) -> bool:
        """Whether it only says that a gRPC call to another program has failed."""
        return "RpcError" in self.error or "Rendezvous" in self.error

    @property
    def may_be_routine(self) -> bool:
        """Whether a right program may print it and go on, as after a timeout."""
        return bool(OF_LOAD.search(self.error)) and not self.ends_a_thread
