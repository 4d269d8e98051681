"""Lab 6 as a state machine: for each step, what the task allows. Read it beside Figure 2.

It has no socket, clock or student. Three things differ from a server's own code:

- The timer is an input that may come at any time: the model takes it when a RequestVote shows it.
- Where the task leaves a choice, there are two allowed answers, and the model follows the server.
- An answer that an unseen timer or a late message could explain is not `certain`.
"""

import itertools
import statistics
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from labtools.author import Case, Rule, Wrong
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.invariants import OLD_TERM, TWO_LEADERS
from labtools.grading.checks.lab06.runs import STRAY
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

FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"
FALLING_ASLEEP = 0.4  # s; some servers go to sleep at the next turn of their loop
_ENOUGH_BEATS = 10  # to tell their pace
# Rules in whose steps it shows if a request of a lower term has changed the vote, leader or role.
_SHOW_A_CHANGE = (
    *(rules.ONE_VOTE, rules.NAMES_LEADER, rules.NAMES_VOTE),
    *(rules.LEADS, rules.BARE_MAJORITY, rules.HEARTBEATS),
)


class Times(NamedTuple):
    """The task's election timeouts, and the accepted time between two heartbeats."""

    shortest: float = 0.150
    longest: float = 0.300
    fastest_beat: float = 0.040
    slowest_beat: float = 0.070


@dataclass(frozen=True)
class State:
    size: int
    ignored: frozenset[Case | Rule] = frozenset()  # found broken already, or not built yet
    # The server's own state
    role: str = FOLLOWER
    term: int = 0
    voted_for: int | None = None
    leader: int | None = None
    votes: frozenset[int] = frozenset()  # in this term, its own included
    # What it has done
    stood: frozenset[int] = frozenset()  # terms
    led: frozenset[int] = frozenset()
    strays: tuple[int, ...] = ()  # peers that got a heartbeat of a term that it has not won
    lines: tuple[str, ...] = ()  # that the latest step must print
    # Its timer
    reset_at: float = 0.0  # the latest time at which it may have been reset
    reset_by: Case | None = None  # the step that had to reset it then
    timeout: float = 0.0  # as last measured, or longer
    # Earlier steps, which get the blame for what shows only later
    asked: Case | None = None  # the latest answers to its RequestVote
    deposed: Case | None = None  # what has ended its reign, until it stands again
    met_leader: bool = False  # a heartbeat has ended its election, and nothing has come since
    stale: Request | None = None  # the latest request of a lower term, in this role and term

    @property
    def majority(self) -> int:
        return self.size // 2 + 1

    @property
    def peers(self) -> tuple[int, ...]:
        return tuple(i for i in range(self.size) if i != ME)

    def judges(self, case: Case | None) -> bool:
        return bool(case) and not self.ignored & {case, case and case.rule}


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


