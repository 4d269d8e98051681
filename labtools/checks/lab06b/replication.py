"""Lab 6b, milestone 2: entries are sent, committed and applied."""

from dataclasses import replace
from functools import partial

from labtools.author import Scene, check, each_row, require, scenario_of, setting_up, show
from labtools.checks.lab06 import roles
from labtools.checks.lab06.driver.sharing import rows, table
from labtools.checks.lab06.driver.subject import REPLY_TIME
from labtools.checks.lab06.elections import lone_leader
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06b.driver.store import DIVERGENCE, LOSS, StoreCluster, pair
from labtools.checks.lab06b.driver.subject import OUTAGE, LogSubject
from labtools.checks.lab06b.driver.wire import LogHabits
from labtools.rules.messages import agrees
from labtools.rules.specs.lab6 import CANDIDATE, FOLLOWER, LEADER, AppendEntries, Entry

_NO_TRUE = "SetVal does not return True: no peer has its entry"
_check = partial(check, milestone=2, starts_early=True)  # Most need only one server.


def _leader(scene: Scene, size: int = 3) -> LogSubject:
    """Return a leader that has committed one write."""
    server = LogSubject(scene, size)
    server.lead()
    server.write()
    return server


def _recover(server: LogSubject) -> None:
    """End the faults of the row before, so that it leads peers that have its whole log."""
    server.peers.delays = lambda request: False
    if server.state.role != LEADER:
        server.lead()
    elif server.peers.down or server.peers.silent:
        with setting_up():
            server.reconnect()
            server.judge_true(server.begin_write())
            server.pause(server.log_habits.round)


@_check(points=8, requirement="R4", name="Nothing is committed without a majority", outcome=LOSS)
def no_commit_without_a_majority(scene: Scene) -> None:
    """No server applies an entry that no majority has."""

    def steps(server: LogSubject, others: str) -> None:
        few = server.others[:-2]
        server.reach(few, is_silent=others == "are silent")
        write = server.begin_write()
        server.answer_to(write, OUTAGE if others == "are down" else 0)
        if others == "refuse":
            server.note("they are restarted, and only the requests that they refuse reach them")
            server.peers.logs |= dict.fromkeys(server.peers.down, ())
            server.peers.loses = lambda request: not request.previous
            server.peers.down = ()
        why = f"only {len(few) + 1} of {server.state.size} servers have it"
        server.judge_uncommitted(write, why)

    table(scene, partial(_leader, size=4), rows(steps, others=("are silent", "are down", "refuse")))


@scenario_of(no_commit_without_a_majority)
def a_follower_waits_for_the_commit_index(scene: Scene) -> None:
    def steps(server: LogSubject, commit: int, then: str) -> None:
        server.new_leader()
        server.take(2)
        server.leader.commit += commit
        beat = server.leader.request(server.agreed)
        server.check_timer(server.ask(beat))
        if then != "nothing":
            roles.enter(server, then)
            beat = server.new_leader().request(server.agreed)
        server.judge_unapplied(beat, LOSS)

    table(scene, LogSubject, rows(steps, then=("nothing", CANDIDATE), commit=(0, 1)))


@_check(points=3, requirement="R2", name="SetVal does not return True early", outcome=LOSS)
def true_means_committed(scene: Scene) -> None:
    """SetVal returns True when its entry is committed, and not before."""
    table(scene, LogSubject, [_while_another_write_is_committed, _while_no_peer_answers])


def _while_no_peer_answers(server: LogSubject) -> None:
    _recover(server)
    first = server.begin_write()
    server.judge_true(first)
    server.pause(0.01)
    for write in [server.begin_write() for _ in range(2)]:  # They are committed together.
        server.judge_true(write)
    server.reach([])
    # The store has neither the key nor the value, only the key, or both.
    writes = [
        server.begin_write(),
        server.begin_write(first.key),
        server.begin_write(first.key, first.value),
    ]

    def have_ended() -> bool:
        return all(server.writes[write].done() for write in writes)

    server.watch(OUTAGE, until=have_ended)
    for write in writes:
        server.judge_not_true(server.answer_to(write, 0), _NO_TRUE)


def _while_another_write_is_committed(server: LogSubject) -> None:
    server.lead()
    write = _overtake_the_replies(server, has_entry=True)
    answer = server.answer_to(write, 3 * server.log_habits.round)
    if answer and answer.result:
        server.pause(2 * server.log_habits.round)
        # If it takes the entry for committed, that is for the check of its match index.
        is_miscounted = server.has_announced(write) or server.read(write.key, 0.5).value
        if not is_miscounted:
            server.judge_not_true(answer, _NO_TRUE)


