"""Lab 6b, milestone 3: votes look at the log, and a new leader passes all of it on."""

import contextlib
from functools import partial

from labtools.author import Failed, Scene, Unobservable, check, relying_on, scenario_of, setting_up
from labtools.checks.lab06 import roles
from labtools.checks.lab06.driver.link import PeerCall
from labtools.checks.lab06.driver.sharing import rows, table
from labtools.checks.lab06.driver.subject import ELECTIONS, REPLY_TIME
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06b.driver.slow_reply import SlowReply
from labtools.checks.lab06b.driver.store import BY_INDEX, LOSS, StoreCluster, pair
from labtools.checks.lab06b.driver.subject import APPLIES, CONFLICTS, FAILOVER, MAJORITY, LogSubject
from labtools.checks.lab06b.repair import replace_entries
from labtools.checks.lab06b.replication import (
    no_commit_without_a_majority,
    reply_counts_only_for_what_was_sent,
)
from labtools.rules.specs.lab6 import LEADER, AppendEntries, Entry, RequestVote

# The end of a candidate's log: by how much its index and its term exceed those of the server's.
_OLDER_ENDS = (-1, 0), (-1, -1), (0, -1)  # whether the term or the index is compared first
_LONGER_BUT_OLDER = 1, -1
# The answer to the longer but older log tells whether the server may be comparing the index first.
# That log comes again at the end, since later answers can show that it is not.
_ENDS = *_OLDER_ENDS, (0, 0), _LONGER_BUT_OLDER, (1, 0), (1, 1), (0, 1), (-1, 1), _LONGER_BUT_OLDER
_MOST_WAITS = 3  # for a leader that repairs a log slowly, but makes progress
_check = partial(check, milestone=3, starts_early=True)  # Most need only one server.


@_check(
    points=6, requirement="R10", name="A candidate with an outdated log gets no vote", outcome=LOSS
)
def no_vote_for_a_shorter_log(scene: Scene) -> None:
    """A server votes only for a log that is at least as up to date as its own."""

    def steps(server: LogSubject, log: str) -> None:
        if log == "written":
            roles.enter(server, LEADER)
            for _ in range(2):
                server.write()
            server.judge(RequestVote(server.next_term(), 0), LOSS)
            server.elect(0)
        elif log == "cut":
            server.fill(server.state.commit + 3, APPLIES)
            with relying_on(scene, CONFLICTS), setting_up():
                replace_entries(server, keeps=1, known=0, count=1, entries="of its term")
            server.follow()
        else:
            server.fill(len(server.state.log) + 2, APPLIES)
            with relying_on(scene, APPLIES):
                server.commit()
            server.fill(len(server.state.log) + 2, APPLIES)
        _compare_logs(server)
        if all(state.index_first for state in server.possible):
            scene.remark(BY_INDEX)

    def empty(server: LogSubject) -> None:
        server.judge(RequestVote(server.next_term(), 0, 1, 1))

    def keeps_its_vote_free(server: LogSubject) -> None:
        server.fill(len(server.state.log) + 1, APPLIES)
        older = RequestVote(server.next_term(), 0)
        server.judge(older, LOSS)
        with relying_on(scene, ELECTIONS):
            server.judge(server.ballot(older.term, 2))

    logs = rows(steps, log=("written", "partly committed", "cut"))
    table(scene, LogSubject, [empty], logs, [keeps_its_vote_free])


def _compare_logs(server: LogSubject) -> None:
    """Judge its own RequestVote. Then ask for votes with logs that end around its own."""
    own = server.stand(ELECTIONS)
    sent = next(call.request for call in server.peers.ballots if call.request.term == own)
    assert isinstance(sent, RequestVote)
    index = sent.last_index
    term = sent.last_term
    states = [state for state in server.possible if state.end == (index, term) and not state.writes]
    last_index, last_term = server.state.end
    expected = f"its RequestVote names its last entry, {last_index} of term {last_term}"
    server.require(states, expected, f"it names entry {index} of term {term}")
    server.possible = tuple(states)
    server.dismiss()
    server.elect(2)
    for more, later in _ENDS:
        harm = LOSS if (more, later) in _OLDER_ENDS else ""
        request = RequestVote(server.next_term(), 0, index + more, term + later)
        if not server.judge(request, harm).result:
            server.judge(request, harm)  # Now the term is not new to it.


