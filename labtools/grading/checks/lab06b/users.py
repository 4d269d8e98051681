"""Lab 6b, milestone 4: forwarding, and the client."""

import contextlib
import re

from google.protobuf.message import Message

from labtools.author import Call, Failed, Scene, check, require, scenario_of, setting_up
from labtools.grading.checks.lab06.programs.client import Client, FakeServer
from labtools.grading.checks.lab06.programs.messages import value_in
from labtools.grading.checks.lab06.programs.runs import number_of
from labtools.grading.checks.lab06.programs.server import Server, choose_ports
from labtools.grading.checks.lab06b.driver.store import LOSS, StoreCluster, carries, pair
from labtools.grading.checks.lab06b.driver.subject import LogSubject

_MAJORITY = "majority_is_enough"


@check(
    points=6,
    requirement="R11",
    milestone=4,
    name="A follower passes SetVal on to the leader",
)
def follower_forwards_setval(scene: Scene) -> None:
    """A follower forwards SetVal, and returns the leader's result."""
    store = StoreCluster(scene)
    with scene.essential():
        for follower in store.followers:
            store.set_and_read(*pair(scene), at=follower)
    # Now the leader needs this follower's copy, which it must take while it waits for the result.
    store.cluster.kill(store.followers.pop(0))
    with setting_up(_MAJORITY):
        store.set_and_read(*pair(scene))
    try:
        with scene.essential():
            store.set_and_read(*pair(scene), at=store.followers[0])
    except Failed as failed:
        failed.seen += "\nIt works with three servers, and not with two. Does a follower hold its"
        failed.seen += " lock while it waits for the leader?"
        raise


@scenario_of(follower_forwards_setval)
def a_write_goes_to_the_leader_and_not_to_the_vote(scene: Scene) -> None:
    server = LogSubject(scene)
    server.ask(server.ballot(term := server.next_term(), 2))
    server.ask(beat := server.heartbeat(term, 0))
    write, deadline = server.begin_write(), server.link.now() + server.times.soon

    def is_passed_on() -> bool:
        calls = (call for call in scene.history.of(Call) if number_of(call.receiver) == 0)
        return any(carries(call, write.key) for call in calls)

    while not server.wait(is_passed_on, server.times.often):
        server.check_timer(server.call(beat))
        if server.link.now() > deadline:
            answer = server.answer_to(write, 0)
            seen = answer and answer.error or "no call with that key reaches it"
            raise server.missed("it passes SetVal on to its leader, server 0", seen)


@check(
    points=2,
    requirement="R11",
    milestone=4,
    name="SetVal does not succeed without a leader",
    outcome=LOSS,
)
def setval_fails_without_a_leader(scene: Scene) -> None:
    """A server that knows no leader returns False, or waits for one; a follower returns False if
    its leader does.
    """
    server = LogSubject(scene)

    def refuses(why: str) -> None:
        if answer := server.answer_to(server.begin_write(), server.times.soon):
            expected = f"SetVal returns False, or waits: {why}"
            server.require(not answer.result, expected, "it returns True", LOSS)
            server.require(not answer.error or answer.is_late, expected, answer.error)

    server.follow()
    refuses("its leader returns False")
    server.ask(server.ballot(server.next_term(), 2))
    refuses("it knows no leader")
    server.stand()
    server.refuse()
    refuses("it is a candidate")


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


def _not_found(scene: Scene, key: str) -> Message | list[object]:
    """Return its own server's reply for an unknown key. Some put the word None into that."""
    with contextlib.suppress(Failed):
        own = Server(scene, 0, choose_ports(scene, 3))
        own.wait()
        reply = own.attempt("GetVal", key, timeout=1)
        own.program.stop()
        if reply is not None and value_in(reply) is None:
            return reply
    return ["None", False]