@_check(
    points=7,
    requirement="R3",
    name="A value that is set at the leader is sent on and can be read",
    outcome=LOSS,
)
def value_is_set_and_read(scene: Scene) -> None:
    """The leader sends a new entry to its peers in AppendEntries."""

    def steps(server: LogSubject, inherited: int, committed: int = 0) -> None:
        if inherited:
            leader = server.new_leader()
            server.take(inherited)
            leader.commit += committed
            server.ask(leader.request(server.agreed))
        server.lead()
        server.judge_counting()
        for _ in range(1 if inherited else 2):
            _passes_a_write(server)
        for entry in server.leader.log[-inherited:]:
            server.judge_applied(entry)

    later = rows(steps, inherited=[2], committed=(2, 0))
    table(scene, LogSubject, rows(steps, inherited=[0]), later)


def _passes_a_write(server: LogSubject) -> None:
    server.pause(0.01)
    write = server.begin_write()
    server.judge_sent(write)
    server.judge_requests()
    if not server.wait(lambda: write in server.peers.logs[0], server.soon):
        expected = f"it sends the entry after index {len(server.peers.logs[0])}, the last of a peer"
        raise server.missed_in_its_requests(expected)
    server.judge_applied(write)
    server.judge_true(write)
    if not server.wait(lambda: server.has_announced(write), server.write_timeout):
        expected = f"it sends the commit index {server.index_of(write)}"
        raise server.missed_in_its_requests(expected)
    server.judge_requests()


@_check(points=2, requirement="R2", name="A value may be any word")
def values_are_words(scene: Scene) -> None:
    """Keys and values are strings without blanks."""
    store = StoreCluster(scene)
    key, _ = pair(scene)
    store.set_and_read(key, "x")
    followers = store.followers if store.spread(key, "x") else []  # That is for another check.

    def steps(row: tuple[str, str]) -> None:
        store.set(*row)
        store.expect([store.leader, *followers], *row)
        store.expect([store.leader], key, "x")

    words = "Казань", "0", "007", "a=b:c,d;e|f'g\"h", "long" * 2000
    pairs = [(key.upper(), "X"), *((word[:20], word) for word in words)]
    each_row(scene, pairs, steps, most_failures=1)


@_check(
    points=4,
    requirement="R6",
    name="GetVal of an unknown key fails, and adds no entry",
    outcome=LOSS,
)
def missing_key_has_no_value(scene: Scene) -> None:
    """GetVal returns False for a key without a value, and leaves the log alone."""

    def start(scene: Scene) -> LogSubject:
        server = LogSubject(scene)
        has_no_value(server)
        server.lead()
        with setting_up():
            server.judge_applied(server.write())
        return server

    def has_no_value(server: LogSubject) -> None:
        answer = server.read("x")  # Each key of the log begins so.
        is_false = not answer.error and answer.value is None
        expected = "GetVal(x) returns False: no entry has that key"
        server.require(is_false, expected, answer.error or "it returns True")

    def steps(server: LogSubject, role: str) -> None:
        if role != LEADER:
            roles.enter(server, role)
        before = {entry for request in server.sent() for entry in request.entries}
        has_no_value(server)
        (write,) = server.writes
        answer = server.read(write.key)
        if answer.value != write.value:
            expected = f"GetVal returns {write.value} from its own store"
            raise server.missed(expected, answer.error or f"it returns {answer.value or False}")
        server.watch(2 * server.log_habits.round if role == LEADER else 0)
        is_same = all(before.issuperset(request.entries) for request in server.sent())
        server.require(is_same, "only a write adds an entry", "a read does")

    table(scene, start, rows(steps, role=(LEADER, roles.VOTER, FOLLOWER, CANDIDATE)))


@_check(
    points=7, requirement="R5", name="Every server applies the entries in order", outcome=DIVERGENCE
)
def followers_apply_in_order(scene: Scene) -> None:
    """Each server applies committed entries to its own store, in the order of the log."""

    def steps(server: LogSubject, are_old: bool, at_once: int, commit: str) -> None:
        leader = server.new_leader(4, are_old=are_old)
        begin = server.agreed
        *log, second, third, last = leader.log
        key = log[0].key
        leader.log = *log, second._replace(key=key), third._replace(key=key), last
        if not server.log_habits.sends_batches:
            at_once = 1
        for after in range(begin, len(leader.log), at_once):
            server.judge(leader.request(after, at_once))
        if commit == "from the next leader":
            leader = server.new_leader()
        server.judge_store()
        if commit == "from their sender":
            for earlier in begin, begin + 2:  # These heartbeats were overtaken.
                server.ask(replace(leader.request(leader.commit), commit=earlier))
            server.judge_value(key)

    commits = "from their sender", "from the next leader"
    cases = rows(steps, are_old=(False, True), at_once=(1, 4), commit=commits)
    table(scene, LogSubject, cases, [_a_leader_applies_in_order_too])


