"""Lab 6b, milestone 3: logs are repaired, and votes look at the log.

Students choose the form of an entry. So only their own servers make entries, and the grader decides
which calls are lost, held back or delivered again.
"""

from labtools.author import Scene, check, require, wait
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.messages import agrees, numbers, stated_term
from labtools.grading.checks.lab06.peers import Lone
from labtools.grading.checks.lab06.server import APPEND, VOTE
from labtools.grading.checks.lab06b.invariants import (
    DIVERGENCE,
    LOSS,
    confirmed_entries_stay,
    entries_fit,
    no_write_is_lost,
    replaced_entries_are_gone,
)
from labtools.grading.checks.lab06b.replay import COMMIT, PREVIOUS_TERM, Replay
from labtools.grading.checks.lab06b.store import (
    BY_INDEX,
    CHANGE_OF_LEADER,
    Store,
    carries,
    pair,
    value_at,
)
from labtools.grading.checks.layouts import show


@check(
    points=5,
    requirement="R9",
    milestone=3,
    name="A deposed leader drops its uncommitted entry",
    excused_by=CHANGE_OF_LEADER,
    invariants=[replaced_entries_are_gone],
    outcome=LOSS,
)
def conflicting_entries_are_replaced(scene: Scene) -> None:
    """An entry that conflicts with the leader's is deleted, with all after it."""
    store = Store(scene)
    pairs, cluster, old = [store.begin()], store.cluster, store.leader

    def cut_off() -> None:
        cluster.allow(lambda it: old not in (it.sender, it.receiver), f"server {old} is cut off")

    cut_off()
    store.bar(old)
    stale = [pair(scene) for _ in range(3)]
    replies = [cluster.servers[old].launch("SetVal", *each) for each in stale]
    store.await_successor()
    pairs.append(store.set(*pair(scene)))
    # After another election, the entry that the leader names as the previous one is a conflict too.
    store.elect(store.leader, store.followers[0])
    cut_off()
    pairs.append(store.set(*pair(scene)))
    cluster.allow_all()
    store.follow_the_leader()
    store.audit(pairs, dict(stale))
    for (key, _), reply in zip(stale, replies, strict=True):
        found = value_at(cluster.servers[old], key)
        require(not found, f"server {old} has dropped its entry for {key}", found)
        expected = f"SetVal({key}) does not return True: its entry was replaced"
        require(not any(map(agrees, reply)), expected, "True")


@check(
    points=5,
    requirement="R10",
    milestone=3,
    name="A committed value survives its leader",
    excused_by=CHANGE_OF_LEADER,
    invariants=[no_write_is_lost],
    outcome=LOSS,
)
def values_survive_the_leader(scene: Scene) -> None:
    """A new leader has every committed value."""
    store = Store(scene)
    pairs, cluster = [store.begin()], store.cluster
    lagging, other = store.followers
    if cluster.relayed:
        cluster.allow(lambda it: lagging not in it[:2], f"server {lagging} is cut off")
        store.followers = [other]
        pairs += [store.set(*pair(scene)) for _ in range(2)]
    cluster.kill(store.leader)
    if cluster.relayed:  # the server that lacks committed entries gets the first chance
        (other,) = cluster.others(lagging)
        if not cluster.favour(lagging, [other]):
            store.elect(other, lagging)
        cluster.heal()
    store.follow_the_leader()
    store.audit(pairs)


@check(points=7, requirement="R8", milestone=3, name="A restarted follower gets the whole log")
def lagging_log_is_repaired(scene: Scene) -> None:
    """After a refusal the leader sends from an earlier index."""
    store = Store.small(scene)
    pairs = [store.begin(), *(store.set(*pair(scene)) for _ in range(3))]
    late = store.followers[0]
    store.spread(*pairs[-1])
    store.cluster.kill(late)
    store.bar(late)
    store.cluster.start(late)
    store.follow_the_leader()
    pairs.append(store.set(*pair(scene)))
    for key, value in pairs:
        store.expect([late], key, value)


