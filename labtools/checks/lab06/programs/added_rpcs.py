"""Labs 6 to 6c: the calls between servers that the task does not have."""

import contextlib
import time
from collections.abc import Collection, Iterator

from google.protobuf.message import Message

from labtools.author import Call, Failed, Scene, Unobservable
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06.programs.server import described, offered, times_of
from labtools.rules.messages import build, numbers
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.requests import is_student, number_of
from labtools.rules.task import APPEND, VOTE, WRITES


def grant(pre_vote: Call) -> Message:
    """Return the True of a peer that is still in the term before the one that is asked for."""
    next_term = next(iter(numbers(pre_vote.requests[0])), 0)
    return build(pre_vote.method.output_type, max(next_term - 1, 0), True)


class Greetings:
    """The calls that a fault must let through if servers greet their peers before an election.

    A name does not tell a greeting from a heartbeat or replication under an added RPC, but the
    direction does: only a leader sends those. And no greeting passes until the servers have had
    time to stand without one, since it may spread a term, or hide a partition from a server that
    counts only the peers that answer.

    Args:
        candidates: the ids of the servers that are to stand. The time begins now.
    """

    def __init__(self, scene: Scene, candidates: Collection[int]) -> None:
        self._history = scene.history
        self._candidates = candidates
        self._vote = described(scene, VOTE)
        self._append = described(scene, APPEND)
        self._began = time.perf_counter()
        time_to_stand = max(times_of(scene).soon, 2 * scene.known(Habits).timeout)
        self._deadline = self._began + time_to_stand

    def includes(self, call: Call) -> bool:
        """Tell whether a call is a candidate's greeting, or a peer's call back to a candidate."""
        if call.method in (self._vote, self._append) or is_pre_vote(call):
            return False
        calls = [earlier for earlier in self._history.of(Call) if earlier.began > self._began]
        if call.began > self._deadline and self._is_campaigning(call.sender, calls):
            return True
        if not self._is_campaigning(call.receiver, calls):
            return False
        return any(self._waits_for(earlier, call) for earlier in calls)

    def _is_campaigning(self, lane: str, calls: list[Call]) -> bool:
        """Tell whether a server is one of the candidates, and has not led in these calls."""
        if number_of(lane) not in self._candidates:
            return False
        return not any(call.sender == lane and call.method is self._append for call in calls)

    def _waits_for(self, call: Call, call_back: Call) -> bool:
        """Tell whether the receiver of a call may need this call back to answer it."""
        if (call.sender, call.receiver) != (call_back.receiver, call_back.sender):
            return False
        if call.method.client_streaming or call.method.server_streaming:
            return False  # A stream may stay open for good.
        is_being_answered = bool(call.delivered) and not (call.answered or call.done)
        is_due = call.method is self._vote or call_back.began > self._deadline
        return is_being_answered and is_due


@contextlib.contextmanager
def awaiting_an_election(scene: Scene, candidates: Collection[int] = ()) -> Iterator[None]:
    """Judge nothing if no election comes, and the servers have called an RPC of their own instead.

    They may need a reply to it that the check cannot give, or a call that the check has lost.

    Args:
        candidates: the ids of servers that must each stand. By default any one server must.
    """
    began = time.perf_counter()
    try:
        yield
    except Failed:
        has_crashed = any(program.crashed or program.has_own_error for program in scene.programs)
        name = _called_in_place_of_a_vote(scene, began, candidates)
        if has_crashed or not name:
            raise
        raise Unobservable(
            f"the server calls {name} and sends no RequestVote, and this check cannot answer"
            f" {name}; if that is a pre-vote, the task of lab 6 has the form that it can answer"
        ) from None


def _called_in_place_of_a_vote(scene: Scene, since: float, candidates: Collection[int]) -> str:
    """Return the name of an added RPC that a candidate, or else the cluster, is held up by."""
    calls = [call for call in scene.history.of(Call) if call.began > since]
    own = [call for call in calls if is_student(call.sender) and not is_pre_vote(call)]
    if not candidates:
        return _added_rpc_without_a_vote(scene, own)
    for candidate in candidates:
        of_candidate = [call for call in own if number_of(call.sender) == candidate]
        if name := _added_rpc_without_a_vote(scene, of_candidate):
            return name
    return ""


def _added_rpc_without_a_vote(scene: Scene, calls: list[Call]) -> str:
    """Return the name of an added RPC among these calls, unless one of them is a RequestVote."""
    names = offered(scene)
    if any(names.get(call.method) == VOTE for call in calls):
        return ""
    unnamed = (call.method.name for call in calls if call.method not in names)
    return next((name for name in unnamed if name not in WRITES), "")
