"""The record of a gRPC call."""

import math
import time
from dataclasses import dataclass, field

from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.records.history import Record
from labtools.records.messages import show
from labtools.records.trace import Trace


@dataclass(eq=False)
class Call(Record):
    """A gRPC call that the grader has made, answered or relayed. `method.name` is the RPC's name.

    `error` is the name of the status code if the call has failed. Only a stream has several
    requests or replies. Times are of `time.perf_counter`, and are 0 until that step is reached. A
    reply is recorded once the receiver has sent it, even if it is lost.
    """

    method: MethodDescriptor
    began: float = field(default_factory=time.perf_counter)
    requests: list[Message] = field(default_factory=list)
    replies: list[Message] = field(default_factory=list)
    error: str = ""  # the name of its status code
    done: bool = False
    delivered: float = 0.0  # just before the request was passed to the receiver
    answered: float = 0.0  # just after the receiver's reply was there
    returned: float = 0.0  # just before the reply was passed to the sender, which may have given up
    is_copy: bool = False  # a duplicate that the network has made; the sender gets no reply to it
    details: str = ""  # the text of a relayed error
    deadline: float = math.inf  # of a call to a GrpcPeer: when the sender gives up

    @property
    def request(self) -> Message | None:
        return self.requests[0] if self.requests else None

    @property
    def reply(self) -> Message | None:
        return self.replies[0] if self.replies else None

    def draw_request(self, trace: Trace, lost: bool = False) -> None:
        """Show the latest request in the diagram."""
        note = " (duplicate)" if self.is_copy else ""
        text = f"{self.method.name} {show(self.requests[-1])}{note}"
        self.events.append(trace.message(self.sender, self.receiver, text, lost))

    def draw_reply(self, trace: Trace, lost: bool = False) -> None:
        """Show the error, or else the latest reply."""
        result = f"failed: {self.error}" if self.error else f"reply {show(self.replies[-1])}"
        text = f"{self.method.name} {result}"
        self.events.append(trace.message(self.receiver, self.sender, text, lost))
