"""Lab 6: a state, and a step with its answer, in the words of a report."""

from collections.abc import Sequence
from typing import Any

from labtools.author import Wording
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.steps import (
    AppendEntries,
    GetLeader,
    Lines,
    Listen,
    Outdate,
    Pause,
    Repeat,
    Request,
    RequestVote,
    Seen,
    Suspend,
    Timeout,
    Votes,
)


def servers(ids: Sequence[int]) -> str:
    """Return "server 0", or "servers 0, 2"."""
    return f"server {ids[0]}" if len(ids) == 1 else f"servers {', '.join(map(str, ids))}"


class ElectionWording(Wording):
    """The words of lab 6."""

    def describe(self, state: State) -> str:
        it = state.doubted or state.server
        vote = {None: "has not voted", ME: "has voted for itself"}.get(it.voted_for)
        text = f"server {ME}, in a cluster of {it.size}, is a {it.role} of term {it.term}"
        return f"{text}, and {vote or f'has voted for server {it.voted_for}'}"

    def request(self, request: Request) -> str:
        who = "candidate" if isinstance(request, RequestVote) else "leader"
        return f"{type(request).__name__}(term {request.term}, {who} {request.sender})"

    def line(self, step: Any, seen: Seen) -> str:
        answer = "no answer" if seen.error else self.answer(step, seen)
        return f"{self.action(step)} -> {answer}" if answer else self.action(step)

    def action(self, step: Any) -> str:
        match step:
            case RequestVote() | AppendEntries():
                return self.request(step)
            case Repeat():
                again = "with a higher term each time" if step.rises else "again and again"
                return f"{self.request(step.request)} comes {again}"
            case Votes():
                kinds = {"True from": step.granted, "False from": step.refused}
                kinds["an error from"] = step.lost
                told = "; ".join(f"{what} {servers(ids)}" for what, ids in kinds.items() if ids)
                return f"its RequestVote of term {step.term} gets {told}"
            case Listen():
                kinds = {"get no reply from": step.silent, "fail at": step.lost}
                told = "".join(f"{what} {servers(ids)}" for what, ids in kinds.items() if ids)
                traffic = f", while {self.request(step.traffic)} comes" if step.traffic else ""
                return f"for {step.seconds:.1f} s its heartbeats {told or 'get True'}{traffic}"
            case Pause():
                return f"nothing comes for {step.seconds * 1000:.0f} ms"
            case Outdate():
                return f"its calls get the reply (term {step.term}, False)"
            case Suspend():
                return f"Suspend({step.seconds})"
        fixed = {Timeout: "nothing comes", GetLeader: "GetLeader()", Lines: "read its output"}
        return fixed[type(step)]

    def answer(self, step: Any, seen: Seen) -> str:
        if isinstance(step, Request):
            return f"(term {seen.reply.term}, {seen.reply.result})"
        if isinstance(step, GetLeader):
            return "no server" if seen.reply is None else f"server {seen.reply}"
        # Of its calls, only the kind matters that the step waits for, and a heartbeat in its place.
        waits = isinstance(step, Timeout | Pause | Suspend | Repeat | Outdate)
        calls = seen.calls(RequestVote if waits else AppendEntries)
        calls = calls or ([] if isinstance(step, Pause) else seen.calls(AppendEntries))
        calls = [it for it in calls if it.time > seen.began]
        return f"it sends {self.request(calls[-1].request)}" if calls else ""
