"""Name a message in flight by its kind, its sender and its receiver.

Unlike its number, such a name stays the same when the program is edited.
"""

from collections.abc import Iterable
from typing import NamedTuple, Protocol

from labtools.records.batch import CLIENT
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.requests import number_of
from labtools.simulation.cluster.calls import Call
from labtools.simulation.stepping.frames import Impossible

PRE_VOTE = "PreVote"
REPLY = " reply"  # ends the kind of a reply


class _InFlight(Protocol):
    @property
    def kind(self) -> str: ...

    @property
    def sender(self) -> str: ...

    @property
    def receiver(self) -> str: ...

    @property
    def is_held(self) -> bool: ...


def kind_of(call: Call, is_reply: bool) -> str:
    """Return the task's name for the RPC, as in "RequestVote" or "RequestVote reply"."""
    name = PRE_VOTE if is_pre_vote(call) else call.name
    return name + REPLY if is_reply else name


def id_of(lane: str) -> int | str:
    """Return what a test calls the sender or the receiver of a message."""
    return lane if lane == CLIENT else number_of(lane)


class Choice(NamedTuple):
    """The message that an action is about. Each method takes the name of that action."""

    kind: str
    sender: str
    receiver: str
    place: int = 0  # among the messages with that name: 0 is the oldest, and -1 the newest

    @classmethod
    def of[Message: _InFlight](
        cls, message: Message, messages: Iterable[Message], action: str
    ) -> Choice:
        choice = cls(message.kind, message.sender, message.receiver)
        alike = choice._alike(messages, action)
        if message not in alike:
            raise Impossible(f"that message is {'already' if message.is_held else 'not'} held")
        place = alike.index(message)
        is_newest = 0 < place == len(alike) - 1
        return choice._replace(place=-1 if is_newest else place)

    def among[Message: _InFlight](self, messages: Iterable[Message], action: str) -> Message:
        alike = self._alike(messages, action)
        if -len(alike) <= self.place < len(alike):
            return alike[self.place]
        name = f"{self.kind} from {self.sender} to {self.receiver}"
        with_index = f" with the index {self.place}" if alike else ""
        raise Impossible(f"there is no {name}{with_index} to {action}")

    def _alike[Message: _InFlight](self, messages: Iterable[Message], action: str) -> list[Message]:
        name = self.kind, self.sender, self.receiver
        alike = [each for each in messages if (each.kind, each.sender, each.receiver) == name]
        if action in ("hold", "release"):
            return [message for message in alike if message.is_held == (action == "release")]
        return alike
