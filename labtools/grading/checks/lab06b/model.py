"""Lab 6b: follow a real server through the states of spec.py, as the model of lab 6 does.

It also tolerates a few shortcuts that the task does not mention, and that lose no entry.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from labtools.author import Case, Unobservable, Wrong
from labtools.grading.checks.lab06.model import Elections, accuse, narrow, possible
from labtools.grading.checks.lab06.spec import LEADER
from labtools.grading.checks.lab06.steps import (
    Answered,
    AppendEntries,
    Asked,
    Called,
    RequestVote,
    Seen,
    Votes,
    allowed,
)
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.blame import (
    EARLY_FOLLOWER,
    INHERITED_COMMIT,
    LogBlame,
    exposure,
)
from labtools.grading.checks.lab06b.spec import Why
from labtools.grading.checks.lab06b.state import State, holders, index_in, shared, text_of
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


class Replication(Elections):
    """The model of lab 6b."""

    blame: LogBlame = LogBlame()
    has_compared_the_index_first = False

    def allowed(self, state: Any, server: Any, step: Any) -> Iterator[tuple[Any, Any, Any]]:
        for why, output, after in allowed(server, step):
            yield why, output, after
            if not isinstance(step, AppendEntries) or not isinstance(why, Why):
                continue
            # It may commit past this request, as far as its entries are indeed the leader's.
            if (commit := min(step.commit, shared(after.log, step.log))) > after.commit:
                yield why, output, replace(after, commit=commit)
            if output[1] and not state.judges(INHERITED_COMMIT):  # The peers then keep those too.
                yield why, output, replace(after, commit=max(after.commit, step.last))
            if why is Why.OTHER_TERM:  # The entry that has another term is a dead leader's.
                yield why, output, replace(after, log=after.log[: step.previous - 1])
            if step.term == server.term and step.last < state.confirmed:  # It was overtaken.
                yield why, (step.term, False), server

    def begin(self, state: Any, step: Any, seen: Seen) -> None:
        server = state.server
        match step:
            case SetVal():
                # It may have won its election, though no heartbeat has shown that yet.
                leads = any((it.role, it.term) == (LEADER, state.term) for it in possible(state))
                state.writes |= {(step, state.term * leads)}
                state.waited = ""
                end = min(len(it.log) + len(it.writes) for it in state.possible)
                # The replies so far have come before this entry, whatever its index will be.
                state.heard = frozenset((peer, min(last, end)) for peer, last in state.heard)
                narrow(state, lambda s: [replace(s, writes=s.writes | {(step.key, step.value)})])
            case Deliver() | Take():
                state.waited = type(step).__name__
            case Restart():
                state.behind, state.waited = frozenset({step.peer}), "Restart"
            case Votes() if step.may_lead:
                state.behind = frozenset(
                    i for i, n in enumerate(step.lengths) if n < len(server.log)
                )
                state.told = state.heard = frozenset()
                state.is_cut_off, state.has_lost, state.waited = False, False, ""
        if isinstance(step, Deliver | Take | Settle | GetVal | Restart):
            state.has_lost |= len(getattr(step, "peers", ())) < len(state.peers)
        super().begin(state, step, seen)

    def take(self, state: Any, event: Any) -> None:
        if isinstance(event, Returned):
            self._returned(state, event)
        else:
            super().take(state, event)

    def end(self, before: Any, state: Any, step: Any, seen: Seen) -> None:
        super().end(before, state, step, seen)
        if isinstance(step, GetVal):
            self._read(state, step, seen.reply)
        elif isinstance(step, Settle):
            self._settled(before, state, step, seen)
        elif isinstance(step, Deliver | Release):
            # A leader could have committed too early only if it has something left to commit.
            is_left = state.commit < len(state.log) or state.server.writes
            is_open = state.server.role == LEADER and is_left
            has_replies = seen.of(Answered) or isinstance(step, Deliver)
            state.shown *= bool(is_open and has_replies)
            pending = {it for it, term in state.writes if term == state.term}
            if is_open and pending - {it for it, result in state.results if result}:
                state.shown += (Case(rules.TRUE_AFTER_COMMIT, "not before"),)

    def asked(self, state: Any, event: Asked) -> None:
        _, request, reply = event
        confirmed = state.confirmed if request.term <= state.term else 0
        is_by_index = all(it.index_first for it in state.possible)
        try:
            super().asked(state, event)
        except Wrong as wrong:
            # Two unseen elections can make a right refusal look like a vote by index.
            wrong.certain &= not (is_by_index and isinstance(request, RequestVote))
            raise
        if isinstance(request, RequestVote) and reply.result:
            ends = (it.term_at(len(it.log)) for it in state.possible)
            self.has_compared_the_index_first |= request.last_term < min(ends)
        is_taken = isinstance(request, AppendEntries) and reply.result
        # Only a read shows what it has committed.
        state.shown = tuple(it for it in state.shown if it.rule != rules.CONFIRMED_ONLY)
        state.confirmed = max(confirmed, request.last) if is_taken else confirmed  # type: ignore[union-attr]

    def stood(self, state: Any, called: Called) -> None:
        ballot: Any = called.request
        is_new = ballot.term > state.term
        super().stood(state, called)
        if is_new:
            end, state.confirmed = (ballot.last_index, ballot.last_term), 0
            if not narrow(state, lambda s: [s] * ((len(s.log), s.term_at(len(s.log))) == end)):
                accuse(state, self.blame.wrong_ballot(state, ballot))

    def answered(self, state: Any, event: Answered) -> None:
        super().answered(state, event)
        if isinstance(event.request, AppendEntries) and event.result:
            state.earlier |= {(event.peer, event.request.last)}
            if event.request.term == state.term:
                state.heard |= {(event.peer, max(len(it.log) for it in state.possible))}
            state.behind -= {event.peer}
            # No leader can lack what every server has, whatever its term is (§5.4.2).
            index, server = event.request.last, state.server
            if index > state.commit and len(holders(server.match, index)) == state.size:
                state.possible += tuple(replace(it, commit=index) for it in state.possible)

    def beat(self, state: Any, called: Called) -> None:
        super().beat(state, called)
        request: Any = called.request
        if (state.server.role, state.server.term) != (LEADER, request.term):
            return
        piece = replace(request, commit=0)
        if not narrow(state, lambda s: [s] * (s.role != LEADER or s.may_send(piece))):
            raise self.blame.wrong_entries(state, request)
        how = f"it sends the commit index {request.commit}"
        self._committed(state, lambda s: request.commit, how, is_exact=True)
        state.told |= {(called.peer, request.commit)}

    def _committed(
        self, state: State, index_of: Callable[[Any], int], how: str, is_exact: bool = False
    ) -> None:
        """Take a sign that the server has committed an entry, whose index depends on its state."""
        if not (index := next(filter(None, map(index_of, state.possible)), 0)):
            return
        wrong = self.blame.early_commit(state, index, how, is_exact)

        def after(server: Any) -> list[Any]:
            # If it is known to commit early, the peers keep what it takes for committed.
            is_early = server.role == LEADER and not state.judges(wrong.case)
            at, most = index_of(server), len(server.log) if is_early else server.commit
            return [replace(server, commit=max(at, server.commit))] * (0 < at <= most)

        if not narrow(state, after):
            accuse(state, wrong)

    def _returned(self, state: State, event: Returned) -> None:
        write, term = event.write, dict(state.writes).get(event.write)
        if term is None:
            raise Unobservable("no step has begun this write")
        name, pair = f"SetVal({text_of(write)})", (write.key, write.value)
        leads = (state.server.role, state.server.term) == (LEADER, term)
        case = self.blame.write_case(state)
        if event.error and (leads or not term):
            raise Wrong(case, f"an answer to {name}", event.error, fault=event.error)
        state.results |= {(write, event.result)}
        if not event.result:
            narrow(state, lambda s: [s if leads else replace(s, writes=s.writes - {pair})])
        elif event.is_stored and leads:
            narrow(state, lambda s: [s] * (pair not in s.writes))
            self._committed(state, lambda s: index_in(s.log, *pair), f"{name} returns True")
        elif not narrow(state, lambda s: [s] * s.may_return_true(*pair)):
            accuse(state, self.blame.early_true(state, write, term))

    def _read(self, state: State, step: GetVal, value: str | None) -> None:
        def having(server: Any) -> list[Any]:  # The fewest entries leave all else open.
            return [it for _, found, it in server.get_val(step.key) if found == value][:1]

        said = f"GetVal({step.key}) returns {'False' if value is None else value or 'True'}"
        if value == "":
            case, expected = Case(rules.READS, "True"), "False for a key without a value"
            accuse(state, Wrong(case, expected, said))
            value, state.shown = None, ()
        pair = step.key, value
        if narrow(state, having):
            is_due = 0 < state.index_of(step.key, step.until) <= state.server.commit
            if is_due and value != step.until:
                expected = f"the committed value of {step.key}, {step.until}, within 3 s"
                raise Wrong(self.blame.read_case(state, step), expected, said, certain=False)
            if exposure(state.suspects) and state.judges(EARLY_FOLLOWER) and not value:
                state.shown += (Case(rules.CONFIRMED_ONLY),)
            return
        if pair in state.server.writes and state.server.role == LEADER:
            narrow(state, lambda s: [s] * (pair not in s.writes))
        state.shown = ()
        if (index := state.index_of(*pair)) > state.commit:
            self._committed(state, lambda s: index_in(s.log, *pair), said)
        elif (
            index or not value or state.judges(EARLY_FOLLOWER)
        ):  # Else it was applied and replaced.
            raise self.blame.wrong_value(state, step, value, said)

    def _settled(self, before: State, state: State, step: Settle, seen: Seen) -> None:
        write, true = step.write, Case(rules.TRUE_AFTER_COMMIT, "after the commit")
        index = state.index_of(write.key, write.value)
        know = holders(state.told, index) & holders(state.server.match, index)
        is_told = index and know >= {*step.peers}
        if is_told and (dict(state.results).get(write) or before.waited or not state.judges(true)):
            return
        called = {it.peer for it in seen.calls(AppendEntries) if it.time > seen.began}
        is_deposed = state.term != before.term and state.shown[-1].rule != rules.REPAIRS
        # A leader may call a peer again only after the next election, which that peer brings about.
        state.is_cut_off = before.has_lost and not called >= {*step.peers}
        if state.is_cut_off or is_deposed or (write, before.term) not in state.writes:
            state.shown = ()
        else:
            raise self.blame.unsettled(state, state.shown[-1], step, seen)
