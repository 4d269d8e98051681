"""What has happened in a step: in sentences, and as rows of the diagram."""

import itertools
import re
from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from labtools.common.words import cut, listed
from labtools.diagrams.sequence import Row
from labtools.records.batch import CLIENT
from labtools.rules.messages import items, numbers, stated_result, stated_term
from labtools.rules.task import APPEND
from labtools.simulation.cluster.calls import Call, brief, brief_reply, display_name
from labtools.simulation.world.network import Packet
from labtools.simulation.world.scheduler import Scheduler
from labtools.watching.call_fields import fields_of
from labtools.watching.views import LONGEST_TEXT, with_short_lines

SENT = "sent"
ARRIVED = "arrived"
LOST = "lost"
TOO_LATE = "too late"  # Its caller has given up.
FAILED = "failed"  # Its receiver does not listen.
ROLE_LINE = re.compile(r"(?i)\bI am an? (follower|candidate|leader)")  # R13 of lab 6
_MOST_LINES = 30  # that are kept of what is printed in a step


class Passage(NamedTuple):
    """What has happened to a request or a reply."""

    time: float
    fate: str
    call: Call
    is_reply: bool

    @property
    def ends(self) -> tuple[str, str]:
        """Its sender and its receiver."""
        return self.call.ends(self.is_reply)


class Fact(NamedTuple):
    """Anything else. Its kind is that of a row."""

    time: float
    kind: str
    lane: str  # empty for the whole cluster
    text: str


class Story:
    """`events` has the step so far. `is_idle` tells that it has only repeated earlier ones."""

    def __init__(self, scheduler: Scheduler, lanes: list[str], has_log: bool) -> None:
        self.events: list[Passage | Fact] = []
        self.summary = ""  # if given, it stands for all messages between servers in the step
        self._scheduler = scheduler
        self._lanes = lanes
        self._numbers = 5 if has_log else 2  # of an AppendEntries, that the task has
        self._has_news = False
        self._has_new_line = False
        self._lines = 0
        self._last: dict[tuple, object] = {}  # by link and fate: the content of the last heartbeat
        self._contents: dict[bytes, object] = {}  # by request
        self._printed: set[tuple[str, str]] = set()  # each lane's lines, without their numbers
        self._passages: dict[tuple[Call, bool], Passage] = {}  # the last of each message

    @property
    def is_idle(self) -> bool:
        # What a program prints along with a heartbeat is part of that heartbeat.
        has_message = any(isinstance(event, Passage) for event in self.events)
        return not (self._has_news or (self._has_new_line and not has_message))

    def begin_step(self) -> None:
        self.events = []
        self.summary = ""
        self._has_news = False
        self._has_new_line = False
        self._lines = 0

    # What happens

    def passes(self, packet: Packet, call: Call, fate: str) -> None:
        passage = Passage(self._scheduler.now, fate, call, packet.outcome is not None)
        self.events.append(passage)
        self._passages[call, passage.is_reply] = passage
        if call.name != APPEND:
            self._has_news = True
            return
        content = self._content_of(packet.rpc.data, call)
        if passage.is_reply:
            content = content, stated_term(call.reply), stated_result(call.reply)
        link = passage.ends, passage.is_reply, fate == SENT
        self._has_news |= self._last.get(link) != (content, fate)
        self._last[link] = content, fate

    def _content_of(self, data: bytes, call: Call) -> object:
        """Return what an AppendEntries says, without further fields such as a time stamp."""
        if data not in self._contents:
            request = call.requests[0]
            entries = len(items(request, only_lists=True))
            self._contents[data] = numbers(request)[: self._numbers], entries
        return self._contents[data]

    def printed(self, lane: str, line: str) -> None:
        self._lines += 1
        if self._lines == _MOST_LINES + 1:
            self.events.append(Fact(self._scheduler.now, "printed", lane, "(and more lines)"))
        if self._lines > _MOST_LINES or not line.strip():
            return
        self.events.append(Fact(self._scheduler.now, "printed", lane, cut(line, LONGEST_TEXT)))
        shape = lane, line if ROLE_LINE.search(line) else re.sub(r"[\d.]+", "", line)
        self._has_new_line |= shape not in self._printed
        self._printed.add(shape)

    def count(self, fate: str) -> int:
        """Return how many messages between servers have had this fate in the step."""
        passages = (event for event in self.events if isinstance(event, Passage))
        return sum(passage.fate == fate and passage.call.sender != CLIENT for passage in passages)

    def note(self, kind: str, lane: str, text: str) -> None:
        self.events.append(Fact(self._scheduler.now, kind, lane, text))
        self._has_news = True

    def open_with(self, text: str) -> None:
        """Put what the user has done before the events that it has caused."""
        time = self.events[0].time if self.events else self._scheduler.now
        self.events.insert(0, Fact(time, "fault", "", text))

    # Rows

    def rows(self) -> list[Row]:
        """Return those of the step. A message is drawn when its flight ends."""
        rows: list[Row] = []
        for event in self.events:
            if isinstance(event, Passage):
                if event.fate != SENT:
                    rows.append(self._arrow(event))
                continue
            row = self._box(event)
            if rows and row.kind == rows[-1].kind == "printed" and row.start == rows[-1].start:
                rows[-1].text += f"\n{row.text}"
            else:
                rows.append(row)
        return list(map(with_short_lines, rows))

    def _box(self, fact: Fact) -> Row:
        start = self._lanes.index(fact.lane) if fact.lane else 0
        end = start if fact.lane else len(self._lanes) - 1
        if fact.kind == "failure":  # The panel of the findings has the rest.
            return Row("fact", fact.time, fact.text, start, end, blamed=True)
        return Row(fact.kind, fact.time, fact.text, start, end)

    def evidence(self, calls: Iterable[Call]) -> list[Row]:
        """Return the rows of these calls, as far as they have come."""
        keys = itertools.product(dict.fromkeys(calls), (False, True))
        passages = [self._passages[key] for key in keys if key in self._passages]
        passages.sort(key=lambda passage: passage.time)
        return [replace(self._arrow(passage), blamed=True) for passage in passages]

    def _arrow(self, passage: Passage) -> Row:
        start, end = map(self._lanes.index, passage.ends)
        text = message_text(passage.call, passage.is_reply)
        row = Row("message", passage.time, text, start, end, more=fields_of(passage.call))
        if passage.fate not in (SENT, ARRIVED):
            row.lost = True
            row.loss = passage.fate
        return row

    # Sentences

    def sentences(self) -> list[str]:
        sentences = [self.summary] if self.summary else []
        told = sorted(filter(self._is_told, self.events), key=_is_failure)  # A verdict comes last.
        for subject, events in itertools.groupby(told, _subject_of):
            if subject:
                receivers = {event.ends[1] for event in events if isinstance(event, Passage)}
                sentences.append(f"{subject} to {listed(sorted(receivers))}")
            else:
                sentences += map(sentence_of, events)
        return list(dict.fromkeys(sentences))

    def printers(self) -> list[str]:
        facts = (event for event in self.events if isinstance(event, Fact))
        return list(dict.fromkeys(fact.lane for fact in facts if fact.kind == "printed"))

    def _is_told(self, event: Passage | Fact) -> bool:
        if isinstance(event, Fact):
            return event.kind != "printed"
        return not self.summary or (event.call.sender == CLIENT and event.fate != SENT)


