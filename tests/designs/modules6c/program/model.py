from dataclasses import asdict, dataclass
from enum import Enum, auto

import raft_pb2


class Role(Enum):
    FOLLOWER = auto()
    CANDIDATE = auto()
    LEADER = auto()


@dataclass(frozen=True)
class Record:
    term: int = 0
    key: str = ""
    value: str = ""
    client_id: int = 0
    sequence: int = 0
    compares: bool = False
    expected: str | None = None
    deletes: bool = False

    def to_proto(self):
        return raft_pb2.Entry(**asdict(self))

    def to_json(self):
        return {name: value for name, value in asdict(self).items() if value is not None}

    @staticmethod
    def from_proto(e):
        expected = e.expected if e.HasField("expected") else None
        return Record(
            e.term, e.key, e.value, e.client_id, e.sequence, e.compares, expected, e.deletes
        )
