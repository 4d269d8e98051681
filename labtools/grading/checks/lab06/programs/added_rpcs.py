"""Labs 6 to 6c: the calls between servers that the task does not have."""

import contextlib
import time
from collections.abc import Iterator

from google.protobuf.message import Message

from labtools.author import Call, Failed, Scene, Unobservable
from labtools.grading.checks.lab06.programs.server import offered
from labtools.rules.messages import build, numbers
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.requests import is_student
from labtools.rules.task import VOTE, WRITES


def grant(pre_vote: Call) -> Message:
    """Return the True of a peer that is still in the term before the one that is asked for."""
    next_term = next(iter(numbers(pre_vote.requests[0])), 0)
    return build(pre_vote.method.output_type, max(next_term - 1, 0), True)


@contextlib.contextmanager
def awaiting_an_election(scene: Scene) -> Iterator[None]:
    """Judge nothing if no election comes, and the servers have called an RPC of their own instead.

    They may need a reply to it that the check cannot give, or a call that the check has lost.
    """
    began = time.perf_counter()
    try:
        yield
    except Failed:
        has_crashed = any(program.crashed or program.has_own_error for program in scene.programs)
        name = _called_in_place_of_a_vote(scene, began)
        if has_crashed or not name:
            raise
        raise Unobservable(
            f"the server calls {name} and sends no RequestVote, and this check cannot answer"
            f" {name}; if that is a pre-vote, the task of lab 6 has the form that it can answer"
        ) from None


def _called_in_place_of_a_vote(scene: Scene, since: float) -> str:
    """Return the name of an added RPC that servers have called, unless they have also stood."""
    names = offered(scene)
    calls = [call for call in scene.history.of(Call) if call.began > since]
    own = [call for call in calls if is_student(call.sender) and not is_pre_vote(call)]
    if any(names.get(call.method) == VOTE for call in own):
        return ""
    unnamed = (call.method.name for call in own if call.method not in names)
    return next((name for name in unnamed if name not in WRITES), "")
