"""Lab 6b, milestone 4: forwarding, and the client."""

import contextlib
import re
from functools import partial

from google.protobuf.message import Message

from labtools.author import (
    Failed,
    Scene,
    check,
    fill,
    relying_on,
    require,
    scenario_of,
    setting_up,
    unfold,
)
from labtools.checks.lab06 import roles
from labtools.checks.lab06.driver.sharing import rows, table
from labtools.checks.lab06.driver.subject import ELECTIONS
from labtools.checks.lab06.programs.client import Client, FakeServer
from labtools.checks.lab06.programs.server import Server, choose_ports, described
from labtools.checks.lab06b.driver.store import LOSS, StoreCluster, pair
from labtools.checks.lab06b.driver.subject import MAJORITY, LogSubject
from labtools.rules.messages import value_in
from labtools.rules.specs.lab6 import CANDIDATE, FOLLOWER, LEADER

_check = partial(check, milestone=4)


@_check(points=6, requirement="R11", name="A follower passes SetVal on to the leader")
def follower_forwards_setval(scene: Scene) -> None:
    """A follower forwards SetVal, and returns the leader's result."""
    store = StoreCluster(scene)
    # Whether the leader's rival has become a follower is for the rows of the other scenario.
    rivals = [i for term, i in store.cluster.elections() if term == store.term]
    store.followers.sort(key=lambda i: i not in rivals)
    for follower in store.followers:
        if follower not in rivals:
            store.set_and_read(*pair(scene), at=follower)
    # Now the leader needs this follower's copy, which it must take while it waits for the result.
    store.cluster.kill(store.followers.pop(0))
    with setting_up(MAJORITY):
        store.set_and_read(*pair(scene))
    try:
        store.set_and_read(*pair(scene), at=store.followers[0])
    except Failed as failed:
        failed.seen += "\nIt works with three servers, and not with two. Does a follower hold its"
        failed.seen += " lock while it waits for the leader?"
        raise


@scenario_of(follower_forwards_setval)
def a_write_goes_to_the_leader_and_not_to_the_vote(scene: Scene) -> None:
    def steps(server: LogSubject, role: str, leader: int) -> None:
        roles.enter(server, role)
        term = server.state.term if role in (roles.VOTER, CANDIDATE) else server.next_term()
        beat = server.heartbeat(term, leader)
        server.check_timer(server.ask(beat))
        server.dismiss()
        write = server.begin_write()
        deadline = server.link.now() + server.times.soon

        def is_passed_on() -> bool:
            return any(
                peer == leader and write.key.encode() in request
                for peer, request in server.link.passed_on
            )

        while not server.wait(is_passed_on, server.times.often):
            server.check_timer(server.call(beat))
            if server.link.now() > deadline:
                answer = server.answer_to(write, 0)
                error = answer.error if answer else ""
                seen = error or "no call with that key reaches it"
                raise server.missed(f"it passes SetVal on to its leader, server {leader}", seen)

    def steps_down(server: LogSubject, role: str, leader: int) -> None:
        with relying_on(scene, ELECTIONS):
            steps(server, role, leader)

    followers = rows(steps, role=(roles.VOTER, FOLLOWER), leader=roles.PEERS)
    others = rows(steps_down, role=(CANDIDATE, LEADER), leader=roles.PEERS)
    table(scene, LogSubject, followers, others)


@_check(points=2, requirement="R11", name="SetVal does not succeed without a leader", outcome=LOSS)
def setval_fails_without_a_leader(scene: Scene) -> None:
    """A server that knows no leader returns False, or waits for one; a follower returns False if
    its leader does.
    """

    def steps(server: LogSubject, role: str, is_down: bool = False) -> None:
        delay = server.measure_delay()
        roles.enter(server, role)
        passed_on_before = len(server.link.passed_on)
        why = "its leader returns False" if role == FOLLOWER else "it knows no leader"
        if is_down:
            server.link.failing.add("SetVal")
            why = "the call to its leader fails"
        server.dismiss()
        write = server.begin_write()
        if answer := server.answer_to(write, server.times.soon):
            expected = f"SetVal returns False, or waits: {why}"
            server.judge_not_true(answer, expected)
            server.require(not answer.error or answer.is_late or is_down, expected, answer.error)
        if role == FOLLOWER and len(server.link.passed_on) == passed_on_before:
            server.doubt_if_delayed(delay)  # Its timer may have run out before the write came.
        if not server.read(write.key, timeout=0.5).error:  # Some answer no read while they wait.
            server.judge_value(write.key, LOSS)
            roles.enter(server, roles.VOTER)
            with relying_on(scene, ELECTIONS):
                server.judge(server.ballot(server.next_term(), 2))  # Its log is still empty.

    every = rows(steps, role=(roles.NEW, roles.VOTER, FOLLOWER))
    down = rows(steps, role=[FOLLOWER], is_down=[True])
    table(scene, LogSubject, every, down, rows(steps, role=[CANDIDATE]))


@_check(points=5, requirement="R12", name="The client has setval and getval")
def client_sets_and_gets(scene: Scene) -> None:
    """setval and getval call the connected server; getval prints the value or None."""
    key, number = pair(scene)
    _, other = pair(scene)
    first = FakeServer(scene, {"SetVal": [True], "GetVal": [other, True]})
    second = FakeServer(scene, first.replies | {"SetVal": [False]})
    request = fill(described(scene, "SetVal").input_type, [key, "x"])
    takes_words = "x" in unfold(request)
    word = f"Volga={other}" if takes_words else other
    client = Client(scene, first.port, first.calls, f"getval {key}", f"setval {key} {number}")
    key = key.title()
    for server, written, stored in (first, number, word), (second, word, number):
        server.replies["GetVal"] = [stored, True]
        client.connect(server.port, server.calls)
        client.run(f"setval {key} {written}", "SetVal", key, written)
        text = client.run(f"getval {key}", "GetVal", key)
        expected = f"the value that the server returns, {stored}"
        require(str(stored) in text, expected, client.program.tail())
    second.replies["GetVal"] = _not_found(scene, key)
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
