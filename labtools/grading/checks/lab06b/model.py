"""Lab 6b as a state machine: the log and the store, added to the model of lab 6.

The model never knows the server's commit index, only its bounds. A store may lag between them, but
never goes back. A leader may add entries without a key, send its log in any pieces, and send them
again; the model learns each new entry from the first request that carries it.
"""

from dataclasses import replace
from typing import Any

from labtools.author import Case, Unobservable, Wrong
from labtools.grading.checks.lab06.model import Allowed, Elections
from labtools.grading.checks.lab06.rules import STALE
from labtools.grading.checks.lab06.state import LEADER
from labtools.grading.checks.lab06.steps import (
    Answered,
    AppendEntries,
    Called,
    RequestVote,
    Seen,
    Votes,
)
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.rules import CRASH, DIVERGENCE, LOSS
from labtools.grading.checks.lab06b.state import State, shared
from labtools.grading.checks.lab06b.steps import (
    Deliver,
    GetVal,
    Release,
    Returned,
    Settle,
    SetVal,
    Take,
)

_DELICATE = [rules.KEEPS, rules.CONFLICTS, STALE]  # A walk tries their steps in this order.
_EARLY_FOLLOWER = Case(rules.NEEDS_MAJORITY, "as a follower")


def _compare(a: int, b: int) -> int:
    """Return -1, 0 or 1 if `a` is less than, equal to or greater than `b`."""
    if a == b:
        return 0
    return 1 if a > b else -1


def _end(state: State) -> str:
    return f"its log ends at index {len(state.log)}, term {state.term_at(len(state.log))}"


def _is_confirmed_first(index: int, write: SetVal, seen: Seen) -> bool:
    """Tell whether a peer has confirmed the entry at an index before its write has ended."""
    for it in seen.events:
        if isinstance(it, Returned) and it.write == write:
            return False
        if isinstance(it, Answered) and getattr(it.request, "last", 0) >= index:
            return True
    return False


