"""Lab 6b, milestone 2: entries are sent, committed and applied."""

from labtools.author import Scene, check, scenario_of, setting_up
from labtools.grading.checks.lab06.spec import Entry
from labtools.grading.checks.lab06b.driver.store import (
    APPLY_TIME,
    DIVERGENCE,
    LOSS,
    StoreCluster,
    pair,
)
from labtools.grading.checks.lab06b.driver.subject import OUTAGE, LogSubject


def _leader(scene: Scene, size: int = 3) -> LogSubject:
    """Return a leader that has committed one write."""
    server = LogSubject(scene, size)
    server.lead()
    server.write()
    return server


@check(
    points=8,
    requirement="R4",
    milestone=2,
    name="Nothing is committed without a majority",
    outcome=LOSS,
)
def no_commit_without_a_majority(scene: Scene) -> None:
    """No server applies an entry that no majority has."""
    server = _leader(scene, size=4)
    server.reach(few := server.others[:-2])
    write = server.begin_write()
    server.answer_to(write, OUTAGE)
    server.judge_uncommitted(write, f"only {len(few) + 1} of {server.state.size} servers have it")


@scenario_of(no_commit_without_a_majority)
def a_follower_waits_for_the_commit_index(scene: Scene) -> None:
    server = LogSubject(scene)
    leader = server.new_leader()
    server.take(2)
    leader.commit = 1
    server.ask(beat := leader.request(2))
    server.judge_unapplied(beat, LOSS)


@check(
    points=3,
    requirement="R2",
    milestone=2,
    name="SetVal does not return True early",
    outcome=LOSS,
)
def true_means_committed(scene: Scene) -> None:
    """SetVal returns True when its entry is committed, and not before."""
    server = LogSubject(scene)
    server.lead()
    server.judge_true(server.begin_write())
    server.reach([])
    answer = server.answer_to(server.begin_write(), OUTAGE)
    expected = "SetVal does not return True: no peer has its entry"
    server.require(not (answer and answer.result), expected, "it returns True", LOSS)


@check(
    points=7,
    requirement="R3",
    milestone=2,
    name="A value that is set at the leader is sent on and can be read",
    outcome=LOSS,
)
def value_is_set_and_read(scene: Scene) -> None:
    """The leader sends a new entry to its peers in AppendEntries."""
    server = LogSubject(scene)
    server.lead()
    for _ in range(2):
        _passes_a_write(server)


@scenario_of(value_is_set_and_read)
def a_later_leader_goes_on_with_the_log(scene: Scene) -> None:
    server = LogSubject(scene)
    leader = server.new_leader()
    server.take(2)
    leader.commit = 2
    server.ask(leader.request(2))
    server.lead()
    _passes_a_write(server)


def _passes_a_write(server: LogSubject) -> None:
    server.pause(0.01)
    server.judge_sent(write := server.begin_write())
    server.judge_requests()
    if not server.wait(lambda: write in server.peers.logs[0], server.times.soon):
        expected = f"it sends the entry after index {len(server.peers.logs[0])}, the last of a peer"
        raise server.missed(expected, f"it sends {server.words(server.sent()[-1])}")
    server.judge_applied(write)
    server.judge_true(write)
    if not server.wait(lambda: server.has_announced(write), APPLY_TIME):
        expected = f"it sends the commit index {server.index_of(write)}"
        raise server.missed(expected, f"it sends {server.words(server.sent()[-1])}")
    server.judge_requests()


@check(points=2, requirement="R2", milestone=2, name="A value may be any word")
def values_are_words(scene: Scene) -> None:
    """Keys and values are strings without blanks."""
    store = StoreCluster(scene)
    for value in ("x", "Казань", "long" * 2000):
        store.set_and_read(pair(scene)[0], value)


@check(
    points=4,
    requirement="R6",
    milestone=2,
    name="GetVal of an unknown key fails, and adds no entry",
    outcome=LOSS,
)
def missing_key_has_no_value(scene: Scene) -> None:
    """GetVal returns False for a key without a value, and leaves the log alone."""
    server = LogSubject(scene)
    unknown = server.new_entry(0).key

    def has_no_value() -> None:
        answer = server.read(unknown)
        is_false = not answer.error and answer.value is None
        expected = f"GetVal({unknown}) returns False: no entry has that key"
        server.require(is_false, expected, answer.error or "it returns True")

    def entries() -> set[Entry]:
        return {entry for request in server.sent() for entry in request.entries}

    server.follow()
    has_no_value()
    server.lead()
    with setting_up():
        server.judge_applied(server.write())
    before = entries()
    has_no_value()
    server.pause(2 * server.log_habits.round)
    server.require(entries() == before, "only a write adds an entry", "a read does")


