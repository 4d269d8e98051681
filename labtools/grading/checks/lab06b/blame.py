"""Lab 6b: which rule a step tries, and which gets the blame when no state allows its answer."""

from collections.abc import Iterable
from typing import Any

from labtools.author import Case, Wrong
from labtools.grading.checks.lab06 import rules as elections
from labtools.grading.checks.lab06.blame import Blame
from labtools.grading.checks.lab06.spec import FOLLOWER, LEADER
from labtools.grading.checks.lab06.steps import (
    Answered,
    AppendEntries,
    Reply,
    Request,
    RequestVote,
    Seen,
    allowed,
)
from labtools.grading.checks.lab06.waits import BLOCKS
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.rules import CRASH, DIVERGENCE, LOSS
from labtools.grading.checks.lab06b.spec import Why
from labtools.grading.checks.lab06b.state import State, holders, shared, text_of
from labtools.grading.checks.lab06b.steps import (
    Deliver,
    GetVal,
    Release,
    Restart,
    Returned,
    Settle,
    SetVal,
)

EARLY_FOLLOWER = Case(rules.NEEDS_MAJORITY, "as a follower")
INHERITED_COMMIT = Case(rules.NEEDS_MAJORITY, "as a follower, and tells that as the leader")
_REFUSING = rules.NO_GAP, rules.PREVIOUS_TERM
# Steps after which a log is easily wrong. A walk tries them in this order, and blames the last.
_STORING = *_REFUSING, rules.KEEPS, rules.CONFLICTS, rules.CONFIRMED_ONLY
_SHOW_THE_LOG = {*_STORING[:-1], rules.TAKES, rules.APPLIES, rules.UP_TO_DATE, rules.SENDS}


def exposure(cases: Iterable[Case]) -> bool:
    return any(it.rule == rules.CONFIRMED_ONLY for it in cases)


def _end(server: Any) -> str:
    return f"its log ends at index {len(server.log)}, term {server.term_at(len(server.log))}"


def _order(one: int, other: int) -> str:
    return "equal" if one == other else "higher" if one > other else "lower"


