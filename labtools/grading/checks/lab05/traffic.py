"""Read the calls between nodes: the route of a request, and the texts in a handoff."""

import re
from collections.abc import Mapping

from labtools.author import Call
from labtools.grading.checks.lab05.answers import ADDRESS, is_about, text_of


def hops_of(calls: list[Call], key: str) -> list[Call]:
    """Return the calls by which nodes have passed a request on."""
    return [call for call in calls if call.request and is_about(call.request, key)]


def route_of(hops: list[Call], first: str) -> list[str]:
    """Return the lanes that got a request, up to the first that got it twice."""
    lanes, last = [first], None
    for hop in hops:
        # In an iterative lookup, all hops leave one node. To ask a node again is only a retry.
        is_next = last and hop.sender == first and 0 < last.answered < hop.began
        if hop.sender == lanes[-1] or (is_next and hop.receiver not in lanes):
            lanes.append((last := hop).receiver)
            if hop.receiver in lanes[:-1]:
                break
    return lanes


def received(calls: list[Call], lane: str) -> str:
    """Return the values of all messages that a lane has got in these calls."""
    own = (call for call in calls if lane in (call.sender, call.receiver))
    return " ".join(text_of(it.requests if it.receiver == lane else it.replies) for it in own)


def carried_texts(handoff: str, ever: str, sent: Mapping[str, list[str]]) -> dict[str, str] | None:
    """Return the text with which each key came in a handoff: "" for none. None if unreadable.

    Args:
        handoff, ever: what a node has received in a join or a leave, and since its start.
        sent: the texts of all saves of each stored key, the accepted one first.
    """
    owners = {text: key for key, texts in sent.items() for text in texts}
    words = re.findall("[A-Za-z]+", handoff)
    keys, texts = [it for it in words if it in sent], [it for it in words if it in owners]
    if len(set(keys)) == len(keys) and sorted(keys) == sorted(map(owners.__getitem__, texts)):
        return dict(zip(keys, texts, strict=True)) or None
    found = {key: next((it for it in sent[key] if it in ever), "") for key in keys}
    # Bytes that are no key, text or address may be the missing texts, compressed or encoded.
    rest = re.sub("|".join([ADDRESS, r"\s", *sent, *owners]), "", handoff)
    missing = [sent[key][0] for key, text in found.items() if not text]
    return None if missing and len(rest) >= len("".join(missing)) else found
