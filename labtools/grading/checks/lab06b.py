"""Lab 6b, Raft's log replication.

Students choose the form of an entry. So only their own servers send entries, and the judge decides
which calls are lost.
"""

import re
import time

from labtools.grading.checks import lab06
from labtools.grading.checks.grpc_relay import Call
from labtools.grading.checks.lab06_client import Client, Played
from labtools.grading.checks.lab06_cluster import Cluster
from labtools.grading.checks.lab06_gate import gate  # noqa: F401
from labtools.grading.checks.lab06_messages import agrees, numbers
from labtools.grading.checks.lab06_peers import Lone
from labtools.grading.checks.lab06_server import APPEND, VOTE
from labtools.grading.checks.lab06b_replay import COMMIT, PREVIOUS_TERM, Replay
from labtools.grading.checks.lab06b_store import Store, five_if_needed, pair, value_at
from labtools.grading.checks.protos import show
from labtools.grading.scene import Scene, check
from labtools.waiting import pass_time


def leader_is_elected_and_replaced(scene: Scene) -> None:
    lab06.new_leader_after_a_death(scene)


def value_is_set_and_read(scene: Scene) -> None:
    store = Store(scene)
    store.await_entry(store.set_and_read(*pair(scene)))


def values_are_words(scene: Scene) -> None:
    store = Store(scene)
    for value in ("x", "Казань", "long" * 2000):
        store.set_and_read(pair(scene)[0], value)


def missing_key_has_no_value(scene: Scene) -> None:
    store = Store(scene)
    store.set_and_read(*pair(scene))
    key, _ = pair(scene)
    for server in store.cluster.servers.values():
        reply = server.call("GetVal", key)
        check(not agrees(reply), f"GetVal({key}) returns False", show(reply), certain=True)
    pass_time(0.2)
    check(not store.carriers(key), "GetVal adds nothing to the log", f"an entry with {key}")


def followers_apply_in_order(scene: Scene) -> None:
    store = Store(scene)
    keys = [pair(scene)[0] for _ in range(2)]
    latest = dict(store.set(key, pair(scene)[1]) for key in keys * 2)
    store.await_entry(*keys)
    for key, value in latest.items():
        store.expect(store.cluster.others(), key, value)
    store.cluster.kill(store.leader, store.followers[0])
    store.expect(store.followers[1:], key, value)  # from its own state


def majority_is_enough(scene: Scene) -> None:
    store = Store(scene)
    store.cluster.kill(store.followers[0])
    store.await_entry(store.set_and_read(*pair(scene)))


def no_commit_without_a_majority(scene: Scene) -> None:
    store = Store(scene, 4)
    key = store.set_and_read(*pair(scene))
    store.cluster.kill(*store.followers[1:])
    new, begun = pair(scene)[1], time.perf_counter()
    store.cluster.servers[store.leader].launch("SetVal", key, new)
    while time.perf_counter() < begun + 1.5:
        pass_time(0.25)
        for server in store.cluster.servers.values():
            expected = f"{server.lane} does not apply a value that only two of four servers have"
            check(value_at(server, key) != str(new), expected, f"{key} is {new}", certain=True)
    store.check_leads(begun)


def true_means_committed(scene: Scene) -> None:
    store = Store(scene)
    store.await_entry(store.set(*pair(scene))[0])
    store.cluster.kill(*store.followers)
    leader, (key, value) = store.cluster.servers[store.leader], pair(scene)
    store.check_leads(time.perf_counter())
    if agrees(leader.attempt("SetVal", key, value, timeout=3)):
        # If it has applied the value, the test of the majority pays.
        expected = "SetVal returns True only when its entry is committed"
        check(value_at(leader, key), expected, "True, with both followers down", certain=True)


def waiting_entries_are_committed_later(scene: Scene) -> None:
    store = Store(scene)
    cluster, term, gone = store.cluster, store.term, store.followers
    cluster.kill(*gone)
    pairs = [pair(scene), pair(scene)]
    for key, value in pairs:
        cluster.servers[store.leader].launch("SetVal", key, value)
    pass_time(0.3)
    for follower in gone:  # another test judges whether one of them is enough
        store.bar(follower)
    cluster.start(*gone)
    store.follow_the_leader()
    if store.term > term:  # a leader commits older entries only with one of its own term
        store.set(*pair(scene))
    store.await_entry(pairs[0][0], pairs[1][0])
    for key, value in pairs:
        store.expect([store.leader], key, value)