@check(
    points=6, requirement="R10", milestone=3, name="A candidate with an outdated log gets no vote"
)
def no_vote_for_a_shorter_log(scene: Scene) -> None:
    """A server votes only for a log that is at least as up to date as its own."""
    store = Store.small(scene)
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
        scene.remark(BY_INDEX)


def _end_of_log(cluster: Cluster, voter: int, peer: int, term: int) -> tuple[int, int, int]:
    """Return term, last index and last term of a server's RequestVote: some count from 0."""
    calls = cluster.link(voter, peer).calls
    before = len(calls)
    request = cluster.until(lambda: calls[before:], "an election without the leader")[-1].requests[
        0
    ]
    found = numbers(request)
    expected = f"RequestVote has the index and the term ({term}) of the last of its three entries"
    require(len(found) >= 4 and found[2] >= 2 and found[3] == term, expected, show(request))
    return found[0], found[2], found[3]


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
    invariants=[entries_fit],
    outcome=DIVERGENCE,
)
def follower_compares_the_previous_term(scene: Scene) -> None:
    """AppendEntries fails when the previous entry has another term."""
    replay = Replay(scene)
    heartbeat = replay.requests[-1]
    wrong = numbers(heartbeat)[PREVIOUS_TERM] + 1
    expected = f"False: its entry at the previous index is not of term {wrong}"
    require(not replay.send(heartbeat, {PREVIOUS_TERM: wrong}), expected, "True", certain=True)


@check(
    points=1,
    requirement="R9",
    milestone=3,
    name="A repeated request deletes no later entry",
    excused_by="followers_apply_in_order",
    invariants=[confirmed_entries_stay],
    outcome=LOSS,
)
def repeated_request_deletes_nothing(scene: Scene) -> None:
    """A follower keeps entries that do not conflict, and appends none twice."""
    store = Store.small(scene)
    key = store.begin()[0]
    store.await_heartbeat(key)
    second = store.set(key, pair(scene)[1])
    store.spread(*second)
    store.await_heartbeat(key)
    link = store.cluster.link(store.leader, store.followers[0])
    beats = [it.call for it in store.cluster.sent(APPEND) if it.receiver == store.followers[0]]
    taken = [call for call in beats if agrees(call.reply)]
    require(taken, "AppendEntries succeeds", "it never does")
    first = next((call for call in taken if carries(call, key)), taken[0])
    follower = store.cluster.servers[store.followers[0]].called_by(link.sender)
    for old, what in ((first, "request with the first entry"), (taken[0], "first heartbeat")):
        scene.note_step(f"deliver the {what} once more, and then the latest heartbeat")
        own = stated_term(follower.send(APPEND, old.requests[0]))
        # After an election the request is refused for its term, which shows nothing.
        is_current = own is None or own <= numbers(old.requests[0])[0]
        require(is_current, "the leader stays while no call is lost", f"an election for term {own}")
        reply = follower.send(APPEND, taken[-1].requests[0])
        require(agrees(reply), "True: it still has the second entry", show(reply))
    # If it has appended the first entry again, the next commit applies that in place of the third.
    third = store.set(*pair(scene))
    store.await_heartbeat(third[0])
    for each in (second, third):
        store.expect(store.followers[:1], *each)


@check(
    points=1,
    requirement="R5",
    milestone=3,
    name="A follower commits no entry that the leader has not confirmed",
    excused_by="no_commit_without_a_majority",
)
def follower_commits_only_confirmed_entries(scene: Scene) -> None:
    """A follower's commit index stops at the last entry that the request confirms."""
    replay = Replay(scene)
    scene.note_step("send the first heartbeat with the commit index of the last")
    replay.send(replay.requests[0], {COMMIT: numbers(replay.requests[-1])[COMMIT]})
    found = wait(lambda: value_at(replay.server, replay.keys[1]), timeout=0.1, every=0.03)
    expected = "no value yet: this heartbeat does not show that the leader has the same entries"
    require(not found, expected, f"{replay.keys[1]} is {found}", certain=True)
