"""The form in which a judge gets the calls of a run."""

from typing import NamedTuple

from labtools.records.calls import Call
from labtools.records.trace import Event

CLIENT = "client"  # the lane of all callers that are not part of the cluster


class Batch(NamedTuple):
    """What has happened in one interval."""

    events: list[tuple[Event, Call | None]]  # each message with its call
    begun: list[Call]
    ended: list[Call]
