"""Failures with evidence and a picture, as the checks of Chord and Raft yield them."""

from dataclasses import replace
from itertools import pairwise

from labtools.harness.pictures import Box, RingPicture, RowsPicture, as_json
from labtools.records.trace import Event
from tests.grading.samples import result


def ring(hops, nodes=(2, 16, 24, 25, 26, 31), key=25, size=32):
    return as_json(RingPicture(f"The request for id {key}", size, list(nodes), key, hops))


def logs(**rows):
    """Return a picture of logs. An entry is its term, with ! if it is marked and ? if not solid."""

    def box(index, word):
        term = int(word.strip("!?"))
        return Box(f"t{term} x={index}", term, "?" not in word, "!" in word)

    boxes = {}
    for name, row in rows.items():
        boxes[name] = [box(index, word) for index, word in enumerate(row.split(), 1)]
    return as_json(RowsPicture("The logs; a solid entry is committed", boxes))


def routing_loop():
    """Return the result of a request that goes round, amid polls of the registry."""
    polls = [
        Event(n / 10, "message", f"node {node}", "populate_finger_table", "registry")
        for n in range(50)
        for node in (2, 16, 24, 31)
    ]
    hops = [
        Event(2.5 + k, "message", f"node {a}", "find key='Kazan'", f"node {b}", marked=True)
        for k, (a, b) in enumerate(pairwise([24, 16, 2, 24]))
    ]
    expected = "a request passes no node twice"
    trace = sorted(polls + hops, key=lambda event: event.time)
    trace.append(Event(5, "failure", "grader", expected))
    seen = "it came back to node 24\nnode 2 had an exception:\n    grpc._InactiveRpcError: <x>"
    picture = ring([24, 16, 2, 24])
    return result("routes", "failed", expected=expected, seen=seen, trace=trace, picture=picture)


def worth(row, points, **fields):
    """Return a result whose test has other points."""
    test = replace(row.test, points=points, **fields)
    return replace(row, test=test, score=points if row.score else 0)
