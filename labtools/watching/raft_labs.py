"""What differs between the pages of labs 6, 6b and 6c: the judged rules, and the requests."""

from google.protobuf.descriptor import MethodDescriptor

from labtools.rules.task import APPEND, VOTE, Task

_JUDGED = ["stale and higher terms", "one vote in a term", "majorities", "one leader in a term"]
_JUDGED_LOG = [
    *("votes for older logs", "what a server says of its log"),
    *("commits", "True from SetVal", "reads"),
]
_JUDGED_DISK = [
    *("terms, votes and logs after a restart", "the majority for a confirmed read"),
    "the order of writes and confirmed reads",
]


def judged_in(lab: str) -> list[str]:
    """Return what the page can find wrong in a cluster."""
    judged = list(_JUDGED)
    if lab != "6":
        judged += _JUDGED_LOG
    if lab == "6c":
        judged += _JUDGED_DISK
    return judged


def requests_of(task: Task, methods: list[MethodDescriptor]) -> list[MethodDescriptor]:
    """Return the RPCs that a client calls, those of the store first."""
    requests = [rpc for rpc, name in task.names.items() if name not in (VOTE, APPEND)]
    requests.sort(key=lambda rpc: not task.names[rpc].endswith("Val"))
    if task.lab == "6c":
        swap = next(method for method in methods if method.name == "CompareAndSet")
        requests.insert(2, swap)
    return requests