@_check(
    points=3,
    requirement="R4",
    name="Copies of an earlier term's entry commit nothing",
    outcome=LOSS,
)
def earlier_terms_are_not_counted(scene: Scene) -> None:
    """A leader commits only by copies of an entry of its own term, and by replies of that term."""
    server = LogSubject(scene, size=5)
    server.lead()
    server.write()
    for lacking in 1, 0:  # This is Figure 8 of the paper.
        leader = server.new_leader(keeps=len(server.state.log))
        server.take(2, ELECTIONS)
        with setting_up("no_commit_without_a_majority"):
            server.judge_value(leader.log[-1].key)
        server.reach(server.others[1:])
        server.note("from now on, requests with an entry of its own term fail")
        server.peers.loses = _has_entry_of_its_term
        term = server.lead(lacking=lacking)
        server.watch(2 * server.log_habits.round)
        why = f"no majority has an entry of term {term}, so a later leader can replace it"
        for entry in leader.log[-2:]:
            server.judge_uncommitted(entry, why)


def _has_entry_of_its_term(request: AppendEntries) -> bool:
    return any(entry.term == request.term for entry in request.entries)


@scenario_of(earlier_terms_are_not_counted)
def replies_of_an_earlier_term_do_not_count(scene: Scene) -> None:
    server = LogSubject(scene, size=5)
    if server.state.size < 5:
        return  # Among three servers, any peer's copy is a majority.
    server.lead()
    slow_reply = SlowReply(server, _write_to_server_2_alone(server))
    server.new_leader(keeps=server.state.commit)
    with relying_on(scene, CONFLICTS):
        server.take(1, ELECTIONS)
    server.reach([3])
    server.lead()
    later = server.begin_write()
    slow_reply.release_after(later)
    server.judge_uncommitted(later, "server 2 has confirmed other entries, in an earlier term")
    slow_reply.require_arrival()


def _write_to_server_2_alone(server: LogSubject, *excuses: str) -> Entry:
    """Let the leader send three writes that no majority gets; return one of them."""
    server.reach([2])
    with setting_up(*excuses):
        writes = [server.begin_write() for _ in range(3)]
        for write in writes:
            server.judge_sent(write)
    return writes[-1]


@scenario_of(reply_counts_only_for_what_was_sent, milestone=3)
def each_election_resets_the_indexes(scene: Scene) -> None:
    """Indexes from an earlier term do harm only if the leader's log has been cut since."""

    def steps(server: LogSubject, shorter_by: int) -> None:
        server.is_spent = True  # Each row needs a leader without uncommitted entries.
        confirmed = _lose_confirmed_entries(server, shorter_by)
        rule = (
            "Each election must reset the next and match indexes: server 2 has confirmed index"
            f" {confirmed} only in an earlier term"
        )
        server.reach([3])
        _lead_and_call_server_2(server, rule)
        write = server.begin_write()
        why = f"only 2 of 5 servers have an entry of term {write.term}. {rule}"
        with relying_on(scene, no_commit_without_a_majority, CONFLICTS):
            # If its term begins with an empty entry, a wrong commit may stop before the write.
            for entry in server.leader.log[-1], write:
                server.judge_uncommitted(entry, why)

    if scene.known(Habits).largest < 5:
        return  # Among three servers, any peer's copy is a majority.
    # An old match index covers an entry of the new term in both rows. In the second, an old next
    # index is beyond the log even after an empty entry.
    cuts = rows(steps, shorter_by=(1, 2))
    # If it takes no entries from a fake leader, the check's other scenario can still be judged.
    with contextlib.suppress(Unobservable):
        table(scene, partial(LogSubject, size=5), cuts)


