"""Lab 6b, milestone 4: forwarding, and the client."""

import re
import time

from labtools.author import Scene, check, require
from labtools.grading.checks.lab06.client import Client, Played
from labtools.grading.checks.lab06.messages import agrees
from labtools.grading.checks.lab06.peers import Lone
from labtools.grading.checks.lab06b.store import (
    Store,
    pair,
)
from labtools.grading.checks.layouts import show


@check(points=6, requirement="R11", milestone=4, name="A follower passes SetVal on to the leader")
def follower_forwards_setval(scene: Scene) -> None:
    """A follower forwards SetVal, and returns the leader's result."""
    store = Store.small(scene)
    for follower in store.followers:
        store.set_and_read(*pair(scene), at=follower)


@check(points=2, requirement="R11", milestone=4, name="SetVal does not succeed without a leader")
def setval_fails_without_a_leader(scene: Scene) -> None:
    """A server that knows no leader returns False, or waits for one."""
    lone = Lone(scene)
    lone.election()
    key, value = pair(scene)
    begun = time.perf_counter()
    reply = lone.server.attempt("SetVal", key, value, timeout=1)
    is_refused = time.perf_counter() > begun + 0.9 if reply is None else not agrees(reply)
    seen = lone.server.program.tail() if reply is None else show(reply)
    require(is_refused, "SetVal returns False, or waits for a leader", seen)


@check(points=5, requirement="R12", milestone=4, name="The client has setval and getval")
def client_sets_and_gets(scene: Scene) -> None:
    """setval and getval call the connected server; getval prints the value or None."""
    (key, value), (_, other) = pair(scene), pair(scene)
    server = Played(scene, {"SetVal": [True], "GetVal": [other, True]})
    client = Client(scene, server.port, server.calls, f"getval {key}")
    client.run(f"setval {key} {value}", "SetVal", key, value)
    text = client.run(f"getval {key}", "GetVal", key)
    require(
        str(other) in text, f"the value that the server returns, {other}", client.program.tail()
    )
    server.replies["GetVal"] = ["None", False]
    text = client.run(f"getval {key}", "GetVal", key)
    require(re.search("None|False", text), "None for a key without a value", client.program.tail())
