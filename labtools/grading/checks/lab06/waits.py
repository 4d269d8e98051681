"""Lab 6: what must happen, or must not, while the grader waits.

These rules rest on time, which a busy machine can stretch, so no miss here is certain.
"""

import itertools
import math
import statistics
from dataclasses import replace
from typing import Any

from labtools.author import Case, Unobservable, Wrong
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.runs import STRAY
from labtools.grading.checks.lab06.settings import Times
from labtools.grading.checks.lab06.spec import CANDIDATE, FOLLOWER, LEADER, ME
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.steps import (
    Answered,
    AppendEntries,
    Asked,
    Listen,
    Outdate,
    Pause,
    Repeat,
    RequestVote,
    Seen,
    Suspend,
    Timeout,
    Votes,
)

FALLING_ASLEEP = 0.4  # s; some servers go to sleep at the next turn of their loop
IN_FLIGHT = 0.15  # s in which a call that was made has arrived
EXPIRED = Case(rules.LATE_VOTES, "after its timer has run out")
OLD_VOTES = Case(rules.MAJORITY, "votes of an earlier election")
MEETS_ITS_LEADER = Case(rules.FOLLOWS, "a heartbeat of its own term")
HEARTBEAT = Case(rules.HEARTBEAT_RESETS, "each heartbeat")
IN_DOUBT = "a time that only a busy machine excuses"  # as a situation; such a pass is tried again
_AFTER_A_LEADER = Case(rules.STANDS, "after a leader")
BLOCKS = "it waits for that reply: does it hold its lock, call in turn, or run out of threads?"


def _miss(case: Case | None, expected: str, seen: str, **more: Any) -> Wrong:
    return Wrong(case, expected, seen, certain=False, **more)


def timeout_case(state: State) -> Case:
    """Return the case of a wait for its next election."""
    if state.turned:
        return Case(state.turned.rule, f"its timer after {state.turned.situation}")
    if (state.server.voted_for, state.server.leader) == (ME, None):
        return Case(rules.MINORITY, f"stands again after {len(state.answered)} replies")
    if state.server.leader is not None:
        return _AFTER_A_LEADER
    return Case(
        rules.STANDS, "without a vote" if state.server.voted_for is None else "after a vote"
    )


def listen_case(step: Listen) -> Case:
    kinds = {"silence": step.silent, "lost calls": step.lost, "requests": step.traffic}
    found = next((kind for kind, it in kinds.items() if it), "pace" if step.is_timed else "")
    return Case(rules.HEARTBEATS, found)


def woke(state: State, now: float) -> None:
    role = state.server.role
    state.reset_at, state.timeout = now, 0.0
    state.reset_by = Case(rules.TIMER_SLEEPS, f"the end of its sleep as a {role}")
    state.turned = None if role == LEADER else Case(rules.SLEEPS, f"a sleep as a {role}")


def outdated(state: State, was: Any, now: float) -> None:
    """Note that a reply has made it a follower. Only a leader's timer was surely not running."""
    state.turned, state.was_leader = Case(rules.ADOPTS_FROM_REPLY, was.role), was.role == LEADER
    reset = Case(rules.VOTE_RESETS, "the end of its leadership")
    state.reset_at, state.reset_by = now, reset if state.was_leader else None


def check_sleep(state: State, step: Suspend, seen: Seen) -> None:
    """Judge a server that had this state when it fell asleep."""
    asleep, awake = seen.began + FALLING_ASLEEP, seen.began + step.seconds
    role, term = state.server.role, state.server.term
    sleeps, timer = Case(rules.SLEEPS, role), Case(rules.TIMER_SLEEPS, role)
    if seen.reply.answered:
        raise _miss(sleeps, f"no answer for {step.seconds} s", f"it answers {seen.reply.answered}")
    for case, kind in ((timer, RequestVote), (sleeps, AppendEntries)):
        for it in (it for it in seen.calls(kind) if asleep <= it.time < awake):
            sent = f"{kind.__name__} after {it.time - seen.began:.2f} s"
            raise _miss(case, f"no request for {step.seconds} s", sent)
    if not seen.reply.after:
        raise _miss(sleeps, f"it answers again after {step.seconds} s", "it does not")
    elections = {it.request.term for it in seen.calls(RequestVote) if it.request.term > term}
    if max([seen.reply.after.term or 0, *elections]) > term + len(elections):
        raise _miss(timer, f"it keeps its term, {term}, in its sleep", "it has raised it")


