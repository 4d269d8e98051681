"""The state that explains a failure, for a report to draw above the sequence diagram."""

from dataclasses import asdict, dataclass, field
from typing import Any


@dataclass
class RingPicture:
    """Nodes on a circle of `size` ids, and the nodes that a request for the id `key` went to."""

    caption: str
    size: int
    nodes: list[int]
    key: int | None
    hops: list[int] = field(default_factory=list)
    wrong: int = 0  # the number of a hop that breaks a rule; the first is 1


@dataclass
class Box:
    """An entry in a row. Boxes of one `group`, such as a Raft term, have one colour."""

    text: str
    group: int = 0
    solid: bool = False  # such as a committed entry
    marked: bool = False


@dataclass
class RowsPicture:
    """Rows of boxes by their titles, such as the log of each server. Columns count from 1."""

    caption: str
    rows: dict[str, list[Box]]


Picture = RingPicture | RowsPicture


def as_json(picture: Picture | None) -> dict[str, Any]:
    """Return a picture as results store it: its fields, and its `kind`, "ring" or "rows"."""
    if picture is None:
        return {}
    return {"kind": "ring" if isinstance(picture, RingPicture) else "rows", **asdict(picture)}
