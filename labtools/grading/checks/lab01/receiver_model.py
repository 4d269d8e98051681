"""Lab 1's server as a state machine: for each step, what the task allows.

It has no socket, clock or student. The messages of a file count from 0, which is its start message,
whatever its seqno0. A wrong step may show only in a later ack or in the file, so a session keeps
the rules that have applied to it, its marks, and the last of them gets the blame.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from os.path import commonprefix
from pathlib import PurePath
from typing import NamedTuple

from labtools.author import Case, Rule, Unobservable, Wrong
from labtools.grading.checks.lab01 import rules
from labtools.grading.checks.lab01.protocol import ABANDON_AFTER, KEEP_FINISHED, Dialect, Disk, show

SWEEP_TIME = 1.3  # s by which a server may be late: many look for old sessions once a second
LARGE = 350_000  # bytes
_DUPLICATES = {rules.START_AGAIN, rules.DATA_AGAIN, rules.LATE}
_OF_STARTS = {rules.ACKS_START, rules.START_AGAIN, rules.LATE, rules.EMPTY}  # Others need data.


@dataclass(eq=False)
class File:
    """An upload. With `fills`, its messages are as long as allowed."""

    name: str
    data: bytes
    seqno0: int = 0
    fills: bool = False
    client: int = 1  # its number in reports
    dialect: Dialect = Dialect()
    follows: "File | None" = None  # It comes from that upload's address, and else from a new one.

    def messages(self, buf_size: int) -> list[bytes]:
        size = buf_size if self.fills and buf_size else min(300, max(16, buf_size // 2 or 100))
        found, done = [self.dialect.join("s", self.seqno0, self.name, len(self.data))], 0
        while done < len(self.data):
            header = self.dialect.join("d", self.seqno0 + len(found), "")
            room = max(1, size - len(header))
            found.append(header + self.data[done : done + room])
            done += room
        return found


class Send(NamedTuple):
    """Send these messages, each after the ack to the one before."""

    file: File
    first: int
    last: int
    listens: float = 0.0  # s for an ack, if none is due


class Look(NamedTuple):
    file: File


class Pause(NamedTuple):
    seconds: float
    is_busy: bool = False  # Another client sends meanwhile.
    wakes: bool = False  # Another client speaks at its end.


class Seen(NamedTuple):
    """What has come of a step. The times count from the client's last message that got its ack."""

    number: int = 0  # of the last message that was sent
    message: bytes = b""
    reply: bytes = b""  # the last
    asks: int = -1  # the latest message that an ack asks for
    buf_size: int = 0
    sent_after: float = 0.0  # s
    passed_after: float = float("inf")  # s until it has ended, or answered a later message instead
    has_ended: bool = False
    disk: Disk = Disk()


@dataclass(frozen=True)
class Session:
    count: int  # of its messages
    buf_size: int
    awaited: int = 0
    silence: float = 0.0  # s, at least
    marks: tuple[Rule, ...] = ()
    is_suspect: bool = False  # An ack was wrong; the rest of the transfer is to show the harm.

    @property
    def is_finished(self) -> bool:
        return self.awaited == self.count

    @property
    def lifetime(self) -> float:
        return KEEP_FINISHED if self.is_finished else ABANDON_AFTER

    @property
    def is_gone(self) -> bool:
        return self.silence >= self.lifetime + SWEEP_TIME


@dataclass(frozen=True)
class State:
    ignored: frozenset[Rule] = frozenset()  # found broken already, or left out
    acks_anyone: bool = False  # so that an ack does not show that a session is still there
    sessions: Mapping[File, Session] = field(default_factory=dict)
    marks: tuple[Rule, ...] = ()  # that the next session inherits
    evidence: tuple[Case, ...] = ()  # that the last step could have broken

    def having(self, file: File, session: Session) -> "State":
        return replace(self, sessions={**self.sessions, file: session}, marks=())


def _traits(state: State, file: File) -> list[Rule]:
    """Return the rules that apply to a new session."""
    if file.follows:
        return [rules.RETURNS]
    facts = {
        rules.GOES_ON: " " in file.name or any(it.name == file.name for it in state.sessions),
        rules.ANY_SEQNO0: file.seqno0,
        rules.RAW: file.data and not file.data.isalpha(),
        rules.FULL: file.fills,
        rules.EMPTY: not file.data,
        rules.SIZES: len(file.data) == 1 or len(file.data) >= LARGE,
    }
    return [*state.marks, *(rule for rule, applies in facts.items() if applies)]


