"""Read a student's answers and messages, in whatever words and fields they come."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from google.protobuf.message import Message

from labtools.author import Call, flat, show, unfold

ADDRESS = r"(?:(?:\d{1,3}\.){3}\d+|localhost)\D{1,14}(\d{4,5})"
PEER = re.compile(rf"(?<![\d.])(\d+)[^\d.]{{1,30}}?{ADDRESS}")
PEER_ID_LAST = re.compile(rf"{ADDRESS}[^\d.]{{1,30}}(\d+)(?![\d.])")
DENIED = r"\bnot?\b|n['’]t|cannot|already|error|fail|unab|unavail|unsucc|none|collis|wrong|missing"
AGREED = r"sav|stor|remov|found|delet|\bok|succe|compl|done|locat|node"
REFUSALS = (
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "INVALID_ARGUMENT",
    "FAILED_PRECONDITION",
    "RESOURCE_EXHAUSTED",
    "OUT_OF_RANGE",
    "ABORTED",
    "PERMISSION_DENIED",
)


def verdict(text: str) -> bool | None:
    """Tell whether a text says True or False, perhaps in other words; None if it says neither."""
    if said := re.search(r"(?i)\b(true|false)\b", text):
        return said[1].lower() == "true"
    if re.search(DENIED, text, re.I):
        return False
    return True if re.search(AGREED, text, re.I) else None


def ids_in(text: str) -> list[int]:
    """Return the numbers in a result that may be a node's id."""
    text = re.sub(ADDRESS, "", text)
    numbers = re.findall(r"(?i)node\D{0,12}(\d+)", text) or re.findall(r"\d+", text)
    return list(map(int, numbers))


def given_id(call: Call) -> int | None:
    """Return the id in a reply to register; None if it has no number, or a negative one."""
    text = re.sub(ADDRESS, "", replied(call))
    number = re.search(r"(?i)node\D{0,12}(\d+)", text) or re.search(r"(\d+)", text)
    if not number:
        return None
    has_minus = re.search(r"(?<![\w-])-\Z", text[: number.start(1)])  # not as in "node-24"
    return None if has_minus else int(number[1])


def may_refuse(call: Call) -> bool:
    """Tell whether a reply to register has a sign of a refusal anywhere."""
    return is_refusal(call) or bool(re.search(r"(?i)-1\b|\b(false|full)\b", replied(call)))


def peers_in(text: str) -> list[tuple[int, int]]:
    """Return each (id, port) of a list of nodes."""
    id_first = [(int(node), int(port)) for node, port in PEER.findall(text)]
    id_last = [(int(node), int(port)) for port, node in PEER_ID_LAST.findall(text)]
    return max(id_first, id_last, key=len)


def is_refusal(call: Call) -> bool:
    """Tell whether a call has ended with a status that only a handler sets on purpose."""
    return call.error.startswith(REFUSALS)


def asked(call: Call) -> list[object]:
    """Return the values of a call's request."""
    return flat([unfold(request) for request in call.requests])


def has_key(call: Call | None, key: str) -> bool:
    """Tell whether a call names a key: in a field of its own, or in its only one, before a text."""
    values = asked(call) if call else []
    joined = len(values) == 1 and re.match(rf"{re.escape(key)}\W+\w", str(values[0]))
    return key in values or bool(joined)


def text_of(messages: Iterable[Message]) -> str:
    """Return the values of messages as one text, in the order of their fields."""
    return " ".join(map(str, flat([unfold(message) for message in messages])))


def ports_in(messages: Iterable[Message]) -> set[int]:
    """Return the numbers in messages that may be ports."""
    return set(map(int, re.findall(r"\b\d{4,5}\b", text_of(messages))))


def numbers_named(word: str, message: Any) -> set[int] | None:
    """Return the numbers in the fields with this word in their names; None if there is none."""
    fields = sorted(message.DESCRIPTOR.fields, key=lambda field: field.number)
    names = [field.name.lower() for field in fields]
    values = [value for name, value in zip(names, unfold(message), strict=True) if word in name]
    text = re.sub(r"(\d+\.){3}\d+", "", " ".join(map(str, flat(values))))
    return set(map(int, re.findall(r"\d+", text))) if values else None


def is_about(message: Message, key: str) -> bool:
    """Tell whether a message is a request for this key, and no list of keys, such as a handoff."""
    for _, value in message.ListFields():
        if isinstance(value, Message):
            if is_about(value, key):
                return True
        elif isinstance(value, str) and value.split()[:1] == [key]:
            return True
    return False


def replied(call: Call) -> str:
    """Return the values of a call's reply as a text."""
    values = flat([_in_rows(unfold(reply)) for reply in call.replies])
    return " ".join(map(str, values))


def quoted(call: Call) -> str:
    """Return how a call has ended, for a report: its error, or its reply field by field."""
    if call.error:
        return f"{call.error}: {call.details}" if call.details else call.error
    if not call.replies:
        return "no reply"
    return "; ".join(map(show, call.replies)) or "an empty reply"


def _in_rows(values: list[object]) -> list[object]:
    """Pair up lists of equal length, such as one of ids and one of addresses."""
    columns = [value for value in values if isinstance(value, list)]
    if len(columns) < 2 or len(set(map(len, columns))) > 1:
        return values
    rest = [value for value in values if not isinstance(value, list)]
    return [*rest, *map(list, zip(*columns, strict=True))]


@dataclass
class Result:
    """What the client has printed for a command, and the call that it has made for it."""

    printed: str
    call: Call | None
    obstacle: str = ""  # why there is no call
    preamble: str = ""  # what it has printed before the call, and so cannot be the result

    @property
    def wire(self) -> str:
        return replied(self.call) if self.call else ""

    @property
    def success(self) -> bool | None:
        """Return the node's verdict; None if it gave none."""
        if not self.call or not self.call.replies:
            return False if self.call and is_refusal(self.call) else None
        said = verdict(self.wire)
        printed = verdict(self.printed)
        has_flag = re.search(r"\b(True|False)\b", self.wire)
        return said if has_flag or printed is None else printed

    @property
    def flag(self) -> bool | None:
        """Return the verdict that is not read from words: the reply's first bool, or a status."""
        if not self.call or not self.call.replies:
            return False if self.call and self.call.error.startswith(REFUSALS[:2]) else None
        values = flat(unfold(self.call.replies[0]))
        return next((value for value in values if isinstance(value, bool)), None)

    @property
    def ids(self) -> list[int]:
        return ids_in(self.printed) + ids_in(self.wire)

    @property
    def peers(self) -> list[tuple[int, int]]:
        shown = peers_in(self.printed)
        if not shown:
            return peers_in(self.wire)
        # A printed protobuf message leaves out the id 0.
        ports = {port for _, port in shown}
        sent = peers_in(self.wire)
        left_out = [(node, port) for node, port in sent if node == 0 and port not in ports]
        return left_out + shown

    @property
    def ids_by_port(self) -> dict[int, int]:
        return {port: node_id for node_id, port in self.peers}

    def __str__(self) -> str:
        reply = "none, it made no call"
        if self.call:
            reply = self.call.error or self.wire or ("empty" if self.call.replies else "none")
        printed = (self.preamble + self.printed).strip(" >\n")
        told = self.obstacle or f"the reply was: {reply}"
        return f"the client printed: {printed}\n{told}" if printed else told
