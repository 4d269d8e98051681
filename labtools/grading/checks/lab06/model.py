"""Lab 6 as a state machine: for each step, what the task allows. Read it beside Figure 2.

It has no socket, clock or student. Three things differ from a server's own code:

- The timer is an input that may come at any time: the model takes it when a RequestVote shows it.
- Where the task leaves a choice, there are two allowed answers, and the model follows the server.
- An answer that an unseen timer or a late message could explain is not `certain`.

waits.py has the rules that rest on time.
"""

from dataclasses import replace
from typing import Any, NamedTuple

from labtools.author import Case, Wrong
from labtools.grading.checks.lab06 import rules, waits
from labtools.grading.checks.lab06.invariants import OLD_TERM, TWO_LEADERS
from labtools.grading.checks.lab06.runs import STRAY
from labtools.grading.checks.lab06.settings import Times
from labtools.grading.checks.lab06.state import CANDIDATE, FOLLOWER, LEADER, State
from labtools.grading.checks.lab06.steps import (
    ME,
    PROBE,
    Answered,
    AppendEntries,
    Called,
    GetLeader,
    Lines,
    Listen,
    Outdate,
    Pause,
    Reply,
    Request,
    RequestVote,
    Seen,
    Suspend,
    Timeout,
    Votes,
)

# Rules in whose steps it shows if a request with a stale term has changed the vote, leader or role.
_SHOW_A_CHANGE = (
    *(rules.ONE_VOTE, rules.NAMES_LEADER, rules.NAMES_VOTE),
    *(rules.LEADS, rules.BARE_MAJORITY, rules.HEARTBEATS),
)


class Allowed(NamedTuple):
    """The results that a request may get. The other one does `harm`, or leads to `then`."""

    case: Case
    results: set[bool]
    why: str = ""
    harm: str = ""
    then: Any = None
    certain: bool = True
    blamed: Case | None = None  # an earlier step, if that is the likelier cause


def _name(step: object) -> str:
    return type(step).__name__


