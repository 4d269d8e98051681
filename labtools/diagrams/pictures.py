"""Lay out the picture of a failure (see harness/pictures.py), for a page and as lines of text."""

import cmath
import math
from collections import defaultdict
from dataclasses import dataclass
from itertools import chain, pairwise
from typing import Any

from labtools.harness.pictures import Box, RingPicture, RowsPicture

_RADIUS = 130  # of the ring, in the units of the SVG
_NODE_RADIUS = 12
_MAX_TICKS = 64  # a larger ring shows only the ids of its nodes and of the key
_MAX_HOPS = 10  # in a line of text
_MAX_COLUMNS = 12  # of longer rows, only the most relevant columns are shown
_BOX_WIDTH = 24  # characters
_LINE_WIDTH = 72  # characters


@dataclass
class _Arrow:
    """All hops from one node to another. Points of the plane are complex numbers."""

    curve: list[complex]  # the four points of a Bézier curve
    label: str
    place: complex  # of the label
    returns: bool  # its first hop leads to a node that the request had passed before
    is_wrong: bool


class _Ring:
    """Ids on a circle around the origin, clockwise from the top."""

    kind = "ring"

    def __init__(self, picture: RingPicture) -> None:
        self.caption = picture.caption
        self.size = picture.size
        self.key = picture.key
        self.nodes = sorted({*picture.nodes, *picture.hops})
        self.hops = picture.hops
        self.wrong = picture.wrong
        self.radius = _RADIUS
        self.node_radius = _NODE_RADIUS
        ids = self.nodes if self.key is None else sorted({*self.nodes, self.key})
        self._turns, is_to_scale = _spread(ids, self.size)
        self.ticks = range(self.size if is_to_scale and self.size <= _MAX_TICKS else 0)

    def at(self, id: int, outward: float = 0) -> complex:
        """Return the place of an id on the circle, or at a distance outside of it."""
        return _point(self._turn(id), _RADIUS + outward)

    def arrows(self) -> list[_Arrow]:
        """Return an arrow for each pair of nodes, so that the rounds of a loop share theirs."""
        numbers: dict[tuple[int, int], list[int]] = defaultdict(list)
        for number, pair in enumerate(pairwise(self.hops), 1):
            numbers[pair].append(number)
        arrows: list[_Arrow] = []
        for (sender, receiver), hop_numbers in numbers.items():
            curve = self._curve(sender, receiver, (receiver, sender) in numbers)
            label = ", ".join(map(str, hop_numbers[:2]))
            if len(hop_numbers) > 2:
                label += ", \N{HORIZONTAL ELLIPSIS}"
            place = _free_place(curve, [arrow.place for arrow in arrows])
            returns = receiver in self.hops[: hop_numbers[0]]
            arrows.append(_Arrow(curve, label, place, returns, self.wrong in hop_numbers))
        return arrows

    def lines(self) -> list[str]:
        nodes = ", ".join(map(str, self.nodes))
        lines = [f"ring of {self.size} ids, with the nodes {nodes}"]
        if self.key is None:
            return lines
        route = " -> ".join(map(str, self.hops[: _MAX_HOPS + 1]))
        if len(self.hops) > _MAX_HOPS + 1:
            route += f" -> ... ({len(self.hops) - 1} hops)"
        return [*lines, f"key {self.key}, route {route}" if route else f"key {self.key}"]

    def _turn(self, id: int) -> float:
        return self._turns.get(id, id / max(self.size, 1))

    def _curve(self, sender: int, receiver: int, is_mutual: bool) -> list[complex]:
        """Return an arc inside the ring. Of two between the same nodes, one is deeper."""
        start = self._turn(sender)
        end = self._turn(receiver)
        ahead = (end - start) % 1
        if sender == receiver:
            tail_control = _point(start - 0.1, _RADIUS - 55)
            tip_control = _point(start + 0.1, _RADIUS - 55)
        else:
            first = start if ahead <= 0.5 else end
            apart = ahead if ahead <= 0.5 else 1 - ahead
            nearness = math.cos(math.pi * apart)  # 1 for neighbours, 0 for opposite nodes
            depth = 22 + 50 * nearness**12
            if is_mutual and ahead > 0.5:
                depth += 80
            control = _point(first + apart / 2, _RADIUS * nearness - depth)
            tail_control = (self.at(sender) + 2 * control) / 3
            tip_control = (self.at(receiver) + 2 * control) / 3
        tail = _toward(self.at(sender), tail_control)
        tip = _toward(self.at(receiver), tip_control)
        return [tail, tail_control, tip_control, tip]


