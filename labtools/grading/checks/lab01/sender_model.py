"""Lab 1's client as a state machine: for each step of the server, what the task allows.

It has no socket, clock or student. The client's timer may run out at any time, so a retry of the
message in flight is always allowed. As in the server's model, the last mark gets the blame.
"""

import statistics
from dataclasses import dataclass, replace
from typing import NamedTuple

from labtools.author import Case, Rule, Unobservable, Wrong
from labtools.grading.checks.lab01 import rules
from labtools.grading.checks.lab01.protocol import ALL, DATA, START, show

SENDS = 5, 6  # of one message; "5 retries" is read with and without the first
BUF_SIZE = 1024  # unless a scenario is about it
TIMED = 3  # retries, which tell their pace


class Step(NamedTuple):
    """What the server does: one of the kinds below, with its number."""

    kind: str
    number: int = 0


BEGIN = "wait for the start message"
ACK = "acknowledge each message"  # so many, but not the last
FINISH = "acknowledge the last message"
HOLD = "hold back the ack"
OLD_ACK = "send the old ack `{}` again"  # that of so many messages before
LOSE = "lose the ack"  # until so many retries have come
NOISE = "lose the ack, and send the old ack `{}` every 0.2 s"  # so often, or up to a retry
INSIST = "lose the message in flight, and so answer all later ones with `{}`"
_MARKS = {HOLD: rules.WAITS, OLD_ACK: rules.OWN_ACK, LOSE: rules.RETRIES}


class Seen(NamedTuple):
    messages: tuple[bytes, ...] = ()
    waits: tuple[float, ...] = ()  # s before each message, and before the client's end
    has_ended: bool = False
    is_hopeless: bool = False  # It has ended for a reason that no other try avoids.
    ack: bytes = b""  # the server's last


@dataclass(frozen=True)
class State:
    name: str  # or "" if the client is known to choose its own
    data: bytes
    buf_size: int = BUF_SIZE
    converts: bool = False  # the file, so that only its start message tells the size
    ignored: frozenset[Rule] = frozenset()  # found broken already, or left out
    size: int = 0
    in_flight: bytes = b""
    count: int = 0  # of the data messages so far
    done: int = 0  # bytes in them
    sends: int = 1  # of the message in flight
    marks: tuple[Rule, ...] = ()
    has_skipped: bool = False  # the message in flight; the rest of the scenario is to show the harm
    evidence: tuple[Case, ...] = ()  # that the last step could have broken

    @property
    def is_complete(self) -> bool:
        return bool(self.in_flight) and self.done >= self.size


def size_of(state: State, start: bytes) -> int:
    """Return the bytes that are due after this start message."""
    told = start.rpartition(b"|")[2].strip()
    return int(told) if state.converts and told.isdigit() else len(state.data)


def _marks(state: State, step: Step) -> tuple[Rule, ...]:
    is_plain = state.converts or (state.data.isalpha() and 1 < len(state.data) < 100_000)
    facts = {rules.ANY_FILE: not is_plain, rules.FITS: state.buf_size != BUF_SIZE}
    marks = [*(rule for rule, applies in facts.items() if applies), *state.marks]
    return tuple(dict.fromkeys([*marks, _MARKS[step.kind]] if step.kind in _MARKS else marks))


class Sender:
    """The model of the client."""

    def cases(self, state: State, step: Step) -> list[Case]:
        if step.kind == NOISE:
            return [Case(rules.KEEPS_PACE)]
        aside = {BEGIN: [rules.ANNOUNCES], ACK: [rules.IN_ORDER, rules.INTACT]}.get(step.kind, [])
        basic = {BEGIN: [rules.BEGINS], ACK: [rules.SENDS_ON], FINISH: [rules.ENDS]}
        marks = _marks(state, step)
        aside = [rule for rule in aside if rule not in state.ignored]
        found = [*aside, *basic.get(step.kind, []), *marks]
        if len(marks) > 1:
            found.append(rules.SENDS_ANYHOW)
        elif step.kind == LOSE and step.number >= TIMED:
            found.append(rules.GIVES_UP if step.number == ALL else rules.PACE)
        return [Case(rule) for rule in found]

    def after(self, state: State, step: Step, seen: Seen) -> State:
        cases = self.cases(state, step)
        # Only data messages can be too long.
        evidence = tuple(it for it in cases if it.rule is not rules.FITS or step.kind == ACK)
        return replace(self._after(state, step, seen), evidence=evidence)

    def evidence(self, state: State) -> tuple[Case, ...]:
        return state.evidence

    def _after(self, state: State, step: Step, seen: Seen) -> State:
        is_legal = {ACK: not state.is_complete, FINISH: state.is_complete}
        is_legal |= {OLD_ACK: step.number <= state.count, INSIST: state.has_skipped}
        if (step.kind == BEGIN) == bool(state.in_flight) or not is_legal.get(step.kind, True):
            raise Unobservable("no correct server does this here")
        case, state = self.cases(state, step)[-1], replace(state, marks=_marks(state, step))
        if step.kind == FINISH and not seen.has_ended:  # A last, empty piece is allowed.
            raise _missing(case, "the client ends after the last ack", seen)
        judge = {BEGIN: _begin, ACK: _ack, INSIST: _insist, NOISE: _noise}.get(step.kind, _no_ack)
        return state if step.kind == FINISH else judge(state, step, seen, case)