def _lose_confirmed_entries(server: LogSubject, shorter_by: int) -> int:
    """Let it lead, and let the next leader replace entries that only server 2 has confirmed.

    Return the last index that server 2 has confirmed. The server's log ends so much before that.
    """
    server.lead(ELECTIONS)
    _write_to_server_2_alone(server, MAJORITY, "earlier_terms_are_not_counted")
    server.watch(server.log_habits.round)  # It reads the last reply while it still leads.
    confirmed = len(server.peers.logs[2])
    leader = server.new_leader(keeps=server.state.commit)
    with relying_on(server.scene, CONFLICTS):
        server.take(confirmed - shorter_by - len(leader.log), ELECTIONS)
    return confirmed


def _lead_and_call_server_2(server: LogSubject, rule: str) -> None:
    """Judge that it can make a request for server 2. Refusals correct any next index (R8)."""
    expected = f"it sends AppendEntries to server 2. {rule}"

    def has_called() -> bool:
        terms = {call.request.term for call in server.peers.beats if call.peer == 2}
        return server.state.term in terms

    try:
        server.lead(ELECTIONS)
        if server.wait(has_called, server.write_timeout):
            return
    except Failed:
        # After an exception, chance decides whether its process ends. The mark must be the same.
        if not server.link.has_ended():
            raise
    with relying_on(server.scene, ELECTIONS):
        raise server.missed(expected, "it sends none")


@_check(points=7, requirement="R8", name="A restarted follower gets the whole log")
def lagging_log_is_repaired(scene: Scene) -> None:
    """After a refusal the leader sends from an earlier index."""

    def steps(server: LogSubject, peer: int, has_write: bool) -> None:
        _lead_with_two_writes(server)
        server.note(f"server {peer} is restarted, with an empty log")
        server.peers.logs[peer] = ()
        _refills(server, peer, has_write)

    table(scene, LogSubject, rows(steps, has_write=(False, True), peer=roles.PEERS))


@scenario_of(lagging_log_is_repaired)
def a_new_leader_repairs_logs(scene: Scene) -> None:
    def steps(server: LogSubject, has_write: bool, is_empty: bool) -> None:
        server.fill(max(3, len(server.state.log) + 1), APPLIES)
        with relying_on(scene, APPLIES):
            server.commit()
        server.lead(lacking=len(server.state.log) if is_empty else 2)
        _refills(server, 0, has_write)

    # To its leader, a peer with conflicting entries looks like one that lacks them.
    table(scene, LogSubject, rows(steps, is_empty=(True, False), has_write=(False, True)))


@scenario_of(lagging_log_is_repaired)
def two_refusals_arrive_together(scene: Scene) -> None:
    """A leader that goes back one entry for each refusal must stop at the start of its log."""

    def steps(server: LogSubject, peer: int, retries_fail: bool) -> None:
        _lead_with_two_writes(server)
        if retries_fail and not _calls_again_after_a_failure(server, peer):
            server.is_spent = True
            return
        server.note(f"server {peer} is restarted, with an empty log")
        server.peers.logs[peer] = ()
        if _hold_two_refusals(server, peer):
            _release_the_refusals(server, peer, retries_fail)
        # A request from before the second refusal may refill the peer, but it lacks a new write.
        _refills(server, peer, has_write=True)

    table(scene, LogSubject, rows(steps, peer=[0], retries_fail=(True, False)))


def _lead_with_two_writes(server: LogSubject) -> None:
    """Make it such a leader, unless an earlier row has; then let a round of its calls pass."""
    if server.state.role != LEADER:
        server.lead()
        for _ in range(2):
            server.write()
    server.pause(server.log_habits.round)


def _calls_again_after_a_failure(server: LogSubject, peer: int) -> bool:
    """Tell whether it goes on after calls to a peer have failed. That is for other checks."""
    server.reach(set(server.others) - {peer})
    try:
        server.pause(2 * server.log_habits.round)
        server.reach(server.others)
        since = len(server.peers.beats)

        def has_called() -> bool:
            return any(call.peer == peer for call in server.peers.beats[since:])

        return server.wait(has_called, server.soon)
    except Failed:  # It has crashed.
        return False


