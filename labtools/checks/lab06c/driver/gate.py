"""Lab 6c: the gate. The .proto is given, but a submission may add to it."""

from labtools.author import Failed, Scene, failure, require
from labtools.checks.lab06.programs import starts
from labtools.checks.lab06.programs.server import described
from labtools.checks.lab06c.driver.lone import Additions, LoneServer
from labtools.checks.lab06c.driver.store import Servers
from labtools.rules.task import APPEND, FIELDS_OF_6C, VOTE, fields_of, lack_of_6c

_OTHERS = "entries entries.compares entries.expected entries.deletes"  # of the starter's requests


def gate(scene: Scene) -> None:
    """The .proto has all that the starter's has, and a server listens."""
    lack = lack_of_6c(scene.services.methods, scene.services.complaint)
    require(not lack, "the raft.proto of lab 6c's starter", lack, certain=True)
    found: set[str] = set()
    for rpc in VOTE, APPEND:
        request = described(scene, rpc).input_type
        found.update(name.rstrip("?") for name in fields_of(request))
    given = f"{FIELDS_OF_6C[VOTE][0]} {FIELDS_OF_6C[APPEND][0]} {_OTHERS}".split()
    try:
        if added := sorted(found.difference(given)):
            _try_without(LoneServer(scene), ", ".join(added))
        else:
            Servers(scene, down=[1, 2])
    except Failed:
        starts.explain_failure(scene)
        raise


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
