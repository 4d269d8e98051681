"""Lab 6b: logs, and the steps of clients and followers, in the words of a report."""

from typing import Any

from labtools.author import Box, RowsPicture
from labtools.grading.checks.lab06.steps import (
    ME,
    Answered,
    AppendEntries,
    Entry,
    Log,
    Request,
    RequestVote,
    Seen,
)
from labtools.grading.checks.lab06.wording import ElectionWording, servers
from labtools.grading.checks.lab06b.model import shared
from labtools.grading.checks.lab06b.steps import (
    Deliver,
    GetVal,
    Release,
    Returned,
    Settle,
    SetVal,
    Take,
)

_CAPTION = (
    "The logs at the wrong step, as the steps require them. A box has an entry's term, key and"
    " value; it is solid if that server may take it for committed."
)


def _row(log: Log, commit: int) -> list[Box]:
    return [Box(f"t{it.term} {it}", it.term, solid=i <= commit) for i, it in enumerate(log, 1)]


class LogWording(ElectionWording):
    """The words of lab 6b."""

    def describe(self, state: Any) -> str:
        end = f"index {len(state.log)}, term {state.term_at(len(state.log))}"
        log = f"its log ends at {end}, and is committed up to {state.commit}"
        return f"{super().describe(state)}; {log if state.log else 'its log is empty'}"

    def picture(self, state: Any, history: list[tuple[Any, Seen]]) -> RowsPicture | None:
        step, seen = history[-1]
        log = state.log
        # The wrong step itself may be the first to show an entry of the server's own.
        for _, _, sent in seen.calls(AppendEntries):
            assert isinstance(sent, AppendEntries)
            if sent.term in state.unseen and sent.previous <= len(log) < sent.last:
                log += sent.entries[len(log) - sent.previous :]
        unsent = [it for it, term in state.writes if term in state.unseen]
        unsent += [step] if isinstance(step, SetVal) else []
        known = {entry[1:] for entry in log}
        log += tuple(
            Entry(state.term, it.key, it.value) for it in unsent if (it.key, it.value) not in known
        )
        rows = {f"server {ME}": _row(log, state.commit)}
        requests = [it for it, _ in history if isinstance(it, AppendEntries) and it.log]
        for it in requests[-1:]:
            if it.term >= state.term and shared(log, it.log) < max(len(log), len(it.log)):
                rows[f"server {it.sender}, the leader"] = _row(it.log, it.commit)
        return RowsPicture(_CAPTION, rows) if any(rows.values()) else None

    def request(self, request: Request) -> str:
        if isinstance(request, RequestVote):
            log = f"last entry {request.last_index} of term {request.last_term}"
        else:
            entries = ", ".join(f"t{entry.term} {entry}" for entry in request.entries)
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
                return f"its calls reach {servers(step.peers) if step.peers else 'no peer'}"
            case Take():
                return f"its calls reach {servers(step.peers)}, but the replies are slow"
            case Release():
                return "the slow replies arrive"
        return super().action(step)

    def answer(self, step: Any, seen: Seen) -> str:
        if isinstance(step, GetVal):
            return "False" if seen.reply is None else f"True, {seen.reply!r}"
        confirmed: dict[int, list[int]] = {}
        last = {
            it.peer: it.request.last
            for it in seen.events
            if isinstance(it, Answered) and isinstance(it.request, AppendEntries) and it.result
        }
        for peer, index in sorted(last.items()):
            confirmed.setdefault(index, []).append(peer)
        parts = [f"True up to {index} from {servers(ids)}" for index, ids in confirmed.items()]
        ends = (it for it in seen.events if isinstance(it, Returned))
        results = [f"SetVal({it.write.key}={it.write.value}) returns {it.result}" for it in ends]
        return "; ".join(filter(None, [*parts, super().answer(step, seen), *results]))