def _hold_two_refusals(server: LogSubject, peer: int) -> bool:
    """Delay an empty peer's replies to the requests that follow entry 1; tell whether two wait.

    A leader with one request in flight sends no second one, and one that jumps may send none.
    """
    peers = server.peers

    def refusals() -> list[PeerCall]:
        return [call for call, reply in peers.delayed if not reply.result]

    delay = server.measure_delay()
    peers.delays = lambda request: request.previous == 1
    server.wait(lambda: refusals() or peers.logs[peer], server.write_timeout)
    if refusals():
        server.wait(lambda: len(refusals()) > 1, _time_to_hold(server, refusals()[0]))
    peers.delays = lambda request: False
    if len(refusals()) > 1:
        return True
    server.doubt_if_delayed(delay)
    peers.release()
    return False


def _release_the_refusals(server: LogSubject, peer: int, retries_fail: bool) -> None:
    """Let it act on both refusals before a success can set the peer's next index right."""
    call, _ = server.peers.delayed[-1]
    seconds = min(2 * server.log_habits.round, call.deadline - call.time - REPLY_TIME)
    if retries_fail:
        server.peers.down = [peer]
        fate = "fail"
    else:
        server.peers.silent = [peer]
        fate = "are slow"
    server.note(
        f"server {peer} refuses two requests that follow entry 1, and both replies arrive together;"
        f" the next calls to it {fate}"
    )
    server.peers.release()
    server.pause(seconds)
    server.reach(server.others)


def _time_to_hold(server: LogSubject, call: PeerCall) -> float:
    """Return the seconds to wait for a further request, such that this call does not time out."""
    time_left = call.deadline - server.link.now() - REPLY_TIME
    return min(time_left, 4 * server.log_habits.round)


def _refills(server: LogSubject, peer: int, has_write: bool) -> None:
    """Judge that a peer comes to have the leader's log, perhaps with a new write."""
    if has_write:
        server.begin_write()
    wanted = {entry.value for entry in server.state.log if entry.key}

    def is_caught_up() -> bool:
        return wanted <= {entry.value for entry in server.peers.logs[peer]}

    def makes_progress() -> bool:
        """Tell whether it has lately sent a request that it had not sent before."""
        calls = [call for call in server.peers.beats if call.peer == peer]
        first_sent = {call.request: call.time for call in reversed(calls)}
        return max(first_sent.values(), default=0) > server.link.now() - server.write_timeout / 2

    for _ in range(_MOST_WAITS):
        if server.wait(is_caught_up, server.write_timeout):
            server.judge_requests()
            return
        if not makes_progress():
            break
    last = [call for call in server.peers.beats if call.peer == peer][-1]
    length = len(server.peers.logs[peer])
    seen = f"server {peer} stays at index {length}; that was the last request to it"
    failed = server.missed("after a refusal it goes back, until the peer has the whole log", seen)
    raise server.about_call(last, failed)


@_check(points=5, requirement="R10", name="A committed value survives its leader", outcome=LOSS)
def values_survive_the_leader(scene: Scene) -> None:
    """A new leader has every committed value."""
    store = StoreCluster(scene)
    pairs = [store.begin()]
    cluster = store.cluster
    lagging, other = store.followers
    if cluster.relayed:
        cluster.allow(
            lambda request: lagging not in (request.sender, request.receiver),
            f"server {lagging} is cut off",
        )
        store.followers = [other]
        with setting_up(MAJORITY, APPLIES):
            pairs.append(store.set(*pair(scene)))
            store.expect([store.leader, *store.followers], *pairs[-1])
    cluster.kill(store.leader)
    with setting_up(FAILOVER):
        if cluster.relayed:  # The server that lacks a committed entry gets the first chance.
            (other,) = cluster.others(lagging)
            if not cluster.favour(lagging, [other]):
                store.elect(other, lagging)
            cluster.heal()
        store.follow_the_leader()
    with setting_up(lagging_log_is_repaired):  # Of two servers, each is needed for a commit.
        store.set(*pair(scene))
    store.audit(pairs, with_followers=False)
