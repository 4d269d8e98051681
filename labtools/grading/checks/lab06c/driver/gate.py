"""Lab 6c: the gate. The .proto is given, but a submission may add to it."""

from collections.abc import Iterator

from google.protobuf.descriptor import Descriptor

from labtools.author import Failed, Scene, failure, require
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE, described
from labtools.grading.checks.lab06c.driver.lone import Additions, LoneServer
from labtools.grading.checks.lab06c.driver.store import Servers

_FIELDS = {  # that the checks use, of each request and its reply; a ? marks an optional one
    "RequestVote": ("term candidate_id last_log_index last_log_term", "term result"),
    "AppendEntries": (
        "term leader_id prev_log_index prev_log_term leader_commit entries.term entries.key"
        " entries.value entries.client_id entries.sequence",
        "term success",
    ),
    "SetVal": ("key value client_id sequence", "success"),
    "GetVal": ("key", "success value confirmed"),
    "CompareAndSet": ("key expected? value? client_id sequence", "success swapped"),
}
_OTHERS = "entries entries.compares entries.expected entries.deletes"  # of the starter's requests


def gate(scene: Scene) -> None:
    """The .proto has all that the starter's has, and a server listens."""
    lack = lack_of_proto(scene)
    require(not lack, "the raft.proto of lab 6c's starter", lack, certain=True)
    found: set[str] = set()
    for rpc in VOTE, APPEND:
        request = described(scene, rpc).input_type
        found.update(name.rstrip("?") for name in _fields_of(request))
    given = f"{_FIELDS[VOTE][0]} {_FIELDS[APPEND][0]} {_OTHERS}".split()
    if added := sorted(found.difference(given)):
        _try_without(LoneServer(scene), ", ".join(added))
    else:
        Servers(scene, down=[1, 2])


def _try_without(server: LoneServer, added: str) -> None:
    """See that it takes ordinary requests from the grader, which leaves added fields empty."""
    try:
        server.elect(0)
        server.write("a", "b")
        server.take(commit=2)
        for entry in server.log:
            server.await_value(1, entry["key"])
    except Failed:
        if not failure("", "", server.cluster[1]).certain:  # Then it is only unfinished.
            why = f"the grader cannot fill the added field {added}, and the server needs it"
            server.scene.known(Additions).obstacle = why


def lack_of_proto(scene: Scene) -> str:
    """Return why the submission's .proto is not one of this lab, or else nothing."""
    methods = {method.name: method for method in scene.services.methods}
    for name, wanted in _FIELDS.items():
        if name not in methods:
            return scene.services.complaint or f"there is no RPC {name}"
        kinds = methods[name].input_type, methods[name].output_type
        for kind, fields in zip(kinds, wanted, strict=True):
            if absent := sorted(set(fields.split()).difference(_fields_of(kind))):
                return f"{kind.name} lacks {', '.join(absent).replace('?', ' (optional)')}"
    return ""


def _fields_of(kind: Descriptor) -> Iterator[str]:
    for field in kind.fields:
        yield field.name
        if field.has_presence:
            yield f"{field.name}?"
        if field.message_type:
            yield from (f"{field.name}.{inner.name}" for inner in field.message_type.fields)
