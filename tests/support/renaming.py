"""Give the variables of a Raft server meaningless names, by a list for each program.

A list has two kinds of entries:

    commit_index   changes wherever the code has this name. If it is also a field of raft.proto,
                   as `term` is, it stays after a dot and as a keyword argument.
    self.term      changes only after `self.`, and in the `def` of that property. So `request.term`
                   can stay.

Strings and comments stay. Do not list a name that the program also has in a string, as for
`__slots__`, `getattr` or `namedtuple`, or that `asdict` turns into data. Avoid the names of
functions too: the simulation draws its pauses by them, so the same seed may give another run.
After a change to a list, compare some runs of the program with those of its renamed copy.
"""

import codecs
import io
import re
import tokenize
from collections.abc import Iterator
from pathlib import Path

_ROLES = "FOLLOWER CANDIDATE LEADER"
_INDEXES = "commit_index next_index match_index"
_ELECTION = "state voted_for votes majority lock deadline self.timeout term"
_LAB_6 = f"{_ELECTION} current_term self.leader_id peers next_heartbeat suspended_until"
_OLD_LAB_6 = f"{_ELECTION} self.term self.leader others next_beat sleep_until"

# The keys are the labs of the plain solutions, and the folders of tests/designs. The old
# solutions are those of release 1.1.0, on which many bugs of the zoo are planted.
NAMES = {
    "6": _LAB_6,
    "6b": f"{_LAB_6} {_INDEXES} log committed",
    "6c": f"{_LAB_6} {_INDEXES} log committed saved sessions",
    "old 6": _OLD_LAB_6,
    "old 6b": f"{_OLD_LAB_6} {_INDEXES} log",
    "actor6c": f"""{_ROLES} term self.term node.term vote votes pre_votes role leader log commit
        applied progress next match quorum deadline heard inbox outbox saved""",
    "aio6c": f"""{_INDEXES} term self.term raft.term voted_for role leader disk peers
        timer self.timeout news waiters""",
    "applier6c": f"""{_ROLES} term self.term _term_file.term waiter.term voted_for _votes
        _role _leader_id _log _entries _commit_index _applied_index next_index match_index""",
    "backup6c": f"""{_ROLES} {_INDEXES} term self.term voted_for voters role leader_id
        self.leader_id node.leader_id log entries self.entries sent_index""",
    "modules6c": f"""{_ROLES} self.term meta.term vote voters role leader log records committed
        next match""",
    "paper6b": f"""{_ROLES} currentTerm votedFor votes state leaderId self.leaderId node.leaderId
        log entries self.entries commitIndex lastApplied nextIndex matchIndex""",
    "pipeline6c": f"""{_ROLES} {_INDEXES} term self.term journal.term vote voters role leader_id
        self.leader_id node.leader_id journal entries self.entries progress majority lock
        deadline in_flight""",
    "polling6b": f"""{_ROLES} {_INDEXES} term state.term voted_for voters role leader_id
        state.leader_id log""",
    "single6b": f"""{_INDEXES} term self.term node.term voted_for voters role leader_id
        self.leader_id node.leader_id entries self.entries""",
    "timer6b": f"{_INDEXES} term voted_for votes state leader_id log",
}


def rename_variables(folder: Path, names: str) -> dict[str, str]:
    """Rename the listed variables in the servers' files, and return the new name of each.

    Raises:
        ValueError: if an entry of the list matches nothing. No file has changed then.
    """
    entries = set(names.split())
    fields = set(re.findall(r"(\w+) = \d+;", (folder / "raft.proto").read_text("utf-8")))
    unused = set(entries)
    renamed = {}
    for path in folder.glob("*.py"):
        if path.name == "client.py" or "_pb2" in path.name:
            continue
        lines = io.StringIO(path.read_text("utf-8")).readlines()
        for entry, row, column in _uses("".join(lines), entries, fields):
            new_name = _meaningless(_name_in(entry))
            line = lines[row - 1]
            lines[row - 1] = line[:column] + new_name + line[column + len(new_name) :]
            unused.discard(entry)
        renamed[path] = "".join(lines)
    if unused:
        raise ValueError(f"{folder} lacks these listed names: {' '.join(sorted(unused))}")
    for path, source in renamed.items():
        path.write_text(source, "utf-8")
    return {name: _meaningless(name) for name in map(_name_in, entries)}


def _name_in(entry: str) -> str:
    return entry.rpartition(".")[2]


def _meaningless(name: str) -> str:
    """Return another name of the same length, so that a screen wraps and cuts its lines alike."""
    return codecs.encode(name, "rot13")


def _uses(source: str, entries: set[str], fields: set[str]) -> Iterator[tuple[str, int, int]]:
    """Yield the entry, the row and the column of each name that must change."""
    tokens = list(tokenize.generate_tokens(io.StringIO(source).readline))
    words = [token.string for token in tokens]
    open_brackets = 0
    for place, token in enumerate(tokens):
        name = token.string
        if token.type == tokenize.OP:
            open_brackets += (name == "(") - (name == ")")
        is_module = words[place - 1] == "from"
        if token.type != tokenize.NAME or is_module:
            continue
        is_attribute = words[place - 1] == "."
        is_keyword = open_brackets > 0 and words[place + 1] == "="
        may_be_field = name in fields and (is_attribute or is_keyword)
        dotted = f"{words[place - 2]}.{name}"
        if is_attribute and dotted in entries:
            yield dotted, *token.start
        elif words[place - 1] == "def" and f"self.{name}" in entries:
            yield f"self.{name}", *token.start
        elif name in entries and not may_be_field:
            yield name, *token.start