def message_text(call: Call, is_reply: bool) -> str:
    reply = " reply" if is_reply and call.reply else ""
    return f"{call.method.name}{reply} {fields_text(call, is_reply)}"


def fields_text(call: Call, is_reply: bool) -> str:
    if is_reply:
        return brief_reply(call) if call.reply else f"failed: {call.error}"
    copy = " (duplicate)" if call.is_copy else ""
    return brief(call.requests[0], call.sender) + copy


def _is_failure(event: Passage | Fact) -> bool:
    return isinstance(event, Fact) and event.kind == "failure"


def _subject_of(event: Passage | Fact) -> str:
    """Return the words that a request has in common with those to the other peers."""
    if isinstance(event, Passage) and event.fate == SENT and not event.is_reply:
        return f"{display_name(event.call.sender)} sends {event.call.method.name}"
    return ""


def sentence_of(event: Passage | Fact) -> str:
    if isinstance(event, Fact):
        return f"{event.lane} {event.text}".strip()
    call = event.call
    sender, receiver = map(display_name, event.ends)
    name = call.method.name
    if event.is_reply and call.error:
        if event.fate == SENT:
            return f"the call fails with {call.error}"
        if event.fate == ARRIVED:
            return f"{receiver} learns that its {name} to {sender} has failed"
    result = stated_result(call.reply) if event.is_reply else None
    if event.fate == SENT:
        return f"{sender} answers {receiver}" + ("" if result is None else f" with {result}")
    message = name
    if event.is_reply:
        message = f"the reply to {name}" if result is None else f"the reply {result} to {name}"
    if event.fate == ARRIVED:
        return f"{receiver} gets {message} from {sender}"
    if event.fate == FAILED:
        return f"{message} from {sender} finds {receiver} not running"
    outcome = "is lost" if event.fate == LOST else "comes after its caller has given up"
    return f"{message} from {sender} to {receiver} {outcome}"
