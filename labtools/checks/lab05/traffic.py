"""Read the calls between nodes: the route of a request, and the texts in a handoff."""

import re
from collections.abc import Mapping

from labtools.author import Call
from labtools.checks.lab05.answers import ADDRESS, text_of
from labtools.checks.lab05.steps import Key


def route_of(hops: list[Call], first: str) -> list[str]:
    """Return the lanes that got a request, up to the first that got it twice."""
    lanes = [first]
    last = None
    for hop in hops:
        # In an iterative lookup, all hops leave one node. To ask a node again is only a retry.
        is_next = last and hop.sender == first and 0 < last.answered < hop.began
        if hop.sender == lanes[-1] or (is_next and hop.receiver not in lanes):
            lanes.append(hop.receiver)
            last = hop
            if hop.receiver in lanes[:-1]:
                break
    return lanes


def received(calls: list[Call], lane: str) -> str:
    """Return the values of all messages that a lane has got in these calls."""
    texts = []
    for call in calls:
        if call.receiver == lane:
            texts.append(text_of(call.requests))
        elif call.sender == lane:
            texts.append(text_of(call.replies))
    return " ".join(texts)


def carried_texts(
    handoff: str, ever: str, words: Mapping[Key, str], sent: Mapping[Key, list[str]]
) -> dict[Key, str]:
    """Return the text with which each key came in a handoff, or ""; nothing if it is unreadable.

    A node has received `handoff` in a join or a leave, and `ever` since its start. `sent` has the
    texts of all saves of each key, the accepted one first.
    """
    spelled = {words[key]: key for key in sent}
    owners = {text: key for key in sent for text in sent[key]}
    seen = re.findall("[A-Za-z]+", handoff)
    keys = [spelled[word] for word in seen if word in spelled]
    texts = [word for word in seen if word in owners]
    if len(set(keys)) == len(keys) and sorted(keys) == sorted(owners[text] for text in texts):
        return dict(zip(keys, texts, strict=True))
    found = {}
    for key in keys:
        found[key] = next((text for text in sent[key] if text in ever), "")
    # Bytes that are no key, text or address may be the missing texts, compressed or encoded.
    rest = re.sub("|".join([ADDRESS, r"\s", *spelled, *owners]), "", handoff)
    missing = "".join(sent[key][0] for key, text in found.items() if not text)
    return {} if missing and len(rest) >= len(missing) else found
