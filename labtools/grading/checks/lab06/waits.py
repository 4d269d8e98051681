"""Lab 6: what must happen, or must not, while the grader waits. It is a part of the model.

These rules rest on time, which a busy machine can stretch, so no miss here is certain.
"""

import itertools
import statistics
from dataclasses import replace

from labtools.author import Case, Wrong
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.runs import STRAY
from labtools.grading.checks.lab06.settings import Times
from labtools.grading.checks.lab06.state import CANDIDATE, FOLLOWER, LEADER, State
from labtools.grading.checks.lab06.steps import (
    ME,
    Answered,
    AppendEntries,
    Listen,
    RequestVote,
    Seen,
    Suspend,
    Votes,
)

FALLING_ASLEEP = 0.4  # s; some servers go to sleep at the next turn of their loop
_IN_FLIGHT = 0.15  # s in which a heartbeat that was sent has arrived
_ENOUGH_BEATS = 10  # to tell their pace
EVERY_PEER = Case(rules.STANDS, "every peer")
EXPIRED = Case(rules.LATE_VOTES, "after its timer has run out")


def _miss(case: Case | None, expected: str, seen: str) -> Wrong:
    return Wrong(case, expected, seen, certain=False)


def timeout_case(state: State) -> Case:
    if state.reset_by and state.reset_by.rule == rules.TIMER_SLEEPS:
        return Case(rules.SLEEPS, f"goes on as a {state.role}")
    if (state.voted_for, state.leader) == (ME, None):
        return Case(rules.MINORITY, "stands again")
    return Case(rules.STANDS, "without a leader" if state.leader is None else "after a leader")


def after_timeout(times: Times, before: State, state: State, seen: Seen) -> State:
    asked = [it for it in seen.calls(RequestVote) if it.request.term > before.term]
    if not asked:
        expected = f"its timer runs out, and it sends RequestVote for term {before.term + 1}"
        stray = before.deposed if seen.calls(AppendEntries) else None
        raise _miss(stray, expected, f"none in {seen.ended - seen.began:.1f} s")
    first, next_term = asked[0], Case(rules.STANDS, "next term")
    if first.request.term != before.term + 1 and state.judges(next_term):
        expected = f"an election for the next term, {before.term + 1}"
        raise _miss(next_term, expected, f"one for term {first.request.term}")
    # A candidate needs two timeouts for its next election, and a follower one.
    waited, follows = first.time - before.reset_at, Case(rules.FOLLOWS, f"as a {CANDIDATE}")
    limit = max(times.longest, before.timeout + times.shortest * 0.75)
    if before.met_leader and before.timeout and waited > limit and state.judges(follows):
        expected = "a heartbeat of its term makes a candidate a follower"
        seen_text = f"it starts an election after {waited * 1000:.0f} ms, as a candidate does"
        seen_text += f"; as a follower it has taken {before.timeout * 1000:.0f} ms"
        raise _miss(follows, expected, seen_text)
    return state


def after_pause(times: Times, state: State, seen: Seen) -> State:
    waited, timeout = seen.ended - state.reset_at, max(times.longest, state.timeout)
    if state.role == CANDIDATE and waited > timeout:
        return replace(state, role=FOLLOWER, reset_at=seen.ended)  # Its election has failed.
    if state.role == FOLLOWER and state.stale and state.timeout and waited > 3 * timeout:
        expected = "a request with a stale term does not reset the timer"
        seen_text = f"no election in {waited:.1f} s, in which only such requests have come"
        raise _miss(state.stale_case, expected, seen_text)
    return state


def votes_case(state: State, votes: Votes) -> Case:
    if (state.role, state.term) != (CANDIDATE, votes.term):
        return EXPIRED if state.term == votes.term else Case(rules.LATE_VOTES, state.role)
    if len(votes.granted) == len(state.peers):
        return Case(rules.LEADS)
    if len(state.votes | {*votes.granted}) >= state.majority:
        return Case(rules.BARE_MAJORITY, f"of {state.size}")
    if votes.granted or votes.refused:
        return Case(rules.MAJORITY, "too few" if votes.granted else "refusals")
    return Case(rules.MINORITY, "lost calls")


def after_votes(before: State, state: State, votes: Votes, seen: Seen) -> State:
    case = votes_case(before, votes)
    asked = {it.peer for it in seen.events if isinstance(it, Answered)}
    if votes.refused == state.peers and asked and (left := set(state.peers) - asked):
        raise _miss(EVERY_PEER, "RequestVote to every peer", f"none to server {min(left)}")
    given = {it.peer for it in seen.events if isinstance(it, Answered) and it.result}
    has_won = len(before.votes | given) >= state.majority
    if has_won and case.rule != rules.LATE_VOTES and votes.term not in state.led:
        expected = f"with {len(votes.granted) + 1} of {state.size} votes it leads"
        raise _miss(case, expected, "it sends no AppendEntries")
    return state


def after_listen(times: Times, before: State, state: State, listen: Listen, seen: Seen) -> State:
    case = Case(rules.HEARTBEATS, "pace")
    for peer in state.peers if before.role == LEADER else ():
        calls = [it for it in seen.calls(AppendEntries) if it.peer == peer]
        beats = [it.time for it in calls if it.time > seen.began]
        expected = f"a heartbeat to server {peer} every {times.heartbeat * 1000:g} ms"
        if len(beats) < listen.beats:
            seen_text = f"{len(beats)} in {seen.ended - seen.began:.1f} s"
            raise _miss(case, expected, seen_text)
        if listen.beats >= _ENOUGH_BEATS:
            # Many sleep between two rounds of calls, which a busy machine makes slow.
            slowest = 1.4 * times.heartbeat + min(4 * seen.reply, 0.025)
            short, gap, _ = statistics.quantiles(b - a for a, b in itertools.pairwise(beats))
            if gap < 0.8 * times.heartbeat or short > slowest:
                raise _miss(case, expected, f"one every {gap * 1000:.0f} ms")
    return state


def check_silence(before: State, seen: Seen) -> None:
    """Judge the heartbeats of a deposed leader by their time; some may be in flight."""
    late = [it for it in seen.calls(AppendEntries) if it.time > before.reset_at + _IN_FLIGHT]
    if before.deposed and len(late) > STRAY * len(before.peers) / 2:
        seen_text = f"it goes on with heartbeats of term {late[-1].request.term}"
        raise _miss(before.deposed, "it stops leading", seen_text)


def check_sleep(state: State, step: Suspend, seen: Seen) -> None:
    """Judge a server that had this state when it fell asleep."""
    asleep, awake = seen.began + FALLING_ASLEEP, seen.began + step.seconds
    sleeps, timer = Case(rules.SLEEPS, state.role), Case(rules.TIMER_SLEEPS, state.role)
    if seen.reply.answered:
        raise _miss(sleeps, f"no answer for {step.seconds} s", f"it answers {seen.reply.answered}")
    for case, kind in ((timer, RequestVote), (sleeps, AppendEntries)):
        for it in (it for it in seen.calls(kind) if asleep <= it.time < awake):
            sent = f"{kind.__name__} after {it.time - seen.began:.2f} s"
            raise _miss(case, f"no request for {step.seconds} s", sent)
    if not seen.reply.after:
        raise _miss(sleeps, f"it answers again after {step.seconds} s", "it does not")
    elections = {it.request.term for it in seen.calls(RequestVote) if it.request.term > state.term}
    if max([seen.reply.after.term or 0, *elections]) > state.term + len(elections):
        raise _miss(timer, f"it keeps its term, {state.term}, in its sleep", "it has raised it")
