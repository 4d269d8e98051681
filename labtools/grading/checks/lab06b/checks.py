"""Lab 6b, Raft's log replication.

Students choose the form of an entry. So only their own servers send entries, and the judge decides
which calls are lost.
"""

import re
import time

from labtools.author import Call, Scene, check, pass_time, require
from labtools.grading.checks.lab06 import checks as lab06
from labtools.grading.checks.lab06.client import Client, Played
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.messages import agrees, numbers
from labtools.grading.checks.lab06.peers import Lone
from labtools.grading.checks.lab06.server import APPEND, VOTE
from labtools.grading.checks.lab06b.replay import COMMIT, PREVIOUS_TERM, Replay
from labtools.grading.checks.lab06b.store import Store, five_if_needed, pair, value_at
from labtools.grading.harness.protos import show


@check(
    points=5, requirement="R1", milestone=1, name="A leader is elected, and replaced when it ends"
)
def leader_is_elected_and_replaced(scene: Scene) -> None:
    """Elections work as in lab 6."""
    lab06.new_leader_after_a_death(scene)


@check(
    points=9,
    requirement="R3",
    milestone=2,
    name="A value that is set at the leader is sent on and can be read",
)
def value_is_set_and_read(scene: Scene) -> None:
    """The leader sends a new entry to its peers in AppendEntries."""
    store = Store(scene)
    store.await_entry(store.set_and_read(*pair(scene)))


@check(points=2, requirement="R2", milestone=2, name="A value may be any word")
def values_are_words(scene: Scene) -> None:
    """Keys and values are strings without blanks."""
    store = Store(scene)
    for value in ("x", "Казань", "long" * 2000):
        store.set_and_read(pair(scene)[0], value)


@check(
    points=4,
    requirement="R6",
    milestone=2,
    name="GetVal of an unknown key fails, and adds no entry",
)
def missing_key_has_no_value(scene: Scene) -> None:
    """GetVal returns False for a key without a value, and leaves the log alone."""
    store = Store(scene)
    store.set_and_read(*pair(scene))
    key, _ = pair(scene)
    for server in store.cluster.servers.values():
        reply = server.call("GetVal", key)
        require(not agrees(reply), f"GetVal({key}) returns False", show(reply), certain=True)
    pass_time(0.2)
    require(not store.carriers(key), "GetVal adds nothing to the log", f"an entry with {key}")


@check(points=9, requirement="R5", milestone=2, name="Every server applies the entries in order")
def followers_apply_in_order(scene: Scene) -> None:
    """Each server applies committed entries to its own store, in the order of the log."""
    store = Store(scene)
    keys = [pair(scene)[0] for _ in range(2)]
    latest = dict(store.set(key, pair(scene)[1]) for key in keys * 2)
    store.await_entry(*keys)
    for key, value in latest.items():
        store.expect(store.cluster.others(), key, value)
    store.cluster.kill(store.leader, store.followers[0])
    store.expect(store.followers[1:], key, value)  # from its own state


@check(points=6, requirement="R4", milestone=2, name="Two servers of three commit")
def majority_is_enough(scene: Scene) -> None:
    """An entry is committed when more than half of all servers have it."""
    store = Store(scene)
    store.cluster.kill(store.followers[0])
    store.await_entry(store.set_and_read(*pair(scene)))


@check(points=10, requirement="R4", milestone=2, name="Two servers of four commit nothing")
def no_commit_without_a_majority(scene: Scene) -> None:
    """No server applies an entry that no majority has."""
    store = Store(scene, 4)
    key = store.set_and_read(*pair(scene))
    store.cluster.kill(*store.followers[1:])
    new, begun = pair(scene)[1], time.perf_counter()
    store.cluster.servers[store.leader].launch("SetVal", key, new)
    while time.perf_counter() < begun + 1.5:
        pass_time(0.25)
        for server in store.cluster.servers.values():
            expected = f"{server.lane} does not apply a value that only two of four servers have"
            require(value_at(server, key) != str(new), expected, f"{key} is {new}", certain=True)
    store.check_leads(begun)


@check(points=3, requirement="R2", milestone=2, name="SetVal does not return True early")
def true_means_committed(scene: Scene) -> None:
    """SetVal returns True only after its entry is committed."""
    store = Store(scene)
    store.await_entry(store.set(*pair(scene))[0])
    store.cluster.kill(*store.followers)
    leader, (key, value) = store.cluster.servers[store.leader], pair(scene)
    store.check_leads(time.perf_counter())
    if agrees(leader.attempt("SetVal", key, value, timeout=3)):
        # If it has applied the value, the test of the majority pays.
        expected = "SetVal returns True only when its entry is committed"
        require(value_at(leader, key), expected, "True, with both followers down", certain=True)


@check(
    points=4,
    requirement="R4",
    milestone=2,
    name="Entries are committed when a majority answers again",
)
def waiting_entries_are_committed_later(scene: Scene) -> None:
    """An entry without a majority stays in the leader's log until it has one."""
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


