"""Lab 6: which rule a step tries, and which gets the blame when no state allows its answer.

A case is a rule in one narrow situation. After a wrong step, the walk avoids only that.
"""

from dataclasses import replace
from typing import Any

from labtools.author import Case, Rule, Unobservable, Wrong
from labtools.grading.checks.lab06 import rules, waits
from labtools.grading.checks.lab06.invariants import OLD_TERM, TWO_LEADERS
from labtools.grading.checks.lab06.spec import CANDIDATE, LEADER, ME, Why
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.steps import (
    AppendEntries,
    GetLeader,
    Lines,
    Listen,
    Outdate,
    Repeat,
    Reply,
    Request,
    RequestVote,
    Seen,
    Suspend,
    Timeout,
    Votes,
    allowed,
)


def name_of(step: object) -> str:
    return type(step).__name__


class Blame:
    """The cases and failures of lab 6."""

    rule_of: dict[Any, Rule] = {
        Why.STALE: rules.STALE,
        Why.FIRST_VOTE: rules.FIRST_VOTE,
        Why.SAME_VOTE: rules.FIRST_VOTE,
        Why.OTHER_VOTE: rules.ONE_VOTE,
        Why.OWN_VOTE: rules.ONE_VOTE,
        Why.FOLLOWS: rules.FOLLOWS,
        Why.KNOWS_LEADER: rules.NAMES_LEADER,
        Why.NO_LEADER: rules.NAMES_VOTE,
    }
    # For a rule whose steps must change nothing, those in whose steps it shows if they have.
    shows_in: dict[Rule, set[Rule]] = {
        rules.STALE: {
            *(rules.FIRST_VOTE, rules.ONE_VOTE, rules.NAMES_LEADER, rules.NAMES_VOTE),
            *(rules.LEADS, rules.BARE_MAJORITY, rules.HEARTBEATS),
        }
    }

    # Cases

    def cases(self, state: State, step: Any) -> list[Case]:
        """Return what a step tries, from the general to the particular."""
        server = state.server
        match step:
            case RequestVote() | AppendEntries():
                own = self.call_case(server, step)
                adoption = [self.adoption(server, step)] * (step.term > server.term)
                return [self.handler(step), *adoption, own]
            case GetLeader():
                return [self.handler(step), self.call_case(server, step)]
            case Repeat():
                return [*self.cases(state, step.request), self._repeat_case(state, step)]
            case Timeout():
                return [waits.timeout_case(state)]
            case Votes():
                return [self.votes_case(state, step)]
            case Outdate():
                return [Case(rules.ADOPTS_FROM_REPLY, f"{server.role}, waits: {step.waits}")]
            case Listen():
                traffic = self.cases(state, step.traffic) if step.traffic else []
                return [*traffic, waits.listen_case(step)]
            case Suspend():
                roles = Case(rules.TIMER_SLEEPS, server.role), Case(rules.SLEEPS, server.role)
                return [Case(rules.SLEEPS), *roles]
        return [Case(rules.PRINTS)] * isinstance(step, Lines)

    def handler(self, step: Any) -> Case:
        """Return the case of all calls of one RPC, which an open gap in its handler breaks."""
        found = {RequestVote: rules.FIRST_VOTE, AppendEntries: rules.FOLLOWS}
        return Case(found.get(type(step), rules.NAMES_LEADER))

    def call_case(self, server: Any, step: Any) -> Case:
        why = allowed(server, step)[0][0]
        return Case(self.rule_of[why], f"{why.name}: {self.situation(server, step)}")

    def situation(self, server: Any, step: Any) -> str:
        text = f"{name_of(step)} at a {server.role}"
        if not isinstance(step, GetLeader) and step.term > server.term:
            return f"{text} in a later term" + ", with a leader" * (server.leader is not None)
        # In Python and in protobuf, the id 0 is easily taken for no id.
        votes = {None: "no vote", ME: "its own vote", 0: "a vote for server 0"}
        vote = votes.get(server.voted_for, "a vote")
        return f"{text} with {vote}" + " and a leader" * (server.leader is not None)

    def adoption(self, server: Any, request: Request) -> Case:
        rule = rules.STEPS_DOWN if server.role == LEADER else rules.ADOPTS
        return Case(rule, self.call_case(server, request).situation)

    def telling_case(self, request: Request) -> Case:
        return Case(rules.TELLS_TERM, name_of(request))

    def reset_case(self, server: Any, request: Request, result: bool) -> Case | None:
        """Return the case in which a request of the current term must reset the timer, if any."""
        if isinstance(request, AppendEntries):
            return waits.HEARTBEAT
        is_first = result and server.observe(request.term).voted_for is None
        return Case(rules.VOTE_RESETS, "each vote that it gives") if is_first else None

    def _repeat_case(self, state: State, step: Repeat) -> Case:
        if step.resets and (case := self.reset_case(state.server, step.request, True)):
            return case
        is_stale = step.request.term < state.server.term
        what = f"a stale {name_of(step.request)}" if is_stale else "a vote that it refuses"
        return Case(rules.STALE if is_stale else rules.VOTE_RESETS, what)

    def votes_case(self, state: State, votes: Votes) -> Case:
        server = state.server
        if (server.role, server.term) != (CANDIDATE, votes.term):
            is_expired = server.term == votes.term
            return waits.EXPIRED if is_expired else Case(rules.LATE_VOTES, server.role)
        if len(votes.granted) == len(state.peers):
            return Case(rules.LEADS)
        if len(server.votes | {*votes.granted}) >= server.majority:
            others = "refuse" if votes.refused else "are down" if votes.lost else "are silent"
            others = "have answered" if state.answered else others
            return Case(rules.BARE_MAJORITY, f"of {state.size}, while the others {others}")
        if votes.granted or votes.refused:
            what = f"too few of {state.size}" if votes.granted else f"{len(votes.refused)} refuse"
            return Case(rules.MAJORITY, what)
        return Case(rules.MINORITY, "lost calls")

    # Failures

    def no_answer(self, state: State, step: Any, seen: Seen) -> Wrong:
        """Return the failure of a step in which the server has crashed, or a call has failed."""
        step = getattr(step, "request", None) or getattr(step, "traffic", None) or step
        expected = (
            "the server keeps running" if seen.has_crashed else f"an answer to {name_of(step)}"
        )
        cases = self.cases(state, step) or [waits.timeout_case(state)]
        case = cases[-1]
        if isinstance(step, Request):
            case = self.call_case(state.server, step)
            has_stood = any(it.request.term > state.term for it in seen.calls(RequestVote))
            if has_stood and case.rule != rules.STALE and not (seen.is_late or seen.is_unfinished):
                raise Unobservable(f"it may have begun an election before this error: {seen.error}")
        case = cases[0] if seen.is_unfinished else case
        return Wrong(case, expected, seen.error, certain=not seen.is_late, fault=seen.error)

    def wrong_reply(self, state: State, request: Request, reply: Reply) -> Wrong:
        """Return the failure of a reply; tell a wrong term from one that is only told wrongly."""
        server, tells = state.server, self.telling_case(request)
        answers = allowed(server, request)
        why, (term, result), _ = answers[0]
        is_right = any(output[1] == reply.result for _, output, _ in answers)
        case, is_vote = self.call_case(server, request), isinstance(request, RequestVote)
        if reply.term != term and state.judges(tells):
            expected, seen = f"the server is in term {term}", f"its reply has the term {reply.term}"
            is_unset = reply.term is None or not reply.term and server.term
            if reply.again == term or is_unset or not reply.term and is_vote and is_right:
                seen = "its reply has no term" if reply.term is None else seen
                return Wrong(tells, f"the reply has the term after the request, {term}", seen)
            if request.term > server.term:
                is_ahead = (reply.term or 0) > term  # It may have been in elections unseen.
                return Wrong(self.adoption(server, request), expected, seen, not is_ahead)
            if is_right or (reply.term or 0) > term:
                stale = [it for it in (case, *state.suspects) if it.rule == rules.STALE]
                return Wrong([*stale, tells][0], expected, seen, (reply.term or 0) < term)
        expected = f"{name_of(request)} returns {result}: {why.value[1]}"
        wrong = Wrong(case, expected, f"it returns {reply.result}", harm=self.harm(state, request))
        if why is Why.OWN_VOTE and server.role != LEADER:
            # This does harm only if both votes are counted, which the next steps may show.
            gone = replace(server, voted_for=request.sender, votes=server.votes - {ME})
            wrong.then, wrong.harm = replace(state, possible=(gone,)), ""
            wrong.certain = server.role != CANDIDATE  # Some ask themselves by a call.
        return wrong

    def harm(self, state: State, request: Request) -> str:
        """Return what the other result would permit."""
        rule = self.call_case(state.server, request).rule
        return {rules.STALE: OLD_TERM, rules.ONE_VOTE: TWO_LEADERS}.get(rule, "")

    def wrong_leader(self, state: State, named: int | None) -> Wrong:
        why, known, _ = next(state.server.get_leader())
        case = self.call_case(state.server, GetLeader())
        whom = "no server" if known is None else f"the id and the address of server {known}"
        seen = "it names no server" if named is None else f"it names server {named}"
        expected = f"GetLeader returns {whom}: {why.value[1]}"
        return Wrong(case, expected, seen, certain=ME not in (known, named))

    def wrong_election(self, state: State, term: int) -> Wrong:
        expected = f"an election for the next term, {state.term + 1}"
        if state.server.role == LEADER:
            case, expected = Case(rules.HEARTBEATS, "no timer"), "a leader starts no election"
        else:
            case = Case(rules.STANDS, "the next term")
        return Wrong(case, expected, f"one for term {term}", certain=False)

    def wrong_heartbeat(self, state: State, term: int) -> Wrong:
        """Return the failure of a server that sends heartbeats of a term that it has not won."""
        server, case = state.server, state.votes or Case(rules.MINORITY, "its own vote")
        if state.was_leader:
            seen = f"it goes on with heartbeats of term {term}"
            return Wrong(state.turned, "it stops leading", seen, harm=TWO_LEADERS)
        if case.rule == rules.LATE_VOTES:
            # Late votes of the same term are a real majority, and a late timer could excuse them.
            is_unsafe = case != waits.EXPIRED and term >= server.term
            expected, seen = case.rule.sentence, f"it leads term {term}"
            return Wrong(case, expected, seen, is_unsafe, TWO_LEADERS if is_unsafe else "")
        if case.rule in (rules.LEADS, rules.BARE_MAJORITY) and term != server.term:
            expected = f"heartbeats of its own term, {server.term}"
            return Wrong(Case(rules.HEARTBEATS, "its term"), expected, f"one of term {term}")
        if case.rule in (rules.LEADS, rules.BARE_MAJORITY):
            case = waits.OLD_VOTES
        expected = f"a leader has {server.majority} of {server.size} votes of its term"
        seen = f"it leads term {term} with {len(server.votes) if term == server.term else 'fewer'}"
        return Wrong(case, expected, seen, harm=TWO_LEADERS if term in state.stood else "")

    # Earlier steps

    def suspects(self, state: State, request: Request) -> tuple[Case, ...]:
        """Return the suspects after a request, the likeliest last."""
        case = self.call_case(state.server, request)
        if case.rule == rules.STALE:
            return (*state.suspects, case)
        is_over = request.term > state.server.term
        return tuple(it for it in state.suspects if not (is_over and it.rule in rules.ALL))

    def earlier_step(self, state: State, wrong: Wrong) -> Wrong:
        """Pass the blame on to an earlier step that explains a failure.

        If the failure does not need that step, shrinking removes it, and so takes the blame back.
        """
        if wrong.case and wrong.symptom in (None, wrong.case) and not wrong.fault:
            causes = [it for it in state.suspects if wrong.case.rule in self.shows_in[it.rule]]
            known = {it.rule for it in state.ignored if isinstance(it, Case)}
            if causes := [it for it in causes if it.rule in known] or causes:
                wrong.case, wrong.symptom = causes[-1], wrong.case
        return wrong