def follower_refuses_a_gap(scene: Scene) -> None:
    lone = Lone(scene)
    term, index = lone.lead(lone.next_term()) + 1, scene.random.randint(3, 50)
    reply = lone.server.call(APPEND, term, 0, index, 1)
    expected = f"False: its log is empty, so it has no entry {index}"
    check(not agrees(reply), expected, show(reply), certain=True)


def follower_compares_the_previous_term(scene: Scene) -> None:
    replay = Replay(scene)
    heartbeat = replay.requests[-1]
    wrong = numbers(heartbeat)[PREVIOUS_TERM] + 1
    expected = f"False: its entry at the previous index is not of term {wrong}"
    check(not replay.send(heartbeat, {PREVIOUS_TERM: wrong}), expected, "True", certain=True)


def repeated_request_deletes_nothing(scene: Scene) -> None:
    replay = Replay(scene)
    scene.note_step("send the request with the first entry once more, then the last heartbeat")
    key = replay.keys[0].encode()
    for request in [it for it in replay.requests if key in it.SerializeToString()][:1]:
        replay.send(request)
    check(replay.send(replay.requests[-1]), "True: it still has the second entry", "False")


def follower_commits_only_confirmed_entries(scene: Scene) -> None:
    replay = Replay(scene)
    was_applied = value_at(replay.server, replay.keys[1])  # then the test of the majority pays
    scene.note_step("send the first heartbeat with the commit index of the last")
    replay.send(replay.requests[0], {COMMIT: numbers(replay.requests[-1])[COMMIT]})
    pass_time(0.1)
    found = value_at(replay.server, replay.keys[1])
    expected = "no value yet: this heartbeat does not show that the leader has the same entries"
    check(was_applied or not found, expected, f"{replay.keys[1]} is {found}", certain=True)


def reply_counts_only_for_what_was_sent(scene: Scene) -> None:
    store = Store(scene)
    store.await_entry(store.set(*pair(scene))[0])
    leader, (key, value) = store.cluster.servers[store.leader], pair(scene)
    launched: list[object] = []

    def set_meanwhile(call: Call) -> bool:
        if not launched:
            launched.append(leader.launch("SetVal", key, value))
            pass_time(0.03)
        return False

    scene.note_step("call SetVal while a heartbeat's reply is under way, and lose the new entry")
    for follower in store.followers:
        link = store.cluster.link(store.leader, follower)
        link.loses_request = lambda call: key.encode() in call.requests[0].SerializeToString()
    link.loses_reply = set_meanwhile
    store.cluster.until(lambda: launched, "heartbeats")
    pass_time(0.12)
    store.cluster.kill(*store.followers)
    if value_at(leader, key):
        other, value = pair(scene)
        leader.attempt("SetVal", other, value, timeout=0.3)
        pass_time(0.2)
        # If it commits without any reply, the test of the majority pays.
        expected = f"the entry for {key} is not committed: no follower has got it"
        check(value_at(leader, other), expected, "the leader has applied it", certain=True)


def lagging_log_is_repaired(scene: Scene) -> None:
    store = Store(scene)
    pairs = [store.set(*pair(scene)) for _ in range(4)]
    late = store.followers[0]
    store.spread(*pairs[-1])
    store.cluster.kill(late)
    store.bar(late)
    store.cluster.start(late)
    store.follow_the_leader()
    pairs.append(store.set(*pair(scene)))
    for key, value in pairs:
        store.expect([late], key, value)


@five_if_needed
def conflicting_entries_are_replaced(scene: Scene, size: int) -> None:
    store = Store(scene, size)
    store.spread(*store.set(*pair(scene)))
    cluster, old = store.cluster, store.leader
    cluster.isolate(old)
    stale, value = pair(scene)
    replies = cluster.servers[old].launch("SetVal", stale, value)
    store.await_successor()
    pairs = [store.set(*pair(scene)) for _ in range(2)]
    was_applied = value_at(cluster.servers[old], stale)  # then the test of the majority pays
    was_answered = bool(replies)
    cluster.heal()
    store.bar(old)
    store.follow_the_leader()
    pairs.append(store.set(*pair(scene)))
    for key, wanted in pairs[bool(was_applied) :]:
        store.expect([old], key, wanted)
    found = value_at(cluster.servers[old], stale)
    check(was_applied or not found, f"server {old} has dropped its entry for {stale}", found)
    expected = f"SetVal({stale}) does not return True: its entry was replaced"
    check(was_answered or not any(map(agrees, replies)), expected, "True", certain=True)


