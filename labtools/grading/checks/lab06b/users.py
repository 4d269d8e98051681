"""Lab 6b, milestone 4: forwarding, and the client."""

import contextlib
import re

from labtools.author import Failed, Scene, check, require
from labtools.grading.checks.lab06.client import Client, FakeServer
from labtools.grading.checks.lab06.server import Server, choose_ports
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.rules import LOSS
from labtools.grading.checks.lab06b.store import CAUSES, StoreCluster, pair, value_in
from labtools.grading.checks.lab06b.walks import judge


@check(
    points=6,
    requirement="R11",
    milestone=4,
    name="A follower passes SetVal on to the leader",
    batch="cluster",
    excused_by=CAUSES,
)
def follower_forwards_setval(scene: Scene) -> None:
    """A follower forwards SetVal, and returns the leader's result."""
    store = StoreCluster(scene)
    for follower in store.followers:
        store.set_and_read(*pair(scene), at=follower)
    # Now the leader needs this follower's copy, which it must take while it waits for the result.
    store.cluster.kill(store.followers.pop(0))
    try:
        store.set_and_read(*pair(scene), at=store.followers[0])
    except Failed as failed:
        failed.seen += "\nIt works with three servers, and not with two. Does a follower hold its"
        failed.seen += " lock while it waits for the leader?"
        raise


@check(
    points=2,
    requirement="R11",
    milestone=4,
    name="SetVal does not succeed without a leader",
    batch="walk",
    outcome=LOSS,
)
def setval_fails_without_a_leader(scene: Scene) -> None:
    """A server that knows no leader returns False, or waits for one; a follower returns False if
    its leader does.
    """
    judge(scene, rules.ONLY_THE_LEADER)


@check(points=5, requirement="R12", milestone=4, name="The client has setval and getval")
def client_sets_and_gets(scene: Scene) -> None:
    """setval and getval call the connected server; getval prints the value or None."""
    (key, value), (_, other) = pair(scene), pair(scene)
    server = FakeServer(scene, {"SetVal": [True], "GetVal": [other, True]})
    client = Client(scene, server.port, server.calls, f"getval {key}")
    client.run(f"setval {key} {value}", "SetVal", key, value)
    text = client.run(f"getval {key}", "GetVal", key)
    require(
        str(other) in text, f"the value that the server returns, {other}", client.program.tail()
    )
    server.replies["GetVal"] = _not_found(scene, key)
    text = client.run(f"getval {key}", "GetVal", key)
    require(re.search("None|False", text), "None for a key without a value", client.program.tail())


def _not_found(scene: Scene, key: str) -> object:
    """Return its own server's reply for an unknown key. Some put the word None into that."""
    with contextlib.suppress(Failed):
        own = Server(scene, 0, choose_ports(scene, 3))
        own.wait()
        reply = own.attempt("GetVal", key, timeout=1)
        own.program.stop()
        if reply is not None and value_in(reply) is None:
            return reply
    return ["None", False]
