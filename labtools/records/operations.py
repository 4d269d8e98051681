"""The record of a client's request, which may take several calls."""

import time
from dataclasses import dataclass, field
from typing import Any

from labtools.records.calls import Call
from labtools.records.linearizability import FOREVER
from labtools.records.messages import show


@dataclass(eq=False)
class Operation:
    """A request with all its tries. It has a reply only if the client has accepted one."""

    name: str
    request: Any
    reply: Any = None
    called: float = field(default_factory=time.perf_counter)
    returned: float = FOREVER
    sender: str = ""
    receiver: str = ""  # of the last try
    tries: int = 0
    answer: str = ""  # to the last try, in words
    last_try: Call | None = None  # the call that has got the accepted reply

    def __str__(self) -> str:
        retries = f" (try {self.tries})" if self.tries > 1 else ""
        call = f"{self.sender} calls {self.name}({show(self.request)})"
        return f"{call} at {self.receiver}{retries} -> {self.answer}".removesuffix(" -> ")