@five_if_needed
def values_survive_the_leader(scene: Scene, size: int) -> None:
    store = Store(scene, size)
    key, value = store.set(*pair(scene))
    store.spread(key, value)  # so that either follower may win
    store.cluster.kill(store.leader)
    store.await_successor()
    store.follow_the_leader()
    store.set(*pair(scene))  # a leader commits older entries only with one of its own term
    store.expect([store.leader], key, value)


def no_vote_for_a_shorter_log(scene: Scene) -> None:
    store = Store(scene)
    store.cluster.servers[store.leader].attempt(VOTE, store.term + 5, store.followers[0])
    store.cluster.leader(above=store.term + 5)  # so that there are earlier terms than the log's
    store.follow_the_leader()
    for _ in range(3):
        latest = store.set(*pair(scene))
    store.spread(*latest)
    voter = store.cluster.servers[store.followers[0]]
    store.cluster.kill(*store.cluster.others(voter.id))
    term, index, last = _end_of_log(store.cluster, voter.id, store.leader, store.term)

    def votes(index: int, last: int) -> bool:
        nonlocal term
        term += 100
        return agrees(voter.call(VOTE, term, store.leader, index, last))

    for ends, wanted in (
        ((index - 1, last), False),
        ((index, last - 1), False),
        ((index, last), True),
        ((index + 1, last), True),
    ):
        expected = (
            f"{wanted} for a log whose last (index, term) is {ends}; its own is {index, last}"
        )
        check(votes(*ends) == wanted, expected, not wanted, certain=True)
    if votes(index + 1, last - 1) or not votes(index - 1, last + 1):
        scene.remark(
            "RequestVote compares the last index first. That is accepted, but it can elect a leader"
            " that lacks committed entries: Raft compares the last term first (section 5.4.1)."
        )


def _end_of_log(cluster: Cluster, voter: int, peer: int, term: int) -> tuple[int, int, int]:
    """Return term, last index and last term of a server's RequestVote: some count from 0."""
    calls = cluster.link(voter, peer).calls
    before = len(calls)
    request = cluster.until(lambda: calls[before:], "an election without the leader")[-1].request
    found = numbers(request)
    expected = f"RequestVote has the index and the term ({term}) of the last of its three entries"
    check(len(found) >= 4 and found[2] >= 2 and found[3] == term, expected, show(request))
    return found[0], found[2], found[3]


def follower_forwards_setval(scene: Scene) -> None:
    store = Store(scene)
    for follower in store.followers:
        store.set_and_read(*pair(scene), at=follower)


def setval_fails_without_a_leader(scene: Scene) -> None:
    lone = Lone(scene)
    lone.election()
    key, value = pair(scene)
    begun = time.perf_counter()
    reply = lone.server.attempt("SetVal", key, value, timeout=1)
    is_refused = time.perf_counter() > begun + 0.9 if reply is None else not agrees(reply)
    seen = lone.server.program.tail() if reply is None else show(reply)
    check(is_refused, "SetVal returns False, or waits for a leader", seen)


def client_sets_and_gets(scene: Scene) -> None:
    (key, value), (_, other) = pair(scene), pair(scene)
    server = Played(scene, {"SetVal": [True], "GetVal": [other, True]})
    client = Client(scene, server.port, server.calls, f"getval {key}")
    client.run(f"setval {key} {value}", "SetVal", key, value)
    text = client.run(f"getval {key}", "GetVal", key)
    check(str(other) in text, f"the value that the server returns, {other}", client.program.tail())
    server.replies["GetVal"] = ["None", False]
    text = client.run(f"getval {key}", "GetVal", key)
    check(re.search("None|False", text), "None for a key without a value", client.program.tail())
