"""Lab 6b: draw the log of each server, as the calls between the servers show it."""

from labtools.author import Box, RowsPicture
from labtools.compat.raft.logs import Entry, Logs, Write
from labtools.rules.requests import number_of

_CAPTION = (
    "The logs at that moment, as the calls show them. A box has an entry's term and its value;"
    " it is solid if a leader has told that server that it is committed."
)
_Log = dict[int, Entry]  # by position


def picture(logs: Logs, time: float, *marked: Write | Entry) -> RowsPicture | None:
    """Return the logs at a time, if each server has done what Raft says with what it has taken."""
    if not logs.has_terms:
        return None
    first = min(it.previous for it in logs.appends) + 1
    rows = {}
    for server in range(logs.run.size):
        log, commit = _replay(logs, server, time)
        entries = (log.get(position) for position in range(first, max(log, default=first - 1) + 1))
        rows[f"server {server}"] = [
            Box(
                f"t{entry.term} {entry.write.value if entry.write else 'other'}",
                group=entry.term,
                solid=entry.position <= commit,
                marked=entry in marked or entry.write in marked,
            )
            if entry
            else Box("?")
            for entry in entries
        ]
    return RowsPicture(_CAPTION, rows)


def _replay(logs: Logs, server: int, time: float) -> tuple[_Log, int]:
    """Return a server's log and commit index, from the requests that it has sent or taken."""
    steps = [
        (it.sent.call.began if it.sent.sender == server else it.sent.call.answered, it)
        for it in logs.appends
        if (it.sent.sender == server and not it.sent.call.is_copy)
        or (it.sent.receiver == server and it.sent.result)
    ]
    log: _Log = {}
    commit = -1
    for when, append in sorted(steps, key=lambda step: step[0]):
        if when <= time:
            _store(log, append.entries)
            commit = max(commit, min(append.commit, append.last))
    for write, carriers in logs.carriers.items():  # that it had appended, but not yet sent
        is_unsent = carriers and write.calls[0].began < time < carriers[0].sent.call.began
        is_sender = is_unsent and server == carriers[0].sent.sender
        if is_sender and server == number_of(write.calls[0].receiver):
            _store(log, [entry for entry in carriers[0].entries if entry.write is write])
    return log, commit


def _store(log: _Log, entries: list[Entry]) -> None:
    for entry in entries:
        if log.get(entry.position, entry).term != entry.term:
            for position in [it for it in log if it > entry.position]:
                del log[position]
        log[entry.position] = entry
