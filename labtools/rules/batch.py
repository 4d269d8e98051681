"""The form in which the rules get the calls of a run."""

from typing import NamedTuple

from labtools.author import Call
from labtools.grading.common.trace import Event

CLIENT = "client"  # the lane of all callers that are not part of the cluster


class Batch(NamedTuple):
    """What has happened in one interval."""

    events: list[tuple[Event, Call | None]]  # each message with its call
    begun: list[Call]
    ended: list[Call]