def _a_leader_applies_in_order_too(server: LogSubject) -> None:
    server.lead()
    key = server.write().key
    writes = [server.begin_write(key) for _ in range(2)]  # They are committed together.
    for write in writes:
        server.judge_sent(write)
    server.judge_applied(server.write())
    last = max(writes, key=server.index_of)
    value = server.read(key).value
    expected = f"GetVal({key}) returns {last.value}, the last of its values in the log"
    server.require(value == last.value, expected, f"it returns {value or False}", DIVERGENCE)


@_check(points=6, requirement="R4", name="A majority is enough to commit")
def majority_is_enough(scene: Scene) -> None:
    """An entry is committed when more than half of all servers have it."""

    def steps(server: LogSubject, absent: tuple[int, ...]) -> None:
        _recover(server)
        down = {server.others[i] for i in absent[: server.state.size // 2]}
        server.reach({*server.others} - down)
        write = server.begin_write()
        server.judge_commit(write)
        server.judge_true(write)

    table(scene, partial(_leader, size=5), rows(steps, absent=[(0, 1), (-1, -2)]))


@scenario_of(majority_is_enough)
def the_only_server_is_a_majority(scene: Scene) -> None:
    scene.known(LogHabits).need_writes()
    if not scene.known(Habits).fixed_port:
        with setting_up():
            server = lone_leader(scene)
        reply = server.call("SetVal", *pair(scene))
        require(agrees(reply), "SetVal returns True: 1 of 1 servers has it", show(reply) or "False")


@scenario_of(majority_is_enough)
def a_silent_peer_holds_no_write_up(scene: Scene) -> None:
    server = _leader(scene)
    server.reach([2], is_silent=True)
    server.judge_commit(server.begin_write())


@_check(
    points=4,
    requirement="R4",
    name="Entries are committed when a majority answers again",
    outcome=LOSS,
)
def waiting_entries_are_committed_later(scene: Scene) -> None:
    """An entry without a majority stays in the leader's log until it has one."""

    def in_its_term(server: LogSubject) -> None:
        server.reach([])
        writes = [server.begin_write() for _ in range(2)]
        server.answer_to(writes[-1], OUTAGE)
        server.pause(server.log_habits.round)
        server.reconnect()
        for write in writes:
            server.judge_commit(write)

    def in_its_next_term(server: LogSubject) -> None:
        server.reach([], is_silent=True)
        write = server.begin_write()
        if server.watch(2 * server.log_habits.round, until=lambda: server.index_of(write)):
            server.follow()
            server.reach(server.others)
            server.lead()
            server.write()
            server.judge_applied(write)

    table(scene, _leader, [in_its_term, in_its_next_term])


@_check(
    points=1,
    requirement="R3",
    name="A reply confirms only the entries of its request",
    outcome=LOSS,
)
def reply_counts_only_for_what_was_sent(scene: Scene) -> None:
    """Success moves the match index to the last entry that the request carried."""

    def moves_on(server: LogSubject) -> None:
        if not server.wait(lambda: not server.sent()[-1].entries, server.write_timeout):
            expected = "success moves a peer's next index past the entries"
            raise server.missed_in_its_requests(expected, "still sends")

    def steps(server: LogSubject, has_entry: bool) -> None:
        _recover(server)
        write = _overtake_the_replies(server, has_entry)
        server.judge_uncommitted(write, "the replies are to requests without it")

    table(scene, _leader, [moves_on], rows(steps, has_entry=(False, True)))


def _overtake_the_replies(server: LogSubject, has_entry: bool) -> Entry:
    """Return a write that it appends while replies to heartbeats, or to an entry, are in flight."""
    peers = server.peers
    count = 4 if has_entry else 2  # An entry that is sent twice counts once.
    value = server.begin_write().value if has_entry else ""

    def is_delayed(request: AppendEntries) -> bool:
        if has_entry:
            return any(entry.value == value for entry in request.entries)
        return request.last > 0

    peers.delays = is_delayed
    server.note("its next requests arrive, but the replies are slow")
    delay = server.measure_delay()
    if not server.watch(3 * server.log_habits.round, until=lambda: peers.delayed):
        server.doubt_if_delayed(delay)
    # A reply that comes after the deadline of its call would show nothing.
    due = min((call.deadline for call, _ in peers.delayed), default=0) - REPLY_TIME

    def time_left() -> float:
        return min(due - server.link.now(), 2 * server.times.heartbeat)

    server.wait(lambda: len(peers.delayed) >= count, time_left() - 0.01)
    peers.silent = server.others
    write = server.begin_write()

    def is_time_to_reply() -> bool:
        return server.index_of(write) > 0 or server.writes[write].done() or time_left() <= 0

    server.watch(time_left(), until=is_time_to_reply)
    server.note("the slow replies arrive; no later request reaches a peer")
    held = [call for call, _ in peers.delayed]
    peers.release()
    server.doubt_late_replies(held, delay)
    return write