def _missing(case: Case, expected: str, seen: Seen) -> Wrong:
    return Wrong(case, expected, answer(seen), certain=seen.is_hopeless)


def _begin(state: State, step: Step, seen: Seen, case: Case) -> State:
    """R10."""
    if not (start := seen.messages and START.fullmatch(seen.messages[0])):
        raise _missing(case, "a start message `s | seqno0 | filename | total_size`", seen)
    fields = [field.strip() for field in start[2].decode("latin-1").split("|")]
    wanted = [state.name or fields[0], str(size := size_of(state, start[0]))]
    if fields != wanted and rules.ANNOUNCES not in state.ignored:
        case = case if state.marks else Case(rules.ANNOUNCES)
        raise Wrong(case, " | ".join(["s", "seqno0", *wanted]), answer(seen))
    return replace(state, in_flight=start[0], size=size)


def _ack(state: State, step: Step, seen: Seen, case: Case) -> State:
    """R11 and R12."""
    goal = state.count + step.number
    for message in seen.messages:
        if message == state.in_flight or not (data := DATA.fullmatch(message)):
            break
        shown, seqno = f"`{show(message)}`", int(state.in_flight.split(b"|")[1]) + 1
        if len(message) > state.buf_size and rules.FITS in state.marks:
            expected = f"no data message is longer than the buf_size of {state.buf_size}"
            raise Wrong(case, expected, f"{shown} has {len(message)} bytes with its header")
        if int(data[1]) != seqno and rules.IN_ORDER not in state.ignored:
            raise Wrong(case if state.marks else Case(rules.IN_ORDER), f"the seqno {seqno}", shown)
        if not state.data.startswith(data[2], state.done) and rules.INTACT not in state.ignored:
            expected = f"{shown} has the file's bytes from offset {state.done} on"
            said = f"{data[2][:20]!r}..., where the file has {state.data[state.done :][:20]!r}..."
            if not state.marks:  # Its header may have a form that the grader misreads.
                raise Wrong(Case(rules.INTACT), expected, said)
            raise Wrong(case, expected, said, harm=rules.CORRUPT)
        done = state.done + (len(data[2]) or 1)
        state = replace(state, in_flight=message, count=state.count + 1, done=done, sends=1)
    if state.count < goal and not state.is_complete:
        expected = f"the next data message after the ack to `{show(state.in_flight)}`"
        raise _missing(case, expected, seen)
    return state


def _no_ack(state: State, step: Step, seen: Seen, case: Case) -> State:
    """R13 to R15."""
    shown, sends = f"`{show(state.in_flight)}`", state.sends + len(seen.messages)
    basic = Case(rules.RETRIES) if case.rule in (rules.PACE, rules.GIVES_UP) else case
    if other := next((each for each in seen.messages if each != state.in_flight), None):
        said = f"`{show(other)}`, another message"
        expected = f"no other message before the ack to {shown}"
        case = Case(rules.WAITS) if basic.rule is rules.RETRIES else case
        raise Wrong(case, expected, said, then=replace(state, has_skipped=True))
    if step.kind != LOSE and seen.has_ended:
        raise _missing(case, f"the client waits for the ack to {shown}", seen)
    if step.kind == LOSE and not seen.messages:
        # Giving up after one timeout is a missing retry; ending at once or never is more.
        has_waited = seen.has_ended and sum(seen.waits) > 0.3
        case = case if step.number == ALL and not has_waited else basic
        raise _missing(case, f"{shown} again, since its ack was lost", seen)
    if step.kind == LOSE and step.number == ALL and not (seen.has_ended and sends in SENDS):
        said = f"{sends} in all, and it {'has ended' if seen.has_ended else 'has not ended'}"
        certain = seen.has_ended or sends > max(SENDS)
        raise Wrong(case, f"{shown} and 5 retries, then the client ends", said, certain)
    if case.rule is rules.PACE and not 0.35 < (waited := statistics.median(seen.waits)) < 0.75:
        raise Wrong(case, f"a retry of {shown} after 0.5 s", f"after {waited:.1f} s", False)
    return replace(state, sends=sends)


def _noise(state: State, step: Step, seen: Seen, case: Case) -> State:
    """R13 and R14: an old ack does not count, so it does not restart the timeout either."""
    shown = f"`{show(state.in_flight)}`"
    if seen.has_ended or {*seen.messages} - {state.in_flight}:
        raise Wrong(Case(rules.OWN_ACK), f"the client waits for the ack to {shown}", answer(seen))
    if not seen.messages:
        expected = f"a retry of {shown} after 0.5 s, also while old acks come"
        raise Wrong(case, expected, f"none in {sum(seen.waits):.1f} s")  # It gives only a remark.
    return replace(state, sends=state.sends + len(seen.messages))


def _insist(state: State, step: Step, seen: Seen, case: Case) -> State:
    """A client that goes back to the lost piece does no harm."""
    piece = state.in_flight.split(b"|", 2)[2]
    if state.count and seen.has_ended and not any(it.endswith(piece) for it in seen.messages):
        said = f"it has ended without sending `{show(state.in_flight)}` again"
        raise Wrong(case, "the whole file", said, harm=rules.INCOMPLETE)
    return state


def answer(seen: Seen) -> str:
    """Return the client's messages, or their lack, in words."""
    shown = [f"`{show(message)}`" for message in seen.messages]
    said = ", ".join(shown if len(shown) < 4 else [shown[0], "...", shown[-1]]) or "no message"
    return f"{said}, and the client has ended" if seen.has_ended else said