class Waits:
    """Judges the steps that wait. One in which nothing could have gone wrong is no evidence."""

    def __init__(self, times: Times, has_log: bool) -> None:
        self.times, self._has_log = times, has_log

    def stood(self, state: State, was: Any, now: float) -> None:
        """Judge the time of a new election."""
        waited, reset = now - state.reset_at, state.reset_by
        if reset:
            self._check_reset(state, reset, waited)
        is_measured = was.role == FOLLOWER and reset and (state.was_leader or not state.turned)
        state.timeout = waited if is_measured else 0.0
        state.reset_at, state.reset_by, state.turned, state.was_leader = now, None, None, False
        state.votes = state.votes and OLD_VOTES

    def _check_reset(self, state: State, reset: Case, waited: float) -> None:
        """Judge an election that has come so long after a step that had to reset the timer."""
        # A request of lab 6b is blamed only if a plain heartbeat does reset the timer.
        symptom = reset if reset.rule in rules.ALL else HEARTBEAT
        if waited > 0.9 * self.times.shortest or not all(map(state.judges, (reset, symptom))):
            return
        state.shown = Case(reset.rule, IN_DOUBT), *state.shown
        if waited < self.times.shortest / 2:
            seen = f"it starts an election only {max(waited, 0) * 1000:.0f} ms later"
            raise _miss(reset, f"the timer is reset at {reset.situation}", seen, symptom=symptom)

    def judge(self, before: State, state: State, step: Any, seen: Seen) -> None:
        late = [it for it in seen.calls(AppendEntries) if it.time > before.reset_at + IN_FLIGHT]
        if before.was_leader and len(late) > STRAY * len(before.peers) / 2:
            seen_text = f"it goes on with heartbeats of term {late[-1].request.term}"
            raise _miss(before.turned, "it stops leading", seen_text)
        match step:
            case Timeout():
                self._timeout(before, state, seen)
            case Pause():
                self._pause(before, state, seen)
            case Repeat():
                self._repeat(before, state, step, seen)
            case Votes():
                self._votes(before, state, step, seen)
            case Outdate():
                self._outdate(state, step, seen)
            case Listen():
                self._listen(before, state, step, seen)

    def _timeout(self, before: State, state: State, seen: Seen) -> None:
        case, term, times = timeout_case(before), before.term, self.times
        asked = [it for it in seen.calls(RequestVote) if it.request.term > term]
        if before.server.role == LEADER or before.server.term < term:
            state.shown = ()
        elif not asked:
            expected = f"its timer runs out, and it sends RequestVote for term {term + 1}"
            seen_text = f"none in {seen.ended - seen.began:.1f} s"
            raise _miss(case, expected, seen_text, symptom=before.turned and _AFTER_A_LEADER)
        elif before.turned == MEETS_ITS_LEADER and before.timeout:
            # A candidate needs two timeouts for its next election, and a follower one.
            waited = asked[0].time - before.reset_at
            if waited > max(times.longest, before.timeout + times.shortest * 0.75):
                seen_text = f"it starts an election after {waited * 1000:.0f} ms, as a candidate"
                seen_text += f" does; as a follower it has taken {before.timeout * 1000:.0f} ms"
                raise _miss(case, "a heartbeat of its term makes a candidate a follower", seen_text)

    def _pause(self, before: State, state: State, seen: Seen) -> None:
        if state.doubt and before.doubt and seen.ended - seen.began >= IN_FLIGHT:
            # Only heartbeats tell whether a former leader that names itself still leads.
            beats = [it for it in seen.calls(AppendEntries) if it.time > seen.began + IN_FLIGHT / 2]
            case = before.turned if before.was_leader and beats else state.doubt.case
            raise replace(state.doubt, case=case, certain=False)
        waited = seen.ended - state.reset_at
        if state.timeout and waited > max(self.times.longest, state.timeout):
            # Its election has failed by now, if it was still on.
            state.possible = tuple(
                replace(it, role=FOLLOWER) if (it.role, it.term) == (CANDIDATE, state.term) else it
                for it in state.possible
            )

    def _repeat(self, before: State, state: State, step: Repeat, seen: Seen) -> None:
        last, asked = seen.of(Asked)[-1].time, seen.calls(RequestVote)
        asked = [it for it in asked if it.request.term not in before.stood]
        has_lasted = last > seen.began + step.seconds - 2 * self.times.often
        if step.resets and asked and state.reset_by:
            # The next request has overtaken its RequestVote, and so has hidden the election.
            resets = [it.time for it in seen.of(Asked) if it.request.term < asked[0].request.term]
            self._check_reset(state, state.reset_by, asked[0].time - max(resets, default=-math.inf))
        if (asked or not has_lasted) if step.resets else not asked:
            state.shown = ()
        elif not step.resets and has_lasted and asked[0].time - last < step.seconds / 2:
            case = state.shown[-1]
            seen_text = f"no election in {step.seconds:.1f} s of such requests, but one soon after"
            raise _miss(case, f"{case.situation} does not reset the timer", seen_text)

    def _votes(self, before: State, state: State, votes: Votes, seen: Seen) -> None:
        case, server = state.shown[-1], before.server
        replies = {it.peer: it.result for it in seen.of(Answered)}
        given = {peer for peer, result in replies.items() if result}
        if not votes.may_lead:
            left = set(votes.refused) - replies.keys() - {it.peer for it in seen.calls(RequestVote)}
            if votes.refused == state.peers and replies and left and state.term == before.term:
                every = Case(rules.STANDS, "every peer")
                if state.judges(every):
                    raise _miss(every, "RequestVote to every peer", f"none to server {min(left)}")
            state.shown *= bool(given if votes.granted else replies or votes.lost)
        elif case.rule == rules.LATE_VOTES or not replies and votes.granted == state.peers:
            state.shown = ()
        elif not any(it.request.term == votes.term for it in seen.calls(AppendEntries)):
            if seen.began + self.times.often > before.reset_at + self.times.shortest:
                raise Unobservable("its timer may have ended the election before the votes came")
            expected = f"with {len(votes.granted) + 1} of {state.size} votes it leads"
            silent = set(state.peers) - {
                *votes.granted,
                *votes.refused,
                *votes.lost,
                *before.answered,
            }
            if silent:
                seen_text = f"it does not while server {min(silent)} is silent; {BLOCKS}"
                raise _miss(case, expected, seen_text, fault=BLOCKS)
            if len(server.votes | given) >= server.majority:
                raise _miss(case, expected, "it sends no AppendEntries")
            state.shown = ()

    def _outdate(self, state: State, step: Outdate, seen: Seen) -> None:
        if not any(it.term == step.term for it in seen.of(Answered)):
            state.shown = ()
        elif step.waits and not any(term > step.term for term in state.stood):
            calls = seen.calls(RequestVote)[-1:] or seen.calls(AppendEntries)[-1:]
            stays = f"it goes on in term {calls[0].request.term}" if calls else "it falls silent"
            expected = f"after a reply with the term {step.term}, its next election is for the next"
            raise _miss(state.shown[-1], expected, stays)

    def _listen(self, before: State, state: State, step: Listen, seen: Seen) -> None:
        if before.server.role != LEADER:
            state.shown = ()
            return
        case, pace, ends = listen_case(step), self.times.heartbeat, seen.began + step.seconds
        for peer in sorted(set(state.peers) - {*step.silent, *step.lost}):
            beats = [it.time for it in seen.calls(AppendEntries) if it.peer == peer]
            beats = [time for time in beats if time > seen.began]
            expected = f"a heartbeat to server {peer} every {pace * 1000:g} ms"
            pause = max(b - a for a, b in itertools.pairwise([seen.began, *beats, ends]))
            if pause > self.times.longest and step.silent:
                seen_text = f"none for {pause:.1f} s while server {step.silent[0]} is silent"
                symptom = listen_case(Listen(0))
                raise _miss(case, expected, f"{seen_text}; {BLOCKS}", fault=BLOCKS, symptom=symptom)
            if pause > self.times.longest:
                raise _miss(case, expected, f"none for {pause:.1f} s")
            if step.is_timed and len(beats) > 2:
                # Many sleep between two rounds of calls, which a busy machine makes slow.
                slowest = 1.4 * pace + min(4 * seen.reply, 0.025)
                short, gap, _ = statistics.quantiles(b - a for a, b in itertools.pairwise(beats))
                # After a stall, calls arrive in a bunch; the count over the whole span stays right.
                gap = max(gap, (seen.ended - seen.began) / len(beats))
                if short > slowest or gap < 0.8 * pace and not self._has_log:
                    raise _miss(case, expected, f"one every {gap * 1000:.0f} ms")
            if step.is_timed and step.seconds > 1.6 * pace * len(beats):
                state.shown += (Case(rules.HEARTBEATS, IN_DOUBT),)
