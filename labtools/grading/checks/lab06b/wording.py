"""Lab 6b: logs, and the steps of clients and followers, in the words of a report."""

from typing import Any

from labtools.author import Box, RowsPicture
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.steps import Answered, AppendEntries, Request, RequestVote, Seen
from labtools.grading.checks.lab06.wording import ElectionWording, servers
from labtools.grading.checks.lab06b.state import Log, text_of
from labtools.grading.checks.lab06b.steps import (
    Deliver,
    GetVal,
    Release,
    Restart,
    Returned,
    Settle,
    SetVal,
    Take,
)

_CAPTION = (
    "The logs at the wrong step, as the steps require them. t2 x=5 is an entry of term 2 that"
    " sets x to 5. A box is solid if that server may treat it as committed, and open otherwise."
)


def _row(log: Log, commit: int, keys: set[str]) -> list[Box]:
    return [
        Box(f"t{it.term} {text_of(it)}", it.term, solid=index <= commit, marked=it.key in keys)
        for index, it in enumerate(log, 1)
    ]


class LogWording(ElectionWording):
    """The words of lab 6b."""

    def describe(self, state: Any) -> str:
        end = f"index {len(state.log)}, term {state.log[-1].term if state.log else 0}"
        log = f"its log ends at {end}, and is committed up to {state.commit}"
        return f"{super().describe(state)}; {log if state.log else 'its log is empty'}"

    def picture(self, state: Any, history: list[tuple[Any, Seen]]) -> RowsPicture | None:
        (step, seen), log = history[-1], state.log
        # The wrong step itself may be the first to show an entry of the server's own.
        sent: list[Any] = [it.request for it in seen.calls(AppendEntries)]
        for it in sent:
            if it.term == state.server.term and it.previous <= len(log) < it.last:
                log += it.entries[len(log) - it.previous :]
        logs = {f"server {ME}": (log, state.commit)}
        for it in [it for it, _ in history if isinstance(it, AppendEntries)][-1:]:
            if it.term >= state.term and it.log != log:
                logs[f"server {it.sender}, the leader"] = it.log, it.commit
        # Logs that lack the entry in question would mislead.
        keys = {it.write.key for it in seen.events if isinstance(it, Returned) and it.result}
        subject = step.write if isinstance(step, Settle) else step
        keys |= {subject.key} if isinstance(subject, SetVal | GetVal) else set()
        drawn = {entry.key for each, _ in logs.values() for entry in each}
        if not drawn or not keys <= drawn:
            return None
        return RowsPicture(_CAPTION, {title: _row(*each, keys) for title, each in logs.items()})

    def request(self, request: Request) -> str:
        if isinstance(request, RequestVote):
            log = f"last entry {request.last_index} of term {request.last_term}"
        else:
            entries = ", ".join(f"t{entry.term} {text_of(entry)}" for entry in request.entries)
            previous = f"{request.previous} of term {request.previous_term}"
            log = (
                f"after {previous if request.previous else 0}, [{entries}], commit {request.commit}"
            )
        return f"{super().request(request)[:-1]}, {log})"

    def action(self, step: Any) -> str:
        match step:
            case SetVal():
                return f"SetVal({step.key}={step.value}) begins"
            case GetVal():
                return f"GetVal({step.key})"
            case Deliver() | Settle():
                text = f"its calls reach {servers(step.peers) if step.peers else 'no peer'}"
                if isinstance(step, Deliver):
                    return text + f", but no entry after {step.up_to}" * bool(step.up_to)
                return text + "; the others are silent" * step.is_silent
            case Restart():
                return f"server {step.peer} is restarted, with an empty log"
            case Take():
                return f"its calls reach {servers(step.peers)}, but the replies are slow"
            case Release():
                return "the slow replies arrive"
        return super().action(step)

    def answer(self, step: Any, seen: Seen) -> str:
        if isinstance(step, GetVal):
            return "False" if seen.reply is None else f"True, {seen.reply!r}"
        confirmed: dict[int, list[int]] = {}
        taken = (it for it in seen.of(Answered) if it.result)
        last = dict(sorted((it.peer, getattr(it.request, "last", 0)) for it in taken))
        for peer, index in sorted(last.items()):
            if index:
                confirmed.setdefault(index, []).append(peer)
        parts = [f"True up to {index} from {servers(ids)}" for index, ids in confirmed.items()]
        ends = seen.of(Returned)
        results = [f"SetVal({it.write.key}={it.write.value}) returns {it.result}" for it in ends]
        return "; ".join(filter(None, [*parts, super().answer(step, seen), *results]))
