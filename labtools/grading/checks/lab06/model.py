"""Lab 6: follow a real server through the states of spec.py.

The wire does not show all that a server does, such as a timer that ends an election. So the model
keeps every state that is still possible. Before each event it adds what the server may have done by
itself, and then it drops the states that do not allow the event. If none is left, the step is
wrong, and blame.py names the rule. waits.py has the rules that rest on time.
"""

import copy
import functools
from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Any

from labtools.author import Case, Wrong
from labtools.grading.checks.lab06 import rules, waits
from labtools.grading.checks.lab06.blame import Blame
from labtools.grading.checks.lab06.runs import STRAY
from labtools.grading.checks.lab06.settings import Times
from labtools.grading.checks.lab06.spec import CANDIDATE, FOLLOWER, LEADER, ME
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.steps import (
    Answered,
    Asked,
    Called,
    GetLeader,
    Lines,
    Pause,
    RequestVote,
    Seen,
    Stalled,
    Suspend,
    Votes,
    Woke,
    allowed,
)


@functools.lru_cache(maxsize=4096)
def _reachable(possible: tuple[Any, ...], term: int) -> tuple[Any, ...]:
    """Return these states, and then all to which they lead without an input, up to a term."""
    found = list(possible)
    for server in found:
        found += [it for _, _, it in server.by_itself() if it.term <= term and it not in found]
    return tuple(found)


def possible(state: State) -> tuple[Any, ...]:
    """Return the states that the server may have now. One election may not have shown yet."""
    return _reachable(state.possible, state.term + 1)


def narrow(state: State, then: Callable[[Any], Iterable[Any]]) -> bool:
    """Replace each possible state by those that `then` returns; tell whether any is left."""
    before = possible(state)
    state.led |= {it.term for it in before if it.role == LEADER}
    if left := tuple(dict.fromkeys(after for it in before for after in then(it))):
        state.possible = left
    return bool(left)


def accuse(state: State, wrong: Wrong) -> None:
    """Raise a failure, unless it is known. The walk cannot avoid that, and follows the server."""
    if state.judges(wrong.case):
        raise wrong