class LogBlame(Blame):
    """The cases and failures of lab 6b."""

    rule_of = Blame.rule_of | {
        Why.FITS: rules.TAKES,
        Why.GAP: rules.NO_GAP,
        Why.OTHER_TERM: rules.PREVIOUS_TERM,
        Why.KEEPS: rules.KEEPS,
        Why.CONFLICT: rules.CONFLICTS,
        Why.COMPARES: rules.UP_TO_DATE,
    }
    shows_in = {
        **dict.fromkeys(_STORING, _SHOW_THE_LOG),
        **dict.fromkeys(_REFUSING, _SHOW_THE_LOG | {elections.NAMES_LEADER, elections.NAMES_VOTE}),
        rules.CONFIRMED_ONLY: _SHOW_THE_LOG | {rules.NEEDS_MAJORITY},
        elections.STALE: Blame.shows_in[elections.STALE] | _SHOW_THE_LOG,
    }

    # Cases

    def cases(self, state: Any, step: Any) -> list[Case]:
        server = state.server
        match step:
            case RequestVote() | AppendEntries():
                cases = super().cases(state, step)
                if cases[-1].rule not in rules.ALL:
                    return cases
                # The role narrows what is avoided, but need not be tried with each kind of log.
                aim = Case(cases[-1].rule, self._of_log(server, step))
                aim = aim if server.role == FOLLOWER else Case(rules.TAKES, server.role)
                return [*cases, *self._exposure(server, step), aim]
            case SetVal():
                return [self.write_case(state)] * (server.role != LEADER)
            case GetVal():
                return [self.read_case(state, step)]
            case Settle():
                return [Case(rules.SENDS), self._settle_case(state, step)]
            case Deliver() if step.up_to:
                return [Case(rules.OWN_TERM, "an older entry")]
            case Deliver() if len(step.peers) + 1 < server.majority:
                return [Case(rules.NEEDS_MAJORITY, f"{len(step.peers) + 1} of {server.size}")]
            case Release():
                return [Case(rules.OWN_REQUEST, "late replies")]
            case Restart():
                return [Case(rules.SENDS)]
        return super().cases(state, step)

    def situation(self, server: Any, step: Any) -> str:
        text = super().situation(server, step)
        return f"{text}, {self._of_log(server, step)}" if isinstance(step, Request) else text

    def _of_log(self, server: Any, request: Request) -> str:
        end = len(server.log)
        tail = "all committed" if server.commit == end else "not all committed"
        if isinstance(request, RequestVote):
            term = _order(request.last_term, server.term_at(end))
            return f"{term} term, {_order(request.last_index, end)} index, {tail}"
        load = ["no entry", "one entry", "entries"][min(len(request.entries), 2)]
        return f"{load}, up to a {_order(request.last, end)} index, {tail}"

    def _exposure(self, server: Any, request: Request) -> list[Case]:
        """Return a case if a request leaves a dead leader's entry below its commit index."""
        if isinstance(request, RequestVote):
            return []
        same = shared(server.log, request.log)
        if same >= min(len(server.log), request.commit) or request.previous <= same < request.last:
            return []
        return [Case(rules.CONFIRMED_ONLY, "accepted" if request.previous <= same else "refused")]

    def reset_case(self, server: Any, request: Request, result: bool) -> Case | None:
        if (rule := self.call_case(server, request).rule) in _REFUSING:
            return Case(rule, "each request of the leader that it refuses")
        return super().reset_case(server, request, result)

    def write_case(self, state: State) -> Case:
        if state.server.role == LEADER:
            return Case(rules.SENDS)
        leader = "no leader" if state.server.leader is None else "a leader"
        return Case(rules.ONLY_THE_LEADER, leader)

    def read_case(self, state: State, step: GetVal) -> Case:
        server = state.server
        if count := sum(entry.key == step.key for entry in server.log[: server.commit]):
            return Case(rules.APPLIES, f"{min(count, 2)} values at a {server.role}")
        return Case(rules.READS, f"at a {server.role}")

    def _settle_case(self, state: State, step: Settle) -> Case:
        if state.behind & {*step.peers}:
            return Case(rules.REPAIRS, state.waited)
        if len(step.peers) < len(state.peers):
            others = "silent" if step.is_silent else "down"
            return Case(rules.BARE_MAJORITY, f"the others are {others}; {state.waited}")
        return Case(rules.ENTRIES_WAIT, state.waited) if state.waited else Case(rules.SENDS)

    def suspects(self, state: Any, request: Request) -> tuple[Case, ...]:
        found, case = super().suspects(state, request), self.call_case(state.server, request)
        if case.rule not in _STORING:
            return found
        new = [case, *self._exposure(state.server, request)]
        latest = {it.rule: it for it in (*found, *new)}
        return tuple(latest[rule] for rule in _STORING if rule in latest)

    def earlier_step(self, state: Any, wrong: Wrong) -> Wrong:
        wrong = super().earlier_step(state, wrong)
        if wrong.symptom and wrong.case and wrong.case.rule in (rules.KEEPS, rules.CONFLICTS):
            wrong.harm = wrong.harm or DIVERGENCE * wrong.certain  # Its log is not the leader's.
        return wrong

    # Failures of a follower

    def no_answer(self, state: Any, step: Any, seen: Seen) -> Wrong:
        wrong = super().no_answer(state, step, seen)
        confirmed = state.log[: max(state.confirmed, state.server.commit)]
        wrong.harm = CRASH if seen.has_crashed and any(it.key for it in confirmed) else ""
        return wrong

    def wrong_reply(self, state: Any, request: Request, reply: Reply) -> Wrong:
        wrong = super().wrong_reply(state, request, reply)
        if wrong.case and wrong.case.rule in rules.ALL:
            wrong.expected += f"; {_end(state.server)}"
        return wrong

    def harm(self, state: Any, request: Request) -> str:
        why, (_, result), _ = allowed(state.server, request)[0]
        if why is Why.COMPARES:
            assert isinstance(request, RequestVote)
            return LOSS if not result and request.last_index <= len(state.log) else ""
        if isinstance(request, AppendEntries) and isinstance(why, Why):
            is_lost = request.previous and request.previous_term not in state.led
            return DIVERGENCE if not result else LOSS if is_lost else ""
        return super().harm(state, request)

    def wrong_ballot(self, state: State, ballot: RequestVote) -> Wrong:
        seen = f"it says index {ballot.last_index}, term {ballot.last_term}"
        expected = f"its RequestVote says that {_end(state.server)}"
        return Wrong(Case(rules.UP_TO_DATE, "its own request"), expected, seen)

    def wrong_value(self, state: State, step: GetVal, value: str | None, said: str) -> Wrong:
        values = dict.fromkeys(it or "False" for _, it, _ in state.server.get_val(step.key))
        why = f"it has applied {state.server.applied} entries or more"
        case = self.read_case(state, step)
        if value and not state.index_of(step.key, value):
            why = "no committed entry has another value"
            case = EARLY_FOLLOWER if exposure(state.suspects) else case
        is_harmless = value is None and state.server.role == LEADER
        expected = f"{' or '.join(values)} for {step.key}: {why}"
        return Wrong(case, expected, said, harm="" if is_harmless else DIVERGENCE)

    # Failures of a leader

    def wrong_entries(self, state: State, request: AppendEntries) -> Wrong:
        """Return the failure of a leader whose request is no piece of its log."""
        server, case = max(state.possible, key=lambda it: len(it.log)), Case(rules.SENDS, "its log")
        log, index = server.log, request.previous
        if index < 0 or server.term_at(index) != request.previous_term:
            seen = f"it names entry {index} of term {request.previous_term} as the previous one"
            known = (
                f"entry {index} is of term {server.term_at(index)}" if 0 < index <= len(log) else ""
            )
            return Wrong(
                case, f"its request follows an entry of its log: {known or _end(server)}", seen
            )
        same = min(shared(log[index:], request.entries), len(request.entries) - 1)
        entry, index = request.entries[same], index + same + 1
        seen = f"it sends {text_of(entry)} of term {entry.term} as entry {index}"
        if index > len(log) and not entry.value:
            return Wrong(Case(rules.READS, "no entry"), "only a write adds an entry", seen)
        if index > len(log):
            expected = f"{_end(server)}; a new write follows once, with the term {server.term}"
            return Wrong(case, expected, seen)
        expected = (
            f"entry {index} of its log is {text_of(log[index - 1])} of term {log[index - 1].term}"
        )
        if index > state.commit and (log[index - 1].term == server.term or not state.suspects):
            return Wrong(Case(rules.ENTRIES_WAIT, "stays"), expected, seen, harm=DIVERGENCE)
        return Wrong(case, expected, seen)

    def early_commit(self, state: State, index: int, how: str, is_exact: bool) -> Wrong:
        """Return the failure of a server that has committed up to an index, or at least so far."""
        server = state.server
        have = holders(server.match, index)
        why = f"in this term, only {len(have)} of {state.size} servers are known to have it"
        causes = {Case(rules.NEEDS_MAJORITY, f"{len(have)} of {state.size}"): why}
        if server.role != LEADER and (server.leader is not None or not state.led):
            causes = {EARLY_FOLLOWER: "no leader has committed that entry"}
        elif not server.match and server.term_at(index) not in (server.term, None):
            causes = {INHERITED_COMMIT: "no leader has committed that entry"}
        elif len(have) >= server.majority:
            why = (
                f"no majority has an entry of term {server.term}, so another leader can replace it"
            )
            causes = {Case(rules.OWN_TERM, "entry"): why}
            if server.term_at(len(server.log)) == server.term and not is_exact:
                causes[Case(rules.OWN_REQUEST)] = why
        else:
            if len(holders(state.earlier, index)) >= server.majority:
                late = f"{why}; replies of an earlier term were about other entries"
                causes = {Case(rules.OWN_TERM, "reply"): late} | causes
            if len(holders(state.heard, index)) >= server.majority:
                causes = {Case(rules.OWN_REQUEST): f"{why}; other replies were about less"} | causes
        case = min(causes, key=state.judges)  # A fault that is known comes first.
        return Wrong(case, f"entry {index} is not committed: {causes[case]}", how, harm=LOSS)

    def early_true(self, state: State, write: SetVal, term: int) -> Wrong:
        """Return the failure of True for a write, which began at the leader of a term, or 0."""
        case, why = Case(rules.TRUE_AFTER_COMMIT), "its entry is not committed"
        is_there = state.index_of(write.key, write.value) or state.server.term == term
        if not term:
            case, why = self.write_case(state), "no leader has returned True for it"
        elif not is_there and state.judges(case):
            case, why = Case(rules.CONFLICTS, "True"), "another entry has replaced its own"
        expected = f"SetVal({text_of(write)}) does not return True: {why}"
        return Wrong(case, expected, "it returns True", harm=LOSS)

    def unsettled(self, state: State, case: Case, step: Settle, seen: Seen) -> Wrong:
        """Return the failure of a leader whose write does not come to its end."""
        name, index = text_of(step.write), state.index_of(step.write.key, step.write.value)
        have = holders(state.server.match, index) if index else set()
        result, fault = dict(state.results).get(step.write), BLOCKS * step.is_silent
        ends = [it.time for it in seen.of(Returned) if it.write == step.write]
        replies = [it.time for it in seen.of(Answered) if getattr(it.request, "last", 0) >= index]
        if lacking := {*step.peers} - have:
            expected, found = f"the leader sends {name} to server {min(lacking)}", "it does not"
        elif not holders(state.told, index) >= {*step.peers}:
            expected = f"{name} is committed: {len(have)} of {state.size} servers have it"
            found = "the commit index that it sends stays below it"
            if case.rule == rules.REPAIRS and len(step.peers) < len(state.peers):
                case = Case(rules.BARE_MAJORITY, "after a repair")  # The repair has worked.
        elif result is False and not (ends and replies and replies[0] < ends[0]) or fault:
            expected = f"SetVal({name}) waits for a majority, and for no more"
            found = "it still waits" if result is None else "it returns False"
        else:
            case = Case(rules.TRUE_AFTER_COMMIT, "after the commit")
            expected = f"SetVal({name}) returns True after its commit"
            found = "it still waits" if result is None else "it returns False"
        if fault:
            found += f" while a peer is silent; {BLOCKS}"
        symptom = Case(rules.BARE_MAJORITY, "the others are down; ") if fault else None
        return Wrong(case, expected, found, certain=False, fault=fault, symptom=symptom)
