"""Say what a search is going to test, and afterwards what it has left untested."""

from labtools.common.words import counted, listed
from labtools.rules.task import SIGNATURES
from labtools.simulation.search.search import Search

_NO_WRITE = (
    "Only elections were tested, and not the log, since no RPC is known to be the write. If your"
    f" server has a log, give it `{SIGNATURES['SetVal']}`, which replies once its entry is"
    f" committed, and `{SIGNATURES['GetVal']}`, which each server answers from its own copy."
)
_NO_READ = (
    f"No read was judged. That takes `{SIGNATURES['GetVal']}`, which each server answers from its"
    " own copy."
)
_NO_COMMIT = (
    "No commit was judged. That takes logs that begin empty, and five numbers in AppendEntries:"
    " term, leader_id (such as 1, not node1), prev_log_index, prev_log_term and leader_commit."
)
_FEW_RUNS = 5  # may judge no commit or no read by chance


def opening_line(search: Search) -> str:
    """Return what the first runs have found."""
    habits = search.habits
    sizes = habits.sizes
    servers = f"{sizes[0]} to {sizes[-1]}" if len(sizes) > 1 else str(sizes[0])
    parts = [f"{servers} servers", f"election timeout {_timeout(search)}"]
    if habits.lab == "6":
        parts.append("no writes or reads")
    else:
        read = search.lab.own_name("GetVal")
        parts.append(f"writes by {search.lab.own_name('SetVal')}")
        parts.append(f"reads by {read}" if read else "no reads")
    return f"Lab {habits.lab}: {', '.join(parts)}."


def coverage_lines(search: Search) -> list[str]:
    coverage = search.tally.coverage
    counts = [
        counted(coverage.elections, "election"),
        counted(coverage.commits, "commit"),
        counted(coverage.reads, "read"),
        counted(coverage.restarts, "restart"),
    ]
    never = coverage.never_judged("6b" if _has_untested_log(search) else search.habits.lab)
    rules = [f"{', '.join(numbers)} of lab {name}" for name, numbers in never.items()]
    return [
        f"Judged: {listed(counts)}.",
        f"Rules that were never judged: {'; '.join(rules) or 'none'}.",
    ]


def never_called(search: Search) -> list[str]:
    """Return the names of the RPCs that neither a client nor a server has called in any run."""
    uncalled = (rpc for rpc in search.lab.methods if rpc.full_name not in search.tally.called)
    return list(dict.fromkeys(rpc.name for rpc in uncalled))


def remark_on_rpcs(search: Search) -> str:
    """Return what a program must add to have its log tested, if anything."""
    if _has_untested_log(search) and not search.lab.own_name("SetVal"):
        return _NO_WRITE
    if search.habits.lab == "6":
        return ""
    if search.habits.has_old_entries:
        return "No log, commit or read was judged, since the logs do not begin empty."
    coverage = search.tally.coverage
    if search.tally.runs > _FEW_RUNS and not (coverage.commits and coverage.reads):
        return _NO_READ if coverage.commits else _NO_COMMIT
    if search.lab.has_own_read:
        return (
            f"{search.lab.own_name('GetVal')} may be meant only for the leader, so its replies"
            " without a written value were not judged. If each server answers it from its own copy,"
            " name it GetVal."
        )
    return ""


def remark_on_timers(search: Search) -> str:
    """Return a warning if the faults were too short for the program's timers."""
    timing = search.habits.timing
    if timing.slowness == search.stretch:
        return ""
    remark = f"The faults were short for an election timeout of {_timeout(search)}, so a bug that"
    remark += " needs several leaders may have been missed."
    if not search.lab.is_fitted:
        return f"{remark} `labs simulate` makes them longer."
    return (
        f"{remark} Longer runs would be too costly, since the servers poll or send heartbeats so"
        " often. For a full search, set the timeout to between 150 and 300 ms, and the time between"
        " heartbeats to 50 ms."
    )


def _timeout(search: Search) -> str:
    seconds = search.habits.timing.election_timeout
    return f"about {seconds:.2g} s" if seconds else "unknown"


def _has_untested_log(search: Search) -> bool:
    """Tell whether a program that was searched as lab 6 seems to do more than elect leaders."""
    lab = search.lab
    if search.habits.lab != "6" or lab.is_named:
        return False
    if lab.own_name("SetVal"):
        return True
    # A field for entries is no sign, since the Raft paper's AppendEntries has one in any case.
    unknown = (method for method in lab.methods if method.full_name not in lab.rpcs)
    uncalled = (method for method in unknown if method.full_name not in search.tally.called)
    return any(method.input_type.fields for method in uncalled)