def _duplicate_rule(number: int) -> Rule:
    """Return the rule for a duplicate of a message; the start message has the number 0."""
    return rules.DATA_AGAIN if number > 0 else rules.START_AGAIN


def _marks(state: State, step: Send | Look) -> tuple[Rule, ...]:
    """Return the marks of a step's session, with those that the step adds."""
    session = state.sessions.get(step.file)
    marks = list(session.marks) if session else _traits(state, step.file)
    others = (each for each in state.sessions.values() if each is not session)
    if any(not (each.is_finished or each.is_gone) for each in others):
        marks.append(rules.SEVERAL)
    if session and isinstance(step, Send):
        if session.silence:
            marks.append(rules.KEEPS if session.is_finished else rules.PATIENT)
        elif step.first > session.awaited:
            marks.append(rules.EARLY)
        elif step.first < session.awaited:
            marks.append(
                rules.LATE if step.first < session.awaited - 1 else _duplicate_rule(step.first)
            )
    return tuple(dict.fromkeys(marks))


class Receiver:
    """The model of the server."""

    def cases(self, state: State, step: Send | Look | Pause) -> list[Case]:
        if isinstance(step, Pause):
            return [Case(rules.STAYS)]
        session = state.sessions.get(step.file)
        if session and session.is_gone:
            return [Case(rules.REMOVES if session.is_finished else rules.ABANDONS)]
        if isinstance(step, Look):
            basic = [rules.SAVES] if rules.NAMES in state.ignored else [rules.NAMES, rules.SAVES]
        elif step.first and not session:
            return [Case(rules.NO_SESSION)]
        else:
            basic = [rules.ACKS_DATA if step.first else rules.ACKS_START]
            if session and step.first < session.awaited - 1:
                basic.append(_duplicate_rule(step.first))
        marks = _marks(state, step)
        if len(marks) > 1:
            marks += (rules.RECEIVES_ANYHOW,)
        elif not marks and next(iter(state.sessions), step.file) is not step.file:
            marks = (rules.GOES_ON,)
        return [Case(rule) for rule in (*basic, *marks)]

    def after(self, state: State, step: Send | Look | Pause, seen: Seen) -> State:
        cases = self.cases(state, step)
        evidence = tuple(case for case in cases if _could_break(case.rule, state, step, seen))
        return replace(_after(state, step, seen, cases[-1]), evidence=evidence)

    def evidence(self, state: State) -> tuple[Case, ...]:
        return state.evidence


def _could_break(rule: Rule, state: State, step: Send | Look | Pause, seen: Seen) -> bool:
    """Tell whether a step says anything about a rule that applies to it."""
    if not isinstance(step, Send):
        return True
    if rule in (rules.ABANDONS, rules.REMOVES):
        return seen.asks <= step.first or not state.acks_anyone
    return bool(step.first) or rule in _OF_STARTS


def _after(state: State, step: Send | Look | Pause, seen: Seen, case: Case) -> State:
    if isinstance(step, Pause):
        if seen.has_ended:
            raise Wrong(case, "the server runs until it is stopped", "it has ended")
        older = state.sessions.items()
        sessions = {file: replace(it, silence=it.silence + step.seconds) for file, it in older}
        return replace(state, sessions=sessions)
    finished = sum(each.is_finished for each in state.sessions.values())
    if seen.has_ended and finished > 1 and rules.GOES_ON not in _marks(state, step):
        raise Unobservable("the removal of an older session may have ended it; try a new one")
    session = state.sessions.get(step.file)
    if not session and (isinstance(step, Look) or (step.first and not step.listens)):
        return state  # Shrinking has left out its start message, and so the whole upload.
    if isinstance(step, Look):
        return _look(state, step.file, seen.disk, case)
    has_none = session.is_gone if session else step.first
    return (_send_without_a_session if has_none else _send)(state, step, seen, case)