@check(
    points=3,
    requirement="R7",
    milestone=3,
    name="A follower refuses entries that do not fit its log",
)
def follower_refuses_a_gap(scene: Scene) -> None:
    """AppendEntries fails when the follower lacks the previous entry."""
    lone = Lone(scene)
    term, index = lone.lead(lone.next_term()) + 1, scene.random.randint(3, 50)
    reply = lone.server.call(APPEND, term, 0, index, 1)
    expected = f"False: its log is empty, so it has no entry {index}"
    require(not agrees(reply), expected, show(reply), certain=True)


@check(
    points=2,
    requirement="R7",
    milestone=3,
    name="A follower compares the term of the previous entry",
)
def follower_compares_the_previous_term(scene: Scene) -> None:
    """AppendEntries fails when the previous entry has another term."""
    replay = Replay(scene)
    heartbeat = replay.requests[-1]
    wrong = numbers(heartbeat)[PREVIOUS_TERM] + 1
    expected = f"False: its entry at the previous index is not of term {wrong}"
    require(not replay.send(heartbeat, {PREVIOUS_TERM: wrong}), expected, "True", certain=True)


@check(points=1, requirement="R9", milestone=3, name="A repeated request deletes no later entry")
def repeated_request_deletes_nothing(scene: Scene) -> None:
    """A follower keeps entries that do not conflict."""
    replay = Replay(scene)
    scene.note_step("send the request with the first entry once more, then the last heartbeat")
    key = replay.keys[0].encode()
    for request in [it for it in replay.requests if key in it.SerializeToString()][:1]:
        replay.send(request)
    require(replay.send(replay.requests[-1]), "True: it still has the second entry", "False")


@check(
    points=1,
    requirement="R5",
    milestone=3,
    name="A follower commits no entry that the leader has not confirmed",
)
def follower_commits_only_confirmed_entries(scene: Scene) -> None:
    """A follower's commit index stops at the last entry that the request confirms."""
    replay = Replay(scene)
    was_applied = value_at(replay.server, replay.keys[1])  # then the test of the majority pays
    scene.note_step("send the first heartbeat with the commit index of the last")
    replay.send(replay.requests[0], {COMMIT: numbers(replay.requests[-1])[COMMIT]})
    pass_time(0.1)
    found = value_at(replay.server, replay.keys[1])
    expected = "no value yet: this heartbeat does not show that the leader has the same entries"
    require(was_applied or not found, expected, f"{replay.keys[1]} is {found}", certain=True)


@check(
    points=1, requirement="R3", milestone=2, name="A reply confirms only the entries of its request"
)
def reply_counts_only_for_what_was_sent(scene: Scene) -> None:
    """Success moves the match index to the last entry that the request carried."""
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
        require(value_at(leader, other), expected, "the leader has applied it", certain=True)


@check(points=8, requirement="R8", milestone=3, name="A restarted follower gets the whole log")
def lagging_log_is_repaired(scene: Scene) -> None:
    """After a refusal the leader sends from an earlier index."""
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


@check(points=5, requirement="R9", milestone=3, name="A deposed leader drops its uncommitted entry")
@five_if_needed
def conflicting_entries_are_replaced(scene: Scene, size: int) -> None:
    """An entry that conflicts with the leader's is deleted, with all after it."""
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
    require(was_applied or not found, f"server {old} has dropped its entry for {stale}", found)
    expected = f"SetVal({stale}) does not return True: its entry was replaced"
    require(was_answered or not any(map(agrees, replies)), expected, "True", certain=True)


@check(points=5, requirement="R10", milestone=3, name="A committed value survives its leader")
@five_if_needed
def values_survive_the_leader(scene: Scene, size: int) -> None:
    """A new leader has every committed value."""
    store = Store(scene, size)
    key, value = store.set(*pair(scene))
    store.spread(key, value)  # so that either follower may win
    store.cluster.kill(store.leader)
    store.await_successor()
    store.follow_the_leader()
    store.set(*pair(scene))  # a leader commits older entries only with one of its own term
    store.expect([store.leader], key, value)


@check(
    points=8, requirement="R10", milestone=3, name="A candidate with an outdated log gets no vote"
)
def no_vote_for_a_shorter_log(scene: Scene) -> None:
    """A server votes only for a log that is at least as up to date as its own."""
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
        require(votes(*ends) == wanted, expected, not wanted, certain=True)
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
    require(len(found) >= 4 and found[2] >= 2 and found[3] == term, expected, show(request))
    return found[0], found[2], found[3]


@check(points=7, requirement="R11", milestone=4, name="A follower passes SetVal on to the leader")
def follower_forwards_setval(scene: Scene) -> None:
    """A follower forwards SetVal, and returns the leader's result."""
    store = Store(scene)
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
