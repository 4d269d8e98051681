"""Place the servers of a frame in a circle, with their links and the messages between them.

A point is a complex number, in percent of the picture's width. Nothing here depends on the time
within a step: circle.css moves the messages and shrinks the timers by itself.
"""

import cmath
import itertools
from collections import Counter
from typing import NamedTuple

from labtools.records.batch import CLIENT
from labtools.simulation.stepping.frames import Frame, LinkFault, MessageView

_RADIUS = 39.0  # of the circle
_SERVER = 10.0  # the radius of a server, as in circle.css
_MESSAGE = 2.3  # that of a message
_QUEUED = 5.8  # from one message on a link to the next
_ASIDE = 3.4  # how far to the right of its link a message travels
_CLIENT = 6 + 4j
_MOST_ARRIVALS = 24  # the last of a step, whose flights are shown


class Link(NamedTuple):
    one: str
    other: str
    middle: complex
    length: float
    angle: float  # in radians, from the one to the other
    there: list[LinkFault]  # that messages from the one to the other meet
    back: list[LinkFault]

    @property
    def faults(self) -> list[str]:
        return list(dict.fromkeys(fault.text for fault in self.there + self.back))

    @property
    def state(self) -> str:
        """One of "up", "disturbed", "cut", "cut-there" and "cut-back"."""
        is_cut_there = any(fault.is_cut for fault in self.there)
        is_cut_back = any(fault.is_cut for fault in self.back)
        if is_cut_there != is_cut_back:
            return "cut-there" if is_cut_there else "cut-back"
        if is_cut_there:
            return "cut"
        return "disturbed" if self.faults else "up"


class Way(NamedTuple):
    start: complex
    end: complex
    angle: float  # in radians


class Circle:
    def __init__(self, frame: Frame) -> None:
        self.places = _places(list(frame.servers))
        self._frame = frame

    @property
    def client(self) -> complex | None:
        """The place of a seed's clients, while they have a message in flight."""
        ends = ((message.sender, message.receiver) for message in self._frame.messages)
        return _CLIENT if CLIENT in itertools.chain(*ends) else None

    def links(self) -> list[Link]:
        links = []
        faults = self._frame.link_faults
        for one, other in itertools.combinations(self.places, 2):
            distance, angle = cmath.polar(self.places[other] - self.places[one])
            middle = (self.places[one] + self.places[other]) / 2
            there = faults.get((one, other), [])
            back = faults.get((other, one), [])
            links.append(Link(one, other, middle, distance - 2 * _SERVER, angle, there, back))
        return links

    def messages(self) -> list[tuple[MessageView, Way]]:
        """Return each with its way. An older one on a link begins ahead, so that none hides it."""
        behind = Counter((message.sender, message.receiver) for message in self._frame.messages)
        placed = []
        for message in self._frame.messages:
            link = message.sender, message.receiver
            behind[link] -= 1
            start, end, angle = self._way(*link)
            lead = min(behind[link] * _QUEUED / abs(end - start), 1)
            placed.append((message, Way(start + lead * (end - start), end, angle)))
        return placed

    def arrivals(self) -> list[tuple[Way, bool]]:
        """Return the ways of the messages that the step has ended, and whether each was lost."""
        lanes = [CLIENT, *self.places]
        rows = [row for row in self._frame.rows if row.kind == "message" and row.start and row.end]
        ways = [(self._way(lanes[row.start], lanes[row.end]), row.lost) for row in rows]
        return ways[-_MOST_ARRIVALS:]

    def _way(self, sender: str, receiver: str) -> Way:
        start = self.places.get(sender, _CLIENT)
        end = self.places.get(receiver, _CLIENT)
        if sender == receiver:  # It passes along the inner side of its server.
            inwards = _direction(start, 50 + 50j)
            middle = start + inwards * (_SERVER + 2 * _MESSAGE)
            half = inwards * _ASIDE * 1j
            return Way(middle - half, middle + half, cmath.phase(half))
        ahead = _direction(start, end)
        aside = ahead * _ASIDE * 1j
        margin = ahead * (_SERVER + _MESSAGE)
        return Way(start + margin + aside, end - margin + aside, cmath.phase(ahead))


def _places(lanes: list[str]) -> dict[str, complex]:
    """Go clockwise from the top, and then move all so that their outline is centred."""
    turn = 2 * cmath.pi / len(lanes)
    points = [cmath.rect(_RADIUS, number * turn - cmath.pi / 2) for number in range(len(lanes))]
    heights = [point.imag for point in points]
    centre = complex(50, 50 - (min(heights) + max(heights)) / 2)
    return {lane: centre + point for lane, point in zip(lanes, points, strict=True)}


def _direction(start: complex, end: complex) -> complex:
    return (end - start) / abs(end - start)