class Replication(Elections):
    """The model of lab 6b."""

    # The follower (R5, R7, R9)

    def allowed_append(self, state: Any, request: AppendEntries) -> Allowed:
        index, load = request.previous, "entries" if request.entries else "no entries"
        if (term := state.term_at(index)) != request.previous_term:
            rule = rules.NO_GAP if term is None else rules.PREVIOUS_TERM
            why = _end(state) if term is None else f"its entry {index} is of term {term}"
            return Allowed(Case(rule, load), {False}, why, DIVERGENCE, blamed=state.delicate)
        confirmed = state.confirmed if state.leader is not None else 0
        if shared(state.log[index:], request.entries) < min(len(state.log), request.last) - index:
            case = Case(rules.CONFLICTS, "entries")
        elif index < len(state.log):
            case = Case(rules.KEEPS, f"{load}, {'again' if index < confirmed else 'first'}")
        else:
            case = Case(rules.APPLIES, load)
        # To refuse a request that a longer one has overtaken does no harm.
        results = {True, False} if request.last < confirmed else {True}
        why = f"it has entry {index} of term {term}" if index else "every log has the index 0"
        harm = LOSS if 0 < index <= max(confirmed, state.due) else ""
        return Allowed(case, results, why, harm, blamed=state.delicate)

    def appended(self, state: Any, request: AppendEntries, result: bool, now: float) -> State:
        case = self.allowed_append(state, request).case
        confirmed = state.confirmed if state.leader is not None else 0
        exposed = self._exposure(state, request) or state.exposed
        state = super().appended(state, request, result, now)
        if result:
            if shared(state.log[request.previous :], request.entries) < len(request.entries):
                case = Case(rules.CONFLICTS, "entries") if state.unseen else case
                log = state.log[: request.previous] + request.entries
                state = replace(state, log=log, unseen=frozenset())
            state = replace(state, due=max(state.due, min(request.commit, request.last)))
            state, confirmed = self._note_delicate(state, case), max(confirmed, request.last)
        # To go past this request is safe, as far as the entries are indeed the leader's.
        commit = max(state.commit, min(request.commit, shared(state.log, request.log)))
        return replace(state, commit=commit, confirmed=confirmed, exposed=exposed)  # type: ignore[no-any-return]

    def _exposure(self, state: State, request: AppendEntries) -> Case | None:
        """Return a case if a request leaves a dead leader's entry below its commit index."""
        same = shared(state.log, request.log)
        fits = state.term_at(request.previous) == request.previous_term
        if same < min(len(state.log), request.commit) and not (fits and request.last > same):
            return Case(rules.CONFIRMED_ONLY, "accepted" if fits else "refused")
        return None

    def _note_delicate(self, state: State, case: Case) -> State:
        known = [it for it in (state.delicate, case) if it and it.rule in _DELICATE]
        latest = max(reversed(known), key=lambda it: _DELICATE.index(it.rule), default=None)
        return replace(state, delicate=latest)

    # Votes (R10)

    def allowed_vote(self, state: Any, request: RequestVote) -> Allowed:
        allowed = super().allowed_vote(state, request)
        own = state.term_at(len(state.log)), len(state.log)
        other = request.last_term, request.last_index
        if state.voted_for is not None or (own == other and not state.unseen):
            return allowed
        by_term, by_index = other >= own, other[::-1] >= own[::-1]
        # The task accepts votes that compare the index first. A server must keep to one rule.
        results = {None: {by_term, by_index}, False: {by_term}, True: {by_index}}[state.by_index]
        if state.unseen or (other[1] == own[1] and state.by_index is not False):
            results = results | {False}
        if own == other:
            return allowed._replace(results=results)
        order = [_compare(a, b) for a, b in zip(other, own, strict=True)]
        why = f"{_end(state)}, so the candidate's is {'as new' if by_term else 'older'}"
        case, harm = Case(rules.UP_TO_DATE, str(order)), "" if by_term or by_index else LOSS
        return Allowed(case, results, why, harm, certain=not by_term, blamed=state.delicate)

    def voted(self, state: Any, request: RequestVote, result: bool, now: float) -> Any:
        own = state.term_at(len(state.log)), len(state.log)
        other = request.last_term, request.last_index
        if state.voted_for is None and not state.unseen:
            if result != (other >= own):
                state = replace(state, by_index=True)
            elif result != (other[::-1] >= own[::-1]):
                state = replace(state, by_index=False)
        return super().voted(state, request, result, now)

    def stood(self, state: Any, called: Called) -> Any:
        ballot: Any = called.request
        if ballot.term > state.term:
            index, case = len(state.log), Case(rules.UP_TO_DATE, "own ballot")
            end = ballot.last_index, ballot.last_term
            if end == (index, state.term_at(index)):
                state = replace(state, unseen=frozenset())
            elif state.judges(case) and not (end[0] > index and end[1] in state.unseen):
                expected = f"its RequestVote says that {_end(state)}"
                seen = f"it says index {end[0]}, term {end[1]}"
                raise Wrong(state.delicate or case, expected, seen, symptom=case)
        return super().stood(state, called)

    # The leader (R2 to R4, R8)

    def lead(self, state: Any) -> Any:
        earlier, unseen = state.earlier | state.match, state.unseen | {state.term}
        state = replace(state, match=frozenset(), told=frozenset(), earlier=earlier, unseen=unseen)
        return super().lead(replace(state, exposed=None))

    def beat(self, state: Any, called: Called) -> Any:
        was_leader = (state.role, state.term) == (LEADER, called.request.term)
        state, request = super().beat(state, called), called.request
        assert isinstance(request, AppendEntries)
        # The request that shows a new leader has been judged inside, as that of a leader.
        if not was_leader or request.previous > len(state.log):
            return state
        if state.term_at(request.previous) != request.previous_term:
            seen = f"it names the term {request.previous_term} for entry {request.previous}"
            raise self._changed(state, request.previous, seen)
        for index, entry in enumerate(request.entries, request.previous + 1):
            if index > len(state.log):
                state = self._extended(state, entry)
            elif entry != state.log[index - 1]:
                seen = f"it sends {entry} of term {entry.term} as entry {index}"
                raise self._changed(state, index, seen, is_replaced=True)
        state = self._committed(
            state, request.commit, f"it sends the commit index {request.commit}"
        )
        return replace(state, told=state.told | {(called.peer, request.commit)})

    def _changed(self, state: State, index: int, seen: str, is_replaced: bool = False) -> Wrong:
        """Return the failure of a leader whose requests contradict its log."""
        case = Case(rules.SENDS, "its log")
        if index < 1:
            return Wrong(case, "an empty log ends at index 0 and term 0", seen)
        entry = state.log[index - 1]
        expected = f"entry {index} of its log is {entry} of term {entry.term}"
        if (
            is_replaced
            and index > state.commit
            and (entry.term == state.term or not state.delicate)
        ):
            return Wrong(Case(rules.ENTRIES_WAIT, "stays"), expected, seen, harm=DIVERGENCE)
        return Wrong(state.delicate or case, expected, seen, symptom=case)

    def _extended(self, state: State, entry: Any) -> State:
        """Add an entry of the server's own, which a request shows for the first time."""
        written = {(it.key, it.value) for it, _ in state.writes}
        if entry.key and not any(key == entry.key for key, _ in written) and not entry.value:
            raise Wrong(
                Case(rules.READS, "no entry"), "GetVal adds no entry", f"one for {entry.key}"
            )
        is_new = not entry.key or entry[1:] in written and not state.index_of(*entry[1:])
        if not is_new or entry.term not in state.unseen:
            case = Case(rules.SENDS, "new entries")
            expected = f"{_end(state)}; a new write follows once, with the term {state.term}"
            seen = f"it sends {entry} of term {entry.term} as entry {len(state.log) + 1}"
            raise Wrong(state.delicate or case, expected, seen, symptom=case)
        return replace(state, log=(*state.log, entry))

    def answered(self, state: Any, event: Answered) -> Any:
        request = event.request
        if not isinstance(request, AppendEntries) or not event.result:
            return super().answered(state, event)
        pair = {(event.peer, request.last)}
        if (state.role, state.term) != (LEADER, request.term):
            return replace(state, earlier=state.earlier | pair)
        state = replace(state, match=state.match | pair, heard=state.heard | {event.peer})
        for index in range(min(request.last, len(state.log)), state.commit, -1):
            count = len(state.holders(index))
            if count >= state.majority and state.term_at(index) == state.term:
                return replace(state, commit=index, due=index)
            if count == state.size:  # No leader can lack what every server has (§5.4.2).
                return replace(state, commit=index)
        return state

    def _committed(self, state: State, index: int, how: str) -> State:
        """Judge a sign that the server has committed an entry; if it may not, tell the cause."""
        if index <= state.commit:
            return state
        have, why = state.holders(index), ""
        if state.role != LEADER and (state.leader is not None or not state.led):
            case, why = state.exposed or _EARLY_FOLLOWER, "no leader has committed that entry"
        elif len(have) >= state.majority:
            case = Case(rules.OWN_TERM, "entry")
            why = f"no majority has an entry of term {state.term}, so another leader can replace it"
        elif len(have | state.holders(index, state.earlier)) >= state.majority:
            case = Case(rules.OWN_TERM, "reply")
            why = f"only {len(have)} of {state.size} servers have it; replies of an earlier term"
            why += " were about other entries"
        elif len(have | state.heard) >= state.majority:
            case = Case(rules.OWN_REQUEST)
        else:
            case = Case(rules.NEEDS_MAJORITY, "as a leader")
        if not state.judges(case):  # The peers then keep what the server takes for committed.
            is_known = state.role == LEADER and index <= len(state.log)
            return replace(state, commit=index) if is_known else state
        why = why or f"in this term, only {len(have)} of {state.size} servers are known to have it"
        raise Wrong(case, f"entry {index} is not committed: {why}", how, harm=LOSS)

    def _settle_case(self, state: State, step: Settle) -> Case:
        if state.behind & {*step.peers} - {peer for peer, _ in state.match}:
            return Case(rules.REPAIRS)
        if len(step.peers) < len(state.peers):
            return Case(rules.BARE_MAJORITY)
        return Case(rules.ENTRIES_WAIT, state.waited) if state.waited else Case(rules.SENDS)

    def _after_settle(self, before: State, state: State, step: Settle, seen: Seen) -> State:
        write, case = step.write, self._settle_case(before, step)
        name, index = f"{write.key}={write.value}", state.index_of(write.key, write.value)
        have = state.holders(index) if index else set()
        told = state.holders(index, state.told) if index and state.told else set()
        result = dict(state.results).get(write)
        true = Case(rules.TRUE_AFTER_COMMIT, "after the commit")
        if told >= {*step.peers} and (result or before.waited or not state.judges(true)):
            return state
        called = {it.peer for it in seen.calls(AppendEntries) if it.time > seen.began}
        is_cut_off = before.waited and not called >= {*step.peers}
        is_deposed = state.term != before.term and case.rule != rules.REPAIRS
        if before.role != LEADER or (write, before.term) not in state.writes:
            raise Unobservable("the write was not made in this leader's term")
        if is_cut_off or is_deposed:  # The task does not say what follows a failed call.
            raise Unobservable("the leader has stopped calling its peers")
        if lacking := {*step.peers} - have:
            expected = f"the leader sends {name} to server {min(lacking)}"
            raise Wrong(case, expected, "that server never gets it", certain=False)
        if not result and not told >= {*step.peers}:
            expected = f"{name} is committed: {len(have)} of {state.size} servers have it"
            raise Wrong(case, expected, "the commit index stays below it", certain=False)
        if not result and not _is_confirmed_first(index or 0, write, seen):
            expected = f"SetVal({name}) waits while the leader sends its entry"
            raise Wrong(case, expected, "it returns False before any peer has it", certain=False)
        if not result:
            seen_text = (
                "it still waits, a second after the store has the value"
                if result is None
                else "it returns False"
            )
            raise Wrong(
                true, f"SetVal({name}) returns True after its commit", seen_text, certain=False
            )
        expected = f"the leader sends the commit index {index} to its peers"
        raise Wrong(Case(rules.APPLIES, "told"), expected, "a lower one", certain=False)

    # Clients (R2, R6, R11)

    def _write_case(self, state: State) -> Case:
        if state.role == LEADER:
            return Case(rules.SENDS)
        return Case(rules.ONLY_THE_LEADER, "no leader" if state.leader is None else "a leader")

    def _returned(self, state: State, event: Returned) -> State:
        write, term = event.write, dict(state.writes).get(event.write)
        if term is None:
            raise Unobservable("no step has begun this write")
        name, index = f"SetVal({write.key}={write.value})", state.index_of(write.key, write.value)
        leads = (state.role, state.term) == (LEADER, term)
        if event.error and (leads or not term):
            raise Wrong(self._write_case(state), f"an answer to {name}", event.error)
        state = replace(state, results=state.results | {(write, event.result)})
        true = Case(rules.TRUE_AFTER_COMMIT)
        if not event.result or (index and index <= state.commit) or not state.judges(true):
            return state
        if event.is_stored and leads:
            return self._committed(state, index or len(state.log) + 1, f"{name} returns True")
        case, why = true, "its entry is not committed"
        if not term:
            case, why = self._write_case(state), "no leader has returned True for it"
        elif not index and term not in state.unseen:
            case, why = Case(rules.CONFLICTS, "True"), "another entry has replaced its own"
        if not state.judges(case):
            return state
        raise Wrong(case, f"{name} does not return True: {why}", "it returns True", harm=LOSS)

    def _read_case(self, state: State, step: GetVal) -> Case:
        count = sum(entry.key == step.key for entry in state.log)
        if not count:
            return Case(rules.READS, "no value")
        return Case(rules.APPLIES, "one value" if count == 1 else "several values")

    def _after_get(self, state: State, step: GetVal, value: str | None) -> State:
        case, values = self._read_case(state, step), [None]
        for entry in state.log[: state.commit]:
            values.append(entry.value if entry.key == step.key else values[-1])  # type: ignore[arg-type]
        said = f"GetVal({step.key}) returns {'False' if value is None else value or 'True'}"
        if value in values[state.applied :]:
            if step.until and value != step.until and step.until in values[: state.due + 1]:
                expected = f"the committed value of {step.key}, {step.until}, within 3 s"
                blamed = state.delicate or case
                raise Wrong(blamed, expected, said, certain=False, symptom=case)
            return replace(state, applied=values.index(value, state.applied))
        index = state.index_of(step.key, value)
        is_pending = any((it.key, it.value) == (step.key, value) for it, _ in state.writes)
        if index and index > state.commit or not index and is_pending and state.role == LEADER:
            return self._committed(state, index or len(state.log) + 1, said)
        if value and not index and not state.judges(_EARLY_FOLLOWER):
            return state  # It is known to apply entries that are later replaced.
        allowed = " or ".join(dict.fromkeys(it or "False" for it in values[state.applied :]))
        why = f"it has applied {state.applied} entries or more" if index or value is None else ""
        expected = f"{allowed} for {step.key}: {why or 'no committed entry has another value'}"
        is_harmless = value == "" or (value is None and state.role == LEADER)
        blamed = case if value == "" else (not why and state.exposed) or state.delicate or case
        raise Wrong(blamed, expected, said, harm="" if is_harmless else DIVERGENCE, symptom=case)

    # What a walk asks

    def cases(self, state: Any, step: Any) -> list[Case]:
        leads = [Case(rules.SENDS)]
        match step:
            case AppendEntries() if step.term >= state.term:
                *general, own = super().cases(state, step)
                return [*general, *filter(None, [self._exposure(state, step)]), own]
            case SetVal():
                true = Case(rules.TRUE_AFTER_COMMIT)
                return [*([true] if state.judges(true) else []), self._write_case(state)]
            case GetVal():
                return [Case(rules.READS), self._read_case(state, step)]
            case Settle():
                return [*leads, Case(rules.APPLIES, "told"), self._settle_case(state, step)]
            case Deliver() if len(step.peers) + 1 < state.majority:
                return [*leads, Case(rules.NEEDS_MAJORITY, "too few")]
            case Deliver() if state.term_at(state.commit + 1) not in (None, state.term):
                return [*leads, Case(rules.OWN_TERM, "copies")]
            case Release():
                return [*leads, Case(rules.OWN_REQUEST, "late replies")]
        return leads if isinstance(step, Deliver | Take) else super().cases(state, step)

    def after(self, before: Any, step: Any, seen: Seen) -> Any:
        match step:
            case SetVal():
                writes = before.writes | {(step, before.term if before.role == LEADER else 0)}
                before = replace(before, writes=writes, heard=frozenset(), waited="")
            case Deliver() | Take():
                before = replace(before, waited=type(step).__name__)
            case Votes() if step.may_lead:
                lacking = (peer for peer, n in enumerate(step.lengths) if n < len(before.log))
                before = replace(before, behind=frozenset(lacking))
            case AppendEntries() if step.term < before.term and step.entries:
                before = self._note_delicate(before, Case(STALE, "AppendEntries"))
        return super().after(before, step, seen)

    def after_waiting(self, before: Any, state: Any, step: Any, seen: Seen) -> Any:
        if isinstance(step, GetVal):
            return self._after_get(state, step, seen.reply)
        if isinstance(step, Settle):
            return self._after_settle(before, state, step, seen)
        return super().after_waiting(before, state, step, seen)

    def event(self, state: Any, event: Any) -> Any:
        is_end = isinstance(event, Returned)
        return self._returned(state, event) if is_end else super().event(state, event)

    def no_answer(self, state: Any, step: Any, seen: Seen) -> Wrong:
        wrong = super().no_answer(state, step, seen)
        if seen.has_crashed and any(it.key for it in state.log[: max(state.confirmed, state.due)]):
            wrong.harm = CRASH
        return wrong