def _spread(ids: list[int], size: int) -> tuple[dict[int, float], bool]:
    """Return for sorted ids their share of a full turn, and whether that is to scale.

    Ids that would cover each other are moved towards even distances.
    """
    turns = [id / max(size, 1) for id in ids]
    needed = _NODE_RADIUS / (math.pi * _RADIUS)
    is_to_scale = all(b - a >= needed for a, b in pairwise([*turns, turns[0] + 1]))
    even = 0 if is_to_scale else min(1, 1.5 * needed * len(ids))
    moved = ((1 - even) * turn + even * rank / len(ids) for rank, turn in enumerate(turns))
    return dict(zip(ids, moved, strict=True)), is_to_scale


def _point(turn: float, radius: float) -> complex:
    return cmath.rect(radius, math.tau * (turn - 0.25))


def _toward(node: complex, goal: complex) -> complex:
    """Return where the line from a node's centre to a goal leaves the node."""
    return node + cmath.rect(_NODE_RADIUS + 2, cmath.phase(goal - node))


def _free_place(curve: list[complex], taken: list[complex]) -> complex:
    """Return a place for a label: near the middle of its curve, and clear of other labels."""

    def clearance(place: complex) -> float:
        distances = [abs(place - other) for other in taken]
        return min([40, *distances])

    places = [_on_curve(curve, t) for t in (0.5, 0.35, 0.65, 0.2, 0.8)]
    return max(places, key=clearance)


def _on_curve(curve: list[complex], t: float) -> complex:
    """Return the point of a cubic Bézier curve for a parameter from 0 to 1."""
    return sum(math.comb(3, k) * t**k * (1 - t) ** (3 - k) * point for k, point in enumerate(curve))


class _Rows:
    """A table of boxes. Its `columns` count from 1, and 0 stands for some that are left out."""

    kind = "rows"

    def __init__(self, picture: RowsPicture) -> None:
        self.caption = picture.caption
        self.columns = _relevant_columns(list(picture.rows.values()))
        self.rows = {title: self._shown_boxes(row) for title, row in picture.rows.items()}

    def _shown_boxes(self, row: list[Box]) -> list[Box | None]:
        return [row[column - 1] if 0 < column <= len(row) else None for column in self.columns]

    def lines(self) -> list[str]:
        """Return the table; one that is too wide goes on below."""
        titles = _padded(["", *self.rows])
        bands = [titles]
        for place, column in enumerate(self.columns):
            boxes = (_as_text(row[place]) for row in self.rows.values())
            cells = _padded([f" {column or '...'}", *boxes])
            if len(bands[-1][0]) + len(cells[0]) > _LINE_WIDTH and bands[-1] is not titles:
                bands.append(titles)
            bands[-1] = [line + cell for line, cell in zip(bands[-1], cells, strict=True)]
        shown = [box for box in chain(*self.rows.values()) if box]
        legend = []
        if any(box.solid for box in shown):
            legend.append("[solid box]  (open box)")
        if any(box.marked for box in shown):
            legend.append("! shows the failure")
        lines = [line.rstrip() for band in bands for line in band]
        return [*lines, "  ".join(legend)] if legend else lines


def _relevant_columns(rows: list[list[Box]]) -> list[int]:
    """Return all columns, or those around a mark, the first difference and the end of a row."""
    all_columns = range(1, max(map(len, rows), default=0) + 1)
    marked = []
    differing = []
    for column in all_columns:
        boxes = [row[column - 1] for row in rows if column <= len(row)]
        if any(box.marked for box in boxes):
            marked.append(column)
        if len({box.text for box in boxes}) > 1:
            differing.append(column)
    centres = [*marked[:2], *differing[:1], *map(len, rows)]

    def distance(column: int) -> int:
        return min(abs(column - centre) for centre in centres)

    nearest = sorted(all_columns, key=distance)[:_MAX_COLUMNS]
    columns: list[int] = []
    for before, column in pairwise([0, *sorted(nearest)]):
        if column > before + 2:
            columns += [0, column]
        else:  # To leave out a single column would save no room.
            columns += range(before + 1, column + 1)
    return columns


def _as_text(box: Box | None) -> str:
    if not box:
        return ""
    text = " ".join(box.text.split())
    if len(text) > _BOX_WIDTH:
        text = f"{text[: _BOX_WIDTH - 3]}..."
    text = f"[{text}]" if box.solid else f"({text})"
    return f"{text}!" if box.marked else text


def _padded(cells: list[str]) -> list[str]:
    return [cell.ljust(max(map(len, cells)) + 1) for cell in cells]


def layout(stored: dict[str, Any]) -> _Ring | _Rows | None:
    """Return the layout of a result's picture; None if it has none, or one of an unknown kind."""
    fields = {name: value for name, value in stored.items() if name != "kind"}
    if stored.get("kind") == "ring":
        return _Ring(RingPicture(**fields))
    if stored.get("kind") == "rows":
        rows = {}
        for title, boxes in stored["rows"].items():
            rows[title] = [Box(**box) for box in boxes]
        return _Rows(RowsPicture(stored["caption"], rows))
    return None