@check(
    points=7,
    requirement="R5",
    milestone=2,
    name="Every server applies the entries in order",
    outcome=DIVERGENCE,
)
def followers_apply_in_order(scene: Scene) -> None:
    """Each server applies committed entries to its own store, in the order of the log."""
    server = LogSubject(scene)
    leader = server.new_leader(entries=1)
    server.judge_entries()
    server.judge_store()
    for at_once in 1, 3 if server.log_habits.sends_batches else 1:
        server.append(2, key=leader.log[0].key)
        server.append(1)
        for after in range(server.agreed, len(leader.log), at_once):
            server.judge(leader.request(after, at_once))
        server.judge_store()


@scenario_of(followers_apply_in_order)
def a_leader_applies_in_order_too(scene: Scene) -> None:
    server = LogSubject(scene)
    server.lead()
    key = server.write().key
    writes = [server.begin_write(key) for _ in range(2)]  # They are committed together.
    for write in writes:
        server.judge_sent(write)
    server.judge_applied(server.write())
    last, value = max(writes, key=server.index_of), server.read(key).value
    expected = f"GetVal({key}) returns {last.value}, the last of its values in the log"
    server.require(value == last.value, expected, f"it returns {value or False}", DIVERGENCE)


@check(points=6, requirement="R4", milestone=2, name="A majority is enough to commit")
def majority_is_enough(scene: Scene) -> None:
    """An entry is committed when more than half of all servers have it."""
    server = _leader(scene, size=5)
    server.reach(server.others[len(server.others) // 2 :])
    server.judge_commit(write := server.begin_write())
    server.judge_true(write)


@scenario_of(majority_is_enough)
def a_silent_peer_holds_no_write_up(scene: Scene) -> None:
    server = _leader(scene)
    server.reach([2], is_silent=True)
    server.judge_commit(server.begin_write())


@check(
    points=4,
    requirement="R4",
    milestone=2,
    name="Entries are committed when a majority answers again",
    outcome=LOSS,
)
def waiting_entries_are_committed_later(scene: Scene) -> None:
    """An entry without a majority stays in the leader's log until it has one."""
    server = _leader(scene)
    server.reach([])
    writes = [server.begin_write() for _ in range(2)]
    server.answer_to(writes[-1], OUTAGE)
    server.pause(server.log_habits.round)
    server.reconnect()
    for write in writes:
        server.judge_commit(write)


@check(
    points=1,
    requirement="R3",
    milestone=2,
    name="A reply confirms only the entries of its request",
    outcome=LOSS,
)
def reply_counts_only_for_what_was_sent(scene: Scene) -> None:
    """Success moves the match index to the last entry that the request carried."""
    server = _leader(scene)
    server.peers.delays = lambda request: request.last > 0
    server.note("its next heartbeats arrive, but the replies are slow")
    _overtake_the_replies(server, count=2)


@scenario_of(reply_counts_only_for_what_was_sent)
def an_entry_that_is_sent_twice_counts_once(scene: Scene) -> None:
    server = _leader(scene)
    write = server.begin_write()
    server.peers.delays = lambda request: any(it.value == write.value for it in request.entries)
    server.note("its requests with that entry arrive, but the replies are slow")
    _overtake_the_replies(server, count=4)


def _overtake_the_replies(server: LogSubject, count: int) -> None:
    """Let the leader append a write while up to so many replies are on their way."""
    peers = server.peers
    server.wait(lambda: peers.delayed, 3 * server.log_habits.round)
    # A reply that comes after the deadline of its call would show nothing.
    due = min((call.deadline for call, _ in peers.delayed), default=0) - 0.03

    def time_left() -> float:
        return min(due - server.link.now(), 2 * server.times.heartbeat)

    server.wait(lambda: len(peers.delayed) >= count, time_left() - 0.01)
    peers.silent = server.others
    write = server.begin_write()
    server.wait(lambda: server.index_of(write) or server.writes[write].done(), time_left())
    server.note("the slow replies arrive; no later request reaches a peer")
    peers.release()
    server.judge_uncommitted(write, "the replies are to requests without it")
