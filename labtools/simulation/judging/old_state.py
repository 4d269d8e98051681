"""Notice servers that load the state of an earlier run from their folder.

The rules of the log learn each entry from the request that first carries it. An entry that was
there before the run shifts every index, so that a right commit would look wrong. Such logs are not
judged. The rules of elections need no empty start.
"""

from collections.abc import Iterable

from labtools.rules.messages import numbers
from labtools.rules.start_advice import may_hold_state, some_names
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call
from labtools.simulation.cluster.lab import Habits
from labtools.simulation.world.world import World

__all__ = ["begins_with_entries", "loaded_files", "remark"]

_LATEST_FIRST_TERM = 2  # Some servers start in term 1.


def loaded_files(world: World) -> tuple[str, ...]:
    """Return the author's files, other than sources and settings, that a run has read."""
    names = (path.relative_to(world.folder) for path in world.read_files)
    of_author = (name for name in names if (world.program.home / name).is_file())
    return tuple(sorted(name.as_posix() for name in of_author if may_hold_state(name)))


def begins_with_entries(calls: Iterable[Call]) -> bool:
    """Tell whether a candidate shows an entry before any server has led."""
    for call in calls:
        if call.name == APPEND:
            break
        values = numbers(call.requests[0]) if call.name == VOTE else []
        if len(values) < 4:
            continue
        term, _, last_index, last_term = values[:4]
        # The index 0 is that of an entry if the program counts from 0. But with an empty log, some
        # send their own term as that of the last entry.
        if last_term > 0 and (last_index > 0 or last_term < term):
            return True
    return False


def remark(habits: Habits) -> str:
    """Return what the author should know of the state in which new servers begin, if anything."""
    files = some_names(habits.loaded_files) if habits.loaded_files else ""
    if habits.has_old_entries:
        return (
            f"A new server already has entries in its log, and the servers read {files}. So no log,"
            " commit or read is judged. If that is the state of an earlier run, move it out of the"
            " folder: the rules assume a new cluster."
        )
    if habits.first_term <= _LATEST_FIRST_TERM:
        return ""
    fact = f"A new server already stands for election in term {habits.first_term}"
    if not files:
        return f"{fact}, but the task starts in term 0."
    return (
        f"{fact}, and the servers read {files}. If that is the state of an earlier run, move it out"
        " of the folder: the rules assume a new cluster."
    )