class Elections:
    """The model of lab 6."""

    def __init__(self, times: Times | None = None) -> None:
        self.times = times or Times()

    # Receivers of requests (R3 to R5)

    def allowed(self, state: State, request: Request) -> Allowed:
        """Return what a request may get from a server that has already observed its term."""
        if request.term < state.term:
            why = f"the server is in the later term {state.term}"
            return Allowed(Case(rules.STALE, _name(request)), {False}, why, OLD_TERM)
        if isinstance(request, RequestVote):
            return self.allowed_vote(state, request)
        return self.allowed_append(state, request)

    def allowed_vote(self, state: State, request: RequestVote) -> Allowed:
        if state.voted_for is None:
            why = f"it has not voted in term {state.term}"
            return Allowed(Case(rules.ONE_VOTE, "first"), {True}, why, certain=False)
        if state.voted_for == request.sender:
            return Allowed(Case(rules.ONE_VOTE, "repeated"), {True, False})
        if state.voted_for != ME:
            case = Case(rules.ONE_VOTE, "second" if state.leader is None else "after a heartbeat")
            return Allowed(case, {False}, f"it has voted for server {state.voted_for}", TWO_LEADERS)
        # Its own vote does harm only where it is counted, which the next steps may show.
        case = Case(rules.ONE_VOTE, f"own vote of a {state.role} that knows {state.leader}")
        return Allowed(
            case,
            {False},
            "it has voted for itself",
            TWO_LEADERS if state.role == LEADER else "",
            replace(state, voted_for=request.sender, votes=state.votes - {ME}),
            certain=state.role != CANDIDATE,  # Some ask themselves by a call, which may be late.
        )

    def allowed_append(self, state: State, request: AppendEntries) -> Allowed:
        case = Case(rules.FOLLOWS, f"as a {state.role}")
        return Allowed(case, {True}, f"server {request.sender} leads term {state.term}")

    def observe(self, state: State, term: int, case: Case) -> State:
        """Take a higher term, and become a follower without vote or leader (R3)."""
        if term <= state.term:
            return state
        deposed = case if state.role == LEADER else state.deposed
        state = replace(state, term=term, voted_for=None, leader=None, deposed=deposed)
        return self.become(replace(state, votes=frozenset()), FOLLOWER)

    def become(self, state: State, role: str) -> State:
        lines = (*state.lines, f"I am a {role}. Term: {state.term}")
        return replace(state, role=role, lines=lines, stale=None)

    def voted(self, state: State, request: RequestVote, result: bool, now: float) -> State:
        if not result or state.voted_for is not None:
            return replace(state, reset_at=now, reset_by=None)
        lines = (*state.lines, f"Voted for node {request.sender}")
        reset = Case(rules.VOTE_RESETS, "each vote that it gives")
        return replace(state, voted_for=request.sender, lines=lines, reset_at=now, reset_by=reset)

    def appended(self, state: State, request: AppendEntries, result: bool, now: float) -> State:
        if state.role == CANDIDATE:
            state = replace(self.become(state, FOLLOWER), met_leader=True)
        reset = Case(rules.HEARTBEAT_RESETS, f"each heartbeat that gets {result}")
        return replace(state, leader=request.sender, reset_at=now, reset_by=reset)

    def _adoption(self, state: State, request: Request) -> Case:
        if state.role == LEADER:
            return Case(rules.STEPS_DOWN, _name(request))
        then = self.observe(state, request.term, Case(rules.ADOPTS))
        return Case(rules.ADOPTS, f"{_name(request)} {self.allowed(then, request).results}")

    def _after_request(self, before: State, request: Request, seen: Seen) -> State:
        reply, adoption = seen.reply, self._adoption(before, request)
        state = self.observe(before, request.term, adoption)
        allowed = self.allowed(state, request)
        is_right = reply.result in allowed.results
        self._check_term(before, request, reply, is_right)
        if not is_right:
            raise Wrong(
                allowed.blamed or allowed.case,
                f"{_name(request)} returns {not reply.result}: {allowed.why}",
                f"it returns {reply.result}",
                allowed.certain and (reply.result or reply.term == state.term),
                allowed.harm,
                allowed.then,
                allowed.case,
            )
        if request.term < state.term:
            return replace(state, stale=request)
        state = replace(state, met_leader=False)
        if isinstance(request, RequestVote):
            return self.voted(state, request, reply.result, seen.began)
        return self.appended(state, request, reply.result, seen.began)

    def _check_term(self, before: State, request: Request, reply: Reply, is_right: bool) -> None:
        """Judge the term in a reply, and tell a wrong term from one that is only told wrongly."""
        term, tells = max(before.term, request.term), Case(rules.TELLS_TERM, _name(request))
        if reply.term == term or not before.judges(tells):
            return
        expected, seen = f"the server is in term {term}", f"its reply has the term {reply.term}"
        if reply.term and reply.term > term:
            raise Wrong(self._adoption(before, request), expected, seen, certain=False)
        if reply.again == term or not reply.term and (is_right or before.term):
            seen = "its reply has no term" if reply.term is None else seen
            raise Wrong(tells, f"the reply has the term that holds after the request, {term}", seen)
        if request.term > before.term:
            raise Wrong(self._adoption(before, request), expected, seen)
        if is_right:
            is_stale = request.term < before.term
            stale = Case(rules.STALE, _name(request)) if is_stale else before.stale_case
            raise Wrong(stale or tells, expected, seen)

    # The candidate (R6 to R8)

    def stood(self, state: State, called: Called) -> State:
        """Take the timer's step, which a RequestVote has shown."""
        term, waited = called.request.term, called.time - state.reset_at
        self._check_id(state, called, Case(rules.STANDS, "id"))
        state = replace(state, stood=state.stood | {term})
        if term <= state.term:  # The call was slower than the request that has ended its election.
            is_own = term == state.term and state.voted_for is None
            return replace(state, voted_for=ME) if is_own else state
        is_early = term == state.term + 1 and waited < self.times.shortest / 2
        if is_early and state.judges(state.reset_by):
            assert state.reset_by
            expected = f"the timer is reset at {state.reset_by.situation}"
            seen = f"it starts an election only {max(waited, 0) * 1000:.0f} ms later"
            raise Wrong(state.reset_by, expected, seen, certain=False)
        is_measured = state.role == FOLLOWER and state.reset_by and not state.met_leader
        state = replace(
            state,
            term=term,
            voted_for=ME,
            leader=None,
            votes=frozenset({ME}),
            lines=("The leader is dead", f"Voted for node {ME}"),
            reset_at=called.time,
            reset_by=None,
            timeout=waited if is_measured else state.timeout,
            deposed=None,
            met_leader=False,
        )
        return self.become(state, CANDIDATE)

    def _check_id(self, state: State, called: Called, case: Case) -> None:
        if called.request.sender != ME and state.judges(case):
            expected = f"its {_name(called.request)} has its own id, {ME}"
            raise Wrong(case, expected, f"it has {called.request.sender}")

    def answered(self, state: State, event: Answered) -> State:
        is_vote = isinstance(event.request, RequestVote) and event.result
        if is_vote and (state.role, state.term) == (CANDIDATE, event.request.term):
            return replace(state, votes=state.votes | {event.peer})
        return state

    # The leader (R8, R9)

    def beat(self, state: State, called: Called) -> State:
        """Judge an AppendEntries of the server."""
        term = called.request.term
        if (state.role, state.term) == (LEADER, term):
            self._check_id(state, called, Case(rules.HEARTBEATS, "id"))
            return state
        is_current = (state.role, state.term) == (CANDIDATE, term)
        if is_current and len(state.votes) >= state.majority:
            return self.beat(self.lead(state), called)
        if term in state.led:  # It may have been in flight when its leadership ended.
            return state
        if state.led and term not in state.stood and state.strays.count(called.peer) < STRAY:
            return replace(state, strays=(*state.strays, called.peer))
        if state.deposed:
            seen = f"it goes on with heartbeats of term {term}"
            raise Wrong(state.deposed, "it stops leading", seen, harm=TWO_LEADERS)
        case = state.asked or Case(rules.MINORITY, "own vote")
        if is_current and not state.judges(case):
            return self.lead(state)
        if case.rule == rules.LATE_VOTES:
            # Late votes of the same term are a real majority, and a late timer could excuse them.
            is_unsafe = case != waits.EXPIRED and term >= state.term
            expected, seen = case.rule.sentence, f"it leads term {term}"
            raise Wrong(case, expected, seen, is_unsafe, TWO_LEADERS if is_unsafe else "")
        if case.rule in (rules.LEADS, rules.BARE_MAJORITY) and not is_current:
            expected = f"heartbeats of its own term, {state.term}"
            raise Wrong(Case(rules.HEARTBEATS, "term"), expected, f"one of term {term}")
        if case.rule in (rules.LEADS, rules.BARE_MAJORITY):
            case = Case(rules.MAJORITY, "votes of an earlier election")
        expected = f"a leader has {state.majority} of {state.size} votes of its term"
        seen = f"it leads term {term} with {len(state.votes)}"
        raise Wrong(case, expected, seen, harm=TWO_LEADERS if term in state.stood else "")

    def lead(self, state: State) -> State:
        state = replace(state, leader=ME, led=state.led | {state.term}, strays=())
        return self.become(replace(state, lines=("Votes received",)), LEADER)

    def _after_outdate(self, state: State, step: Outdate, seen: Seen) -> State:
        case = Case(rules.ADOPTS_FROM_REPLY, state.role)
        if (seen.reply or 0) < step.term:
            expected = f"a reply with the term {step.term} makes it a follower of that term"
            told = f"it stays in term {seen.reply}" if seen.reply else "it does not tell its term"
            raise Wrong(case, expected, told, certain=False)
        reset = (
            Case(rules.VOTE_RESETS, "the end of its leadership") if state.role == LEADER else None
        )
        state = replace(self.observe(state, step.term, case), reset_at=seen.began, reset_by=reset)
        # The term was read from a stale request, which a server that is known to accept it accepts.
        is_harmless = state.judges(Case(rules.STALE, _name(PROBE)))
        return state if is_harmless else replace(state, stale=PROBE)

    # Commands (R11 to R13)

    def _leader_case(self, state: State) -> Case:
        if state.leader is not None:
            return Case(rules.NAMES_LEADER, state.role)
        return Case(rules.NAMES_VOTE, {None: "none", ME: "own"}.get(state.voted_for, "other"))

    def _after_get_leader(self, state: State, named: int | None) -> State:
        known = state.voted_for if state.leader is None else state.leader
        if named == known:
            address = () if known is None else (f"{known} {{address of {known}}}",)
            return replace(state, lines=("Command from client: getleader", *address))
        case = self._leader_case(state)
        why = "which it has voted for" if state.leader is None else "the leader of its term"
        expected = f"GetLeader returns the id and the address of server {known}, {why}"
        if known is None:
            expected = f"GetLeader names no server: it has no leader or vote in term {state.term}"
        seen = "it names no server" if named is None else f"it names server {named}"
        blamed = state.deposed if named == ME and state.deposed else case
        raise Wrong(blamed, expected, seen, certain=ME not in (known, named), symptom=case)

    def _after_suspend(self, state: State, step: Suspend, seen: Seen) -> State:
        asleep = seen.began + waits.FALLING_ASLEEP
        state = self._events(state, [it for it in seen.events if it.time < asleep])
        waits.check_sleep(state, step, seen)
        woken = Case(rules.TIMER_SLEEPS, f"the end of its sleep as a {state.role}")
        state = replace(state, reset_at=seen.began + step.seconds, reset_by=woken, timeout=0.0)
        state = self._events(state, [it for it in seen.events if it.time >= asleep])
        lines = (
            f"Command from client: suspend {step.seconds}",
            f"Sleeping for {step.seconds} seconds",
        )
        return replace(state, lines=lines)

    # What a walk asks

    def cases(self, state: State, step: Any) -> list[Case]:
        """Return what a step tries. What is judged on the side is left out once it is broken."""

        def aside(*cases: Case | None) -> list[Case]:
            return [case for case in cases if case and state.judges(case)]

        match step:
            case RequestVote() | AppendEntries():
                rule = rules.ONE_VOTE if isinstance(step, RequestVote) else rules.FOLLOWS
                adoption = self._adoption(state, step)
                own = self.allowed(self.observe(state, step.term, adoption), step).case
                more = [adoption, own] if step.term > state.term else [own]
                return [Case(rule), *aside(Case(rules.TELLS_TERM, _name(step))), *more]
            case Timeout():
                return [Case(rules.STANDS), *aside(state.reset_by), waits.timeout_case(state)]
            case Pause():
                return aside(state.reset_by)
            case Votes():
                every = [waits.EVERY_PEER] if step.refused == state.peers else []
                leads = [Case(rules.HEARTBEATS, "term")] if step.may_lead else []
                return [waits.votes_case(state, step), *every, *leads]
            case Outdate():
                return [Case(rules.ADOPTS_FROM_REPLY, state.role)]
            case Listen():
                return [Case(rules.HEARTBEATS, "pace")]
            case GetLeader():
                return [Case(rules.NAMES_LEADER), self._leader_case(state)]
            case Suspend():
                roles = Case(rules.TIMER_SLEEPS, state.role), Case(rules.SLEEPS, state.role)
                return [Case(rules.SLEEPS), *roles]
        return [Case(rules.PRINTS)] if isinstance(step, Lines) else []

    def after(self, before: State, step: Any, seen: Seen) -> State:
        """Return the state after a step; raise Wrong if the task does not allow what was seen."""
        if seen.error:
            raise self.no_answer(before, step, seen)
        try:
            return self._after(before, step, seen)
        except Wrong as wrong:
            # If the failure does not need the stale request, shrinking takes this blame back.
            if before.stale and wrong.case and wrong.case.rule in _SHOW_A_CHANGE:
                wrong.case, wrong.symptom = before.stale_case, wrong.case
            raise

    def _after(self, before: State, step: Any, seen: Seen) -> State:
        state = replace(before, lines=()) if before.lines else before
        if isinstance(step, Suspend):
            return self._after_suspend(state, step, seen)
        if isinstance(step, Request | Outdate):
            # An election up to the term that the server then tells has begun before this step.
            told = seen.reply if isinstance(step, Outdate) else seen.reply.term
            term = step.term - 1 if isinstance(step, Outdate) else max(told or 0, step.term)
            early = [it for it in seen.calls(RequestVote) if it.request.term <= term]
            state = self._events(state, early)
            respond: Any = self._after_outdate if isinstance(step, Outdate) else self._after_request
            state = respond(state, step, seen)
            return self._events(state, [it for it in seen.events if it not in early])
        if isinstance(step, Votes):
            state = replace(state, asked=waits.votes_case(state, step))
        state = self._events(state, seen.events)
        waits.check_silence(before, seen)
        return self.after_waiting(before, state, step, seen)

    def after_waiting(self, before: State, state: State, step: Any, seen: Seen) -> State:
        """Judge a step whose events have led from one state to the other."""
        match step:
            case Timeout():
                return waits.after_timeout(self.times, before, state, seen)
            case Pause():
                return waits.after_pause(self.times, state, seen)
            case Votes():
                return waits.after_votes(before, state, step, seen)
            case Listen():
                return waits.after_listen(self.times, before, state, step, seen)
            case GetLeader() if state.term == before.term:
                return self._after_get_leader(state, seen.reply)
            case Lines() if seen.reply and step.lines == before.lines:
                expected = f"it prints: {seen.reply[0]}"
                raise Wrong(Case(rules.PRINTS), expected, "no such line", certain=False)
        return state

    def no_answer(self, state: State, step: Any, seen: Seen) -> Wrong:
        expected = "the server keeps running" if seen.has_crashed else f"an answer to {_name(step)}"
        return Wrong(None, expected, seen.error, certain=not seen.is_late)

    def _events(self, state: State, events: Any) -> State:
        for event in events:
            state = self.event(state, event)
        return state

    def event(self, state: State, event: Any) -> State:
        if isinstance(event, Answered):
            return self.answered(state, event)
        is_vote = isinstance(event.request, RequestVote)
        return self.stood(state, event) if is_vote else self.beat(state, event)