def _send_without_a_session(state: State, step: Send, seen: Seen, case: Case) -> State:
    """R7 to R9."""
    session = state.sessions.get(step.file)
    if seen.has_ended or (seen.asks >= 0 and not session):
        expected = f"no ack to `{show(seen.message)}`, which has no session, and no end"
        raise Wrong(Case(rules.NO_SESSION), expected, answer(seen))
    if not session:
        return replace(state, marks=(rules.NO_SESSION,))
    if (seen.number > step.first or seen.asks > step.first) and not state.acks_anyone:
        expected = f"the session is gone after {session.lifetime:g} s of silence"
        said = f"its messages get acks after {session.silence:g} s"
        raise Wrong(case, expected, said, certain=False)
    return state


def _send(state: State, step: Send, seen: Seen, case: Case) -> State:
    """R1, R2 and R5. An older ack is always allowed, and a duplicate may get the latest."""
    file, shown = step.file, f"`{show(seen.message)}`"
    old = state.sessions.get(file) or Session(len(file.messages(seen.buf_size)), seen.buf_size)
    if bool(step.listens) != (step.first > old.awaited):
        raise Unobservable("no correct client sends this here")
    awaited = old.awaited if step.listens else max(old.awaited, seen.number + 1)
    new = replace(old, awaited=awaited, silence=0.0, marks=_marks(state, step))
    then = None if old.is_suspect else state.having(file, replace(new, is_suspect=True))
    if seen.asks > awaited and then:
        expected = f"the server answers {shown} with next_seqno {file.seqno0 + awaited} at most"
        raise Wrong(case, expected, answer(seen), then=then)
    if not step.listens and seen.asks <= seen.number:
        if seen.sent_after > old.lifetime:
            raise Unobservable("the machine was so busy that the session may have ended")
        expected = f"an ack with next_seqno {file.seqno0 + seen.number + 1} to {shown}"
        # A client can do without the ack to a late duplicate, but not without any other.
        is_needed = not old.is_finished and (seen.number == awaited - 1 or seen.has_ended)
        if is_needed and _DUPLICATES & {*new.marks} and seen.passed_after < ABANDON_AFTER:
            said = f"{answer(seen)}; 5 retries get no ack either, well within the session's 3 s"
            raise Wrong(case, expected, said, harm=rules.STALLED)
        certain = seen.has_ended or bool(seen.reply and not old.awaited)
        if is_needed and then:  # It may have saved a wrong file early, so the rest looks for that.
            then = state.having(file, replace(new, awaited=new.count, is_suspect=True))
        raise Wrong(case, expected, answer(seen), certain, then=then if old.awaited else None)
    is_start_again = awaited == 1 and old.awaited == 1 and not step.first
    if is_start_again and old.buf_size and not seen.buf_size:
        raise Wrong(case, "the buf_size in this ack too", answer(seen))
    return state.having(file, new)


def _look(state: State, file: File, disk: Disk, case: Case) -> State:
    """R3, R4 and R7."""
    if (session := state.sessions[file]).is_finished == session.is_gone:
        raise Unobservable("the task says nothing about the disk at this time")
    if session.is_gone:
        if left := ", ".join(disk.names or disk.left):
            raise Wrong(case, "nothing is left of an abandoned file", f"there is {left}", False)
    elif not disk.names:
        expected = f"the server has saved {file.name} with the {len(file.data)} bytes sent"
        if disk.found in (None, disk.older):
            raise Wrong(case, expected, "all data has its acks, but there is no such file", False)
        found = disk.found or b""
        same = len(commonprefix([file.data, found]))
        # A file that is being written is a beginning of the data, perhaps in reserved space.
        is_corrupt = disk.is_final or (disk.older is None and same < len(found.rstrip(b"\0")))
        said = f"the file has {len(found)} bytes, of which the first {same} are right"
        raise Wrong(case, expected, said, is_corrupt, rules.CORRUPT if is_corrupt else "")
    elif file.name not in disk.names:
        is_near = " " not in file.name or PurePath(file.name).stem in " ".join(disk.names)
        if rules.NAMES not in state.ignored or not is_near:
            case = Case(rules.NAMES) if case.rule is rules.SAVES else case
            raise Wrong(case, f"the file is called {file.name}", ", ".join(disk.names), False)
    return state


def answer(seen: Seen) -> str:
    """Return the server's last reply, or its lack, in words."""
    reply = f"`{show(seen.reply)}`" if seen.reply else "no reply"
    return f"{reply}, and the server has ended" if seen.has_ended else reply
