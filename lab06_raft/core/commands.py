"""The commands of the store: which there are, and what each does to the value of its key.

Each kind of command is a class of entries. It begins with the five fields of the class Entry. Its
further fields are in the message Entry of raft.proto too. A client selects the kind by giving one
of them another value than its default. Raft, the network and the disk never look at the kind.

`apply` gets the value of the key, or None if the key is absent. It returns the result, True or
False, and the new value, or None to delete the key. After False, the value stays as it is. Every
server runs `apply` on its own, so it must not depend on a clock or on chance. If it raises, the
server exits: it cannot skip a committed entry without the risk that its values differ from those
of the others. So answer False where a command does not fit the value.
"""

from typing import Any, NamedTuple, get_args


class Entry(NamedTuple):
    """Set a key to a value. An empty key is the no-op of a new leader (§8)."""

    term: int = 0
    key: str = ""
    value: str = ""
    client_id: int = 0  # 0: the client has no session
    sequence: int = 0  # A client that may retry numbers its commands: 1, 2, 3, ...

    def apply(self, old: str | None) -> tuple[bool, str | None]:
        return True, self.value


class SwapEntry(NamedTuple):
    """Compare-and-set, or delete."""

    term: int = 0
    key: str = ""
    value: str = ""
    client_id: int = 0
    sequence: int = 0
    compares: bool = False  # the key must have the expected value; else it must have any
    expected: str | None = None  # None: the key must be absent
    deletes: bool = False

    def apply(self, old: str | None) -> tuple[bool, str | None]:
        is_found = old == self.expected if self.compares else old is not None
        return is_found, None if self.deletes else self.value


# All kinds, from the oldest to the newest. Add a new one at the end.
AnyEntry = Entry | SwapEntry

# A kind's position there is the version that it needs on every server. A server announces the
# highest one (versions.py). All kinds but Entry tell the client their result.
VERSIONS: dict[type[AnyEntry], int] = {
    kind: version for version, kind in enumerate(get_args(AnyEntry))
}
OWN_VERSION = max(VERSIONS.values())
PLAIN_VERSION = VERSIONS[Entry]  # of a plain solution
FULL_VERSION = VERSIONS[SwapEntry]  # of the full solution, before you add a command
_FIELDS = {kind: set(kind._fields) for kind in VERSIONS}
_COMMON_FIELDS = len(Entry._fields)  # with which every kind begins


class UnknownCommand(Exception):
    """An entry has fields that no kind of this server has."""


class CommandFailed(Exception):
    """A committed entry could not be applied; `__cause__` is the exception of its command."""


def entry_of(common: tuple, more: dict[str, Any]) -> AnyEntry:
    """Return the entry with the five fields of Entry and `more`, of the first kind that has all."""
    if more.keys() == {"expected"}:  # It means nothing without `compares`.
        return Entry(*common)
    for kind, fields in _FIELDS.items():
        if more.keys() <= fields:
            return kind(*common, **more)
    raise UnknownCommand


def in_term(command: AnyEntry, term: int) -> AnyEntry:
    """Return a command as an entry of a term."""
    return type(command)(term, *command[1:])


def version_of(entry: AnyEntry) -> int:
    """Return the version that a server needs to apply an entry."""
    return VERSIONS[type(entry)]


def has_result(entry: AnyEntry) -> bool:
    """Tell whether the client is told what `apply` has returned for an entry."""
    return VERSIONS[type(entry)] > 0


def changes_empty_store(entry: AnyEntry) -> bool:
    """Tell whether an entry may set a value in a store that has none."""
    if isinstance(entry, SwapEntry):
        return entry.compares and entry.expected is None and not entry.deletes
    return bool(entry.key)


def sizes_of(entry: AnyEntry) -> list[int]:
    """Return the bytes in each text of an entry: its key, its value, and any others."""
    sizes = [len(entry.key.encode()), len(entry.value.encode())]
    for field in entry[_COMMON_FIELDS:]:
        if isinstance(field, str):
            sizes.append(len(field.encode()))
    return sizes


def name_of(entry: AnyEntry) -> str:
    """Return the name under which --verbose logs a command."""
    if isinstance(entry, SwapEntry):
        return "cas" if entry.compares else "delete"
    return "setval" if isinstance(entry, Entry) else type(entry).__name__.lower()