def _stale_case(state: State) -> Case | None:
    return Case(rules.STALE, _name(state.stale)) if state.stale else None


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
        reset = Case(rules.VOTE_RESETS, "vote")
        return replace(state, voted_for=request.sender, lines=lines, reset_at=now, reset_by=reset)

    def appended(self, state: State, request: AppendEntries, result: bool, now: float) -> State:
        if state.role == CANDIDATE:
            state = replace(self.become(state, FOLLOWER), met_leader=True)
        reset = Case(rules.HEARTBEAT_RESETS, str(result))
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
            stale = Case(rules.STALE, _name(request)) if is_stale else _stale_case(before)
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
            seen = f"it stands for election {max(waited, 0) * 1000:.0f} ms after that"
            raise Wrong(state.reset_by, state.reset_by.rule.sentence, seen, certain=False)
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

    def _votes_case(self, state: State, votes: Votes) -> Case:
        if (state.role, state.term) != (CANDIDATE, votes.term):
            return Case(rules.LATE_VOTES, f"at a {state.role}, {min(state.term - votes.term, 1)}")
        if len(votes.granted) == len(state.peers):
            return Case(rules.LEADS)
        if len(state.votes | {*votes.granted}) >= state.majority:
            return Case(rules.BARE_MAJORITY, f"of {state.size}")
        if votes.granted or votes.refused:
            return Case(rules.MAJORITY, "too few" if votes.granted else "refusals")
        return Case(rules.MINORITY, "lost calls")

    def _after_votes(self, before: State, state: State, votes: Votes, seen: Seen) -> State:
        case = self._votes_case(before, votes)
        if state.term == before.term and case.rule != rules.LATE_VOTES and not votes.granted:
            asked = {it.peer for it in seen.events if isinstance(it, Answered)}
            is_whole = len(votes.refused) == len(state.peers)
            if is_whole and asked and (left := set(state.peers) - asked):
                seen_text = f"none has reached server {min(left)}"
                case = Case(rules.STANDS, "every peer")
                raise Wrong(case, "RequestVote to every peer", seen_text, certain=False)
        given = {it.peer for it in seen.events if isinstance(it, Answered) and it.result}
        has_won = len(before.votes | given) >= state.majority
        if has_won and case.rule != rules.LATE_VOTES and votes.term not in state.led:
            expected = f"with {len(votes.granted) + 1} of {state.size} votes it leads"
            raise Wrong(case, expected, "it sends no AppendEntries", certain=False)
        return state

    def _timeout_case(self, state: State) -> Case:
        if state.reset_by and state.reset_by.rule == rules.TIMER_SLEEPS:
            return Case(rules.SLEEPS, f"goes on as a {state.role}")
        if (state.voted_for, state.leader) == (ME, None):
            return Case(rules.MINORITY, "stands again")
        return Case(rules.STANDS, "without a leader" if state.leader is None else "after a leader")

    def _after_timeout(self, before: State, state: State, seen: Seen) -> State:
        asked = [it for it in seen.calls(RequestVote) if it.request.term > before.term]
        if not asked:
            expected = f"its timer runs out, and it sends RequestVote for term {before.term + 1}"
            stray = before.deposed if seen.calls(AppendEntries) else None
            raise Wrong(stray, expected, f"none in {seen.ended - seen.began:.1f} s", certain=False)
        first, next_term = asked[0], Case(rules.STANDS, "next term")
        if first.request.term != before.term + 1 and state.judges(next_term):
            expected = f"an election for the next term, {before.term + 1}"
            raise Wrong(next_term, expected, f"one for term {first.request.term}", certain=False)
        # A candidate needs two timeouts for its next election, and a follower one.
        waited, follows = first.time - before.reset_at, Case(rules.FOLLOWS, f"as a {CANDIDATE}")
        limit = max(self.times.longest, before.timeout + self.times.shortest * 0.75)
        if before.met_leader and before.timeout and waited > limit and state.judges(follows):
            expected = "a heartbeat of its term makes a candidate a follower"
            seen_text = f"it stands after {waited * 1000:.0f} ms, as a candidate does"
            seen_text += f"; as a follower it has taken {before.timeout * 1000:.0f} ms"
            raise Wrong(follows, expected, seen_text, certain=False)
        return state

    def _after_pause(self, state: State, seen: Seen) -> State:
        waited, timeout = seen.ended - state.reset_at, max(self.times.longest, state.timeout)
        if state.role == CANDIDATE and waited > timeout:
            return replace(state, role=FOLLOWER, reset_at=seen.ended)  # Its election has failed.
        if state.role == FOLLOWER and state.stale and state.timeout and waited > 3 * timeout:
            expected = "a request with a lower term does not reset the timer"
            seen_text = f"no election in {waited:.1f} s, in which only such requests have come"
            raise Wrong(_stale_case(state), expected, seen_text, certain=False)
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
        if term in state.led:  # It may have been under way when the reign ended.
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
            is_unsafe = not case.situation.endswith("0") and term in (state.term, state.term + 1)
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

    def _after_listen(self, before: State, state: State, listen: Listen, seen: Seen) -> State:
        case = Case(rules.HEARTBEATS, "pace")
        for peer in state.peers if before.role == LEADER else ():
            calls = [it for it in seen.calls(AppendEntries) if it.peer == peer]
            times = [it.time for it in calls if it.time > seen.began]
            expected = f"a leader sends heartbeats to server {peer}, one every 50 ms"
            if len(times) < listen.beats:
                seen_text = f"{len(times)} in {seen.ended - seen.began:.1f} s"
                raise Wrong(case, expected, seen_text, certain=False)
            if listen.beats >= _ENOUGH_BEATS:
                # Many sleep between two rounds of calls, which a busy machine makes slow.
                slowest = self.times.slowest_beat + min(4 * seen.reply, 0.025)
                short, gap, _ = statistics.quantiles(b - a for a, b in itertools.pairwise(times))
                if gap < self.times.fastest_beat or short > slowest:
                    raise Wrong(case, expected, f"one every {gap * 1000:.0f} ms", certain=False)
        return state

    def _after_outdate(self, state: State, step: Outdate, seen: Seen) -> State:
        case = Case(rules.ADOPTS_FROM_REPLY, state.role)
        if (seen.reply or 0) < step.term:
            expected = f"a reply with the term {step.term} makes it a follower of that term"
            told = f"it stays in term {seen.reply}" if seen.reply else "it does not tell its term"
            raise Wrong(case, expected, told, certain=False)
        reset = Case(rules.VOTE_RESETS, "stepping down") if state.role == LEADER else None
        state = replace(self.observe(state, step.term, case), reset_at=seen.began, reset_by=reset)
        # The term was read from a stale request, which a server that is known to obey it obeys.
        is_harmless = state.judges(Case(rules.STALE, _name(PROBE)))
        return state if is_harmless else replace(state, stale=PROBE)

    def _check_silence(self, before: State, seen: Seen) -> None:
        """Judge the heartbeats of a deposed leader by their time; some may be under way."""
        late = [it for it in seen.calls(AppendEntries) if it.time > before.reset_at + 0.15]
        if before.deposed and len(late) > STRAY * len(before.peers) / 2:
            seen_text = f"it goes on with heartbeats of term {late[-1].request.term}"
            raise Wrong(before.deposed, "it stops leading", seen_text, certain=False)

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
        raise Wrong(case, expected, seen, certain=ME not in (known, named))

    def _after_suspend(self, state: State, step: Suspend, seen: Seen) -> State:
        asleep, awake = seen.began + FALLING_ASLEEP, seen.began + step.seconds
        sleeps, timer = Case(rules.SLEEPS, state.role), Case(rules.TIMER_SLEEPS, state.role)
        state = self._events(state, [it for it in seen.events if it.time < asleep])
        if seen.reply.answered:
            seen_text = f"it answers {seen.reply.answered}"
            raise Wrong(sleeps, f"no answer for {step.seconds} s", seen_text, certain=False)
        for it in seen.events:
            if isinstance(it, Called) and asleep <= it.time < awake:
                seen_text = f"{_name(it.request)} after {it.time - seen.began:.2f} s"
                case = timer if isinstance(it.request, RequestVote) else sleeps
                raise Wrong(case, f"no request for {step.seconds} s", seen_text, certain=False)
        if not seen.reply.after:
            expected = f"it answers again after {step.seconds} s"
            raise Wrong(sleeps, expected, "it does not", certain=False)
        state = replace(state, reset_at=awake, reset_by=timer, timeout=0.0)
        later = [it for it in seen.events if it.time >= awake]
        terms = [state.term, *(it.request.term for it in later if isinstance(it, Called))]
        if max(seen.reply.after.term or 0, *terms) > state.term + len(
            set(terms[1:]) - {state.term}
        ):
            expected = f"it keeps its term, {state.term}, during the sleep"
            raise Wrong(timer, expected, "it has raised it", certain=False)
        lines = (
            f"Command from client: suspend {step.seconds}",
            f"Sleeping for {step.seconds} seconds",
        )
        return replace(self._events(state, later), lines=lines)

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
                return [Case(rules.STANDS), *aside(state.reset_by), self._timeout_case(state)]
            case Pause():
                return aside(state.reset_by)
            case Votes():
                every = [Case(rules.STANDS, "every peer")] * (len(step.refused) == state.size - 1)
                leads = [Case(rules.HEARTBEATS, "term")] if step.may_lead else []
                return [self._votes_case(state, step), *every, *leads]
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
                wrong.case, wrong.symptom = _stale_case(before), wrong.case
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
            state = replace(state, asked=self._votes_case(state, step))
        state = self._events(state, seen.events)
        self._check_silence(before, seen)
        return self.after_waiting(before, state, step, seen)

    def after_waiting(self, before: State, state: State, step: Any, seen: Seen) -> State:
        """Judge a step whose events have led from one state to the other."""
        match step:
            case Timeout():
                return self._after_timeout(before, state, seen)
            case Pause():
                return self._after_pause(state, seen)
            case Votes():
                return self._after_votes(before, state, step, seen)
            case Listen():
                return self._after_listen(before, state, step, seen)
            case GetLeader() if state.term == before.term:
                return self._after_get_leader(state, seen.reply)
            case Lines() if seen.reply:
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
