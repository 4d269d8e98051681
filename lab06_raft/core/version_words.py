"""The versions of servers (versions.py) in the form that messages and the disk have: as words.

A message has the words in one text, and the disk has a row for each. Releases 1.5.0 and 1.6.0 knew
only the versions 0 and 1, so they list bare ids. They skip a word with a colon, such as "2:3",
which says that server 2 has version 3. There are two kinds of list:

    list        a bare id means       example       read as
    upgraded    at least version 1    "0 2 2:3"     {0: 1, 2: 3}
    older       version 0             "0 2:1"       {0: 0, 2: 1}

An AppendEntries has both lists. A reply has the first, with its sender, in `others_upgraded`.
"""

import re
from collections.abc import Iterable, Mapping

Word = int | str  # a bare id, or "ID:VERSION"

_WORD = re.compile(r"\b([0-9]{1,9})(?::([0-9]{1,9}))?\b")


def upgraded_words(versions: Mapping[int, int]) -> frozenset[Word]:
    """Return the list `upgraded`. A server of version 0 is not in it."""
    words: list[Word] = []
    for server, version in versions.items():
        if version >= 1:
            words.append(server)  # also for a later version, since 1.5.0 and 1.6.0 read only this
        if version >= 2:
            words.append(f"{server}:{version}")
    return frozenset(words)


def older_words(versions: Mapping[int, int]) -> frozenset[Word]:
    """Return the list `older`."""
    words: list[Word] = []
    for server, version in versions.items():
        words.append(f"{server}:{version}" if version else server)
    return frozenset(words)


def as_text(words: Iterable[Word]) -> str:
    """Return a list as a message has it."""
    return " ".join(map(str, words))


def read_upgraded(text: str) -> dict[int, int]:
    """Return the versions in the text of a list `upgraded`."""
    return _read(text, version_of_bare_id=1)


def read_older(text: str) -> dict[int, int]:
    """Return the versions in the text of a list `older`."""
    return _read(text, version_of_bare_id=0)


def _read(text: str, version_of_bare_id: int) -> dict[int, int]:
    """Return the highest version that a text gives each server; skip what is no word."""
    versions: dict[int, int] = {}
    for id_digits, version_digits in _WORD.findall(text):
        server = int(id_digits)
        version = int(version_digits) if version_digits else version_of_bare_id
        versions[server] = max(version, versions.get(server, 0))
    return versions