class Elections:
    """The model of lab 6.

    Args:
        has_log: the server's calls may also carry entries, and so come more often than heartbeats.
    """

    blame = Blame()

    def __init__(self, times: Times | None = None, has_log: bool = False) -> None:
        self.waits = waits.Waits(times or Times(), has_log)

    def cases(self, state: State, step: Any) -> list[Case]:
        """Return what a step tries."""
        return self.blame.cases(state, step)

    def evidence(self, state: State) -> tuple[Case, ...]:
        """Return the cases in which the latest step could have gone wrong."""
        return state.shown

    def after(self, before: State, step: Any, seen: Seen) -> State:
        """Return the state after a step; raise Wrong if the task does not allow what was seen."""
        if seen.error:
            raise self.blame.no_answer(before, step, seen)
        state = copy.copy(before)
        state.shown = tuple(self.cases(before, step))
        try:
            self.begin(state, step, seen)
            for event in seen.events:
                self.take(state, event)
            self.end(before, state, step, seen)
        except Wrong as wrong:
            raise self.blame.earlier_step(state, wrong) from None
        state.lines = _lines(before.server, state.server, step)
        return state

    def begin(self, state: State, step: Any, seen: Seen) -> None:
        """Judge a step as far as its events do not matter."""
        if isinstance(step, Votes):
            state.votes = self.blame.votes_case(state, step)
        elif isinstance(step, Suspend):
            waits.check_sleep(state, step, seen)
        elif isinstance(step, Lines) and seen.reply and step.lines == state.lines:
            expected = f"it prints: {seen.reply[0]}"
            raise Wrong(Case(rules.PRINTS), expected, "no such line", certain=False)

    def take(self, state: State, event: Any) -> None:
        """Drop the states that do not allow an event."""
        match event:
            case Asked():
                self.asked(state, event)
            case Called(request=RequestVote()):
                self.stood(state, event)
            case Called():
                self.beat(state, event)
            case Answered():
                self.answered(state, event)
            case Woke():
                waits.woke(state, event.time)
            case Stalled():
                state.possible = _reachable(state.possible, state.term + 1 + event.timeouts)

    def end(self, before: State, state: State, step: Any, seen: Seen) -> None:
        """Judge a step whose events have led from one state to the other."""
        if isinstance(step, GetLeader) and state.term == before.term:
            wrong = functools.partial(self.blame.wrong_leader, before, seen.reply)
            self._answers(state, step, lambda named: named == seen.reply, wrong)
        self.waits.judge(before, state, step, seen)

    def allowed(self, state: State, server: Any, step: Any) -> Iterable[tuple[Any, Any, Any]]:
        """Return what the specification allows; a subclass may tolerate more."""
        return allowed(server, step)

    def _answers(
        self, state: State, step: Any, fits: Callable[[Any], bool], wrong: Callable[[], Wrong]
    ) -> None:
        """Keep the states that allow an answer."""
        was = state.server
        if not narrow(
            state, lambda s: (it for _, o, it in self.allowed(state, s, step) if fits(o))
        ):
            raise wrong()
        if all(it.term > state.term and it.voted_for == ME for it in state.possible):
            state.doubt = state.doubt or self.blame.earlier_step(state, wrong())
            state.doubted = state.doubted or was

    def asked(self, state: State, event: Asked) -> None:
        """Judge the reply to a request."""
        before, (_, request, reply) = copy.copy(state), event
        tells_term = state.judges(self.blame.telling_case(request))

        def fits(output: tuple[int, bool]) -> bool:
            return output[1] == reply.result and (output[0] == reply.term or not tells_term)

        self._answers(state, request, fits, lambda: self.blame.wrong_reply(before, request, reply))
        state.term = max(state.term, request.term)
        old, new = before.server, state.server
        if tells_term and request.term > old.term:
            state.shown += (self.blame.telling_case(request),)
        state.suspects = self.blame.suspects(before, request)
        if request.term < new.term:
            return
        if (old.role, new.role) == (LEADER, FOLLOWER):
            state.turned, state.was_leader = self.blame.adoption(old, request), True
        elif not state.was_leader:
            meets = (old.role, old.term, new.role) == (CANDIDATE, request.term, FOLLOWER)
            state.turned = waits.MEETS_ITS_LEADER if meets else None
        if (reset := self.blame.reset_case(old, request, reply.result)) or old.term < new.term:
            state.reset_at, state.reset_by = event.time, reset

    def stood(self, state: State, called: Called) -> None:
        """Take a RequestVote of the server. That of an earlier election may come late."""
        term, was = called.request.term, state.server
        self._check_id(state, called, Case(rules.STANDS, "its id"))
        if term in state.stood:
            return
        if not narrow(state, lambda s: [s] * ((s.term, s.voted_for == ME) >= (term, True))):
            accuse(state, self.blame.wrong_election(state, term))
            servers = (replace(it, term=term - 1, role=FOLLOWER) for it in state.possible)
            state.possible = tuple(next(it.by_itself())[2] for it in servers)
        state.stood, state.doubt, state.doubted = state.stood | {term}, None, None
        if term > state.term:
            self.waits.stood(state, was, called.time)
            state.term, state.answered = term, frozenset()
            state.suspects = tuple(it for it in state.suspects if it.rule not in rules.ALL)

    def _check_id(self, state: State, called: Called, case: Case) -> None:
        if called.request.sender != ME:
            expected = f"its {type(called.request).__name__} has its own id, {ME}"
            accuse(state, Wrong(case, expected, f"it has {called.request.sender}"))

    def answered(self, state: State, event: Answered) -> None:
        """Take a peer's reply."""
        was, before = state.server, state.possible
        narrow(state, lambda s: [s.reply(event.peer, event.request, event.term, event.result)])
        if isinstance(event.request, RequestVote) and event.request.term == state.term:
            state.answered |= {event.peer}
        if event.term > was.term:  # Until an answer has that term, the reply may have been lost.
            state.possible += before
            state.term = max(state.term, event.term)
            waits.outdated(state, was, event.time)

    def beat(self, state: State, called: Called) -> None:
        """Take an AppendEntries of the server. It may have been in flight as its term ended."""
        term = called.request.term

        def has_led(it: Any) -> bool:
            is_over = term < min(it.term, state.term) and term in state.led
            return is_over or (it.role, it.term) == (LEADER, term)

        if narrow(state, lambda s: [s] * has_led(s)):
            self._check_id(state, called, Case(rules.HEARTBEATS, "its id"))
            return
        # Some threads read the term only as they send, and so have that which ended the leadership.
        if state.led and term not in state.stood and state.extra_beats.count(called.peer) < STRAY:
            state.extra_beats += (called.peer,)
            return
        wrong = self.blame.wrong_heartbeat(state, term)
        if state.judges(wrong.case) or not narrow(
            state, lambda s: [s.lead()] * ((s.term, s.voted_for) == (term, ME))
        ):
            raise wrong


def _lines(old: Any, new: Any, step: Any) -> tuple[str, ...]:
    """Return the lines that a server must print as a step leads it from one state to the other."""
    if isinstance(step, Suspend):
        return (
            f"Command from client: suspend {step.seconds}",
            f"Sleeping for {step.seconds} seconds",
        )
    if isinstance(step, GetLeader) and old == new:
        _, named, _ = next(new.get_leader())
        address = [] if named is None else [f"{named} {{address of {named}}}"]
        return "Command from client: getleader", *address
    if isinstance(step, Pause | Lines):
        return ()
    has_voted = new.voted_for is not None and (old.term, old.voted_for) != (new.term, new.voted_for)
    lines = {
        "The leader is dead": has_voted and new.voted_for == ME,
        f"Voted for node {new.voted_for}": has_voted,
        "Votes received": new.role == LEADER != old.role,
        f"I am a {new.role}. Term: {new.term}": (old.role, old.term) != (new.role, new.term),
    }
    return tuple(line for line, is_due in lines.items() if is_due)
