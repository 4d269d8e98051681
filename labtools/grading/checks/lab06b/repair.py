"""Lab 6b, milestone 3: logs are repaired, and votes look at the log."""

import itertools
from collections.abc import Iterable

from labtools.author import Failed, Scene, Spoiled, check, scenario_of, setting_up
from labtools.grading.checks.lab06.driver import timing
from labtools.grading.checks.lab06.spec import ME, Entry, RequestVote
from labtools.grading.checks.lab06b.driver.store import (
    APPLY_TIME,
    BY_INDEX,
    DIVERGENCE,
    LOSS,
    StoreCluster,
    pair,
)
from labtools.grading.checks.lab06b.driver.subject import APPLIES, ELECTIONS, LogSubject, text_of

_CONFLICTS = "conflicting_entries_are_replaced"
_FAILOVER, _MAJORITY = "leader_is_elected_and_replaced", "majority_is_enough"
_MOST_WAITS = 3  # for a leader that repairs a log slowly, but gets on


def _follower(scene: Scene, entries: int, size: int = 3) -> LogSubject:
    """Return a follower with so many entries of one term, none of them committed."""
    server = LogSubject(scene, size)
    server.new_leader()
    server.take(entries)
    return server


@check(
    points=3,
    requirement="R7",
    milestone=3,
    name="A follower refuses entries after a gap, but follows their sender",
    outcome=DIVERGENCE,
)
def follower_refuses_a_gap(scene: Scene) -> None:
    """AppendEntries fails when the follower lacks the previous entry. The request still counts as
    a heartbeat.
    """
    server = _follower(scene, entries=2)
    server.append(3)
    for after, count in (4, 1), (3, 1), (3, 0), (5, 0):
        server.judge(server.leader.request(after, count), DIVERGENCE)
    server.judge(server.leader.request(2, 1))


@scenario_of(follower_refuses_a_gap)
def a_refused_request_is_still_a_heartbeat(scene: Scene) -> None:
    server = LogSubject(scene)
    server.stand()
    leader = server.new_leader(entries=2, keeps=0)
    server.judge(leader.request(1, 1), DIVERGENCE)
    server.judge(refused := leader.request(2), DIVERGENCE)
    try:
        server.judge_leader()
        timing.judge_reset(server, refused, "it")
    except Failed as failed:
        if not isinstance(failed, Spoiled):
            failed.expected = f"a refused request still counts as a heartbeat, so {failed.expected}"
        with setting_up(ELECTIONS):  # Does a request that it accepts do all that?
            server.follow()
            server.judge_leader()
            timing.judge_reset(server, server.heartbeat(server.state.term, 0), "each heartbeat")
        raise


@check(
    points=2,
    requirement="R7",
    milestone=3,
    name="A follower compares the term of the previous entry",
    outcome=DIVERGENCE,
)
def follower_compares_the_previous_term(scene: Scene) -> None:
    """AppendEntries fails when the previous entry has another term."""
    server = _follower(scene, entries=4)
    leader = server.new_leader(entries=4, keeps=1)
    for after, count in (4, 0), (3, 1), (2, 0):
        server.judge(leader.request(after, count), DIVERGENCE)
    server.judge(leader.request(1, 1))


@check(
    points=1,
    requirement="R5",
    milestone=3,
    name="A follower commits no entry that the leader has not confirmed",
    outcome=DIVERGENCE,
)
def follower_commits_only_confirmed_entries(scene: Scene) -> None:
    """A follower's commit index stops at the last entry that the request confirms."""
    server = _follower(scene, entries=1)
    server.commit()
    server.take(2)
    leader = server.new_leader(entries=3, keeps=1)
    leader.commit = 4
    server.judge(beat := leader.request(1))
    server.judge_unapplied(beat, DIVERGENCE)
    for after in 4, 3:
        if server.ask(beat := leader.request(after)).result:
            return  # That it must refuse these is for the checks of R7.
        server.judge_unapplied(beat, DIVERGENCE)


@check(
    points=1,
    requirement="R9",
    milestone=3,
    name="A repeated request deletes no later entry",
    outcome=LOSS,
)
def repeated_request_deletes_nothing(scene: Scene) -> None:
    """A follower keeps entries that do not conflict, and appends none twice."""
    server = _follower(scene, entries=2)
    leader = server.leader
    server.take(1, key=leader.log[1].key)
    for after, count in (1, 1), (1, 0), (0, 0), (2, 1):
        server.judge(leader.request(after, count))
        server.judge(leader.request(3), LOSS)
    server.commit(APPLIES)
    server.take(1)  # If it has appended entry 2 again, that is now committed in place of this one.
    server.judge_store()


@check(
    points=5,
    requirement="R9",
    milestone=3,
    name="Conflicting entries are replaced",
    outcome=LOSS,
)
def conflicting_entries_are_replaced(scene: Scene) -> None:
    """An entry that conflicts with the leader's is deleted, with all after it."""
    server = _follower(scene, entries=3)
    dead, leader = server.leader, server.new_leader(keeps=1)
    server.append(1, key=dead.log[1].key)
    server.judge(leader.request(1, 1))
    leader.commit = 1
    server.judge(beat := leader.request(2), DIVERGENCE)
    with setting_up(APPLIES):
        server.judge_applied(leader.log[0], meanwhile=lambda: server.call(beat))
    server.judge_store()
    if call := server.next_election(server.times.soon):
        is_kept = call.request == RequestVote(call.request.term, ME, 3, dead.term)
        expected = "entry 3 is deleted with the conflicting entry 2"
        server.require(not is_kept, expected, "its log still ends with that entry", DIVERGENCE)


@scenario_of(conflicting_entries_are_replaced)
def a_replaced_write_gets_no_true(scene: Scene) -> None:
    server = LogSubject(scene)
    server.lead()
    server.write()
    server.reach([])
    write = server.begin_write()
    if server.answer_to(write, 2 * server.log_habits.round):
        return  # Its SetVal does not wait so long.
    leader = server.new_leader(entries=2, keeps=server.state.commit)
    server.judge_entries()
    leader.commit = len(leader.log)
    server.judge(leader.request(leader.commit))
    answer = server.answer_to(write, server.times.soon)
    expected = "SetVal does not return True: another entry has replaced its own"
    server.require(not (answer and answer.result), expected, "it returns True", LOSS)


@check(
    points=6,
    requirement="R10",
    milestone=3,
    name="A candidate with an outdated log gets no vote",
    outcome=LOSS,
)
def no_vote_for_a_shorter_log(scene: Scene) -> None:
    """A server votes only for a log that is at least as up to date as its own."""
    server = LogSubject(scene)
    server.ask(server.ballot(server.next_term(), 0))
    server.lead()
    for _ in range(2):
        server.write()
    server.judge(RequestVote(server.next_term(), 0), LOSS)
    server.judge(server.ballot(server.next_term(), 0))
    _compare_logs(server, [(-1, 0), (0, -1), (0, 0), (1, 1)])


@scenario_of(no_vote_for_a_shorter_log)
def entries_count_before_they_are_committed(scene: Scene) -> None:
    server = LogSubject(scene)
    server.new_leader()
    server.take(2, cause=APPLIES)
    server.commit(APPLIES)
    server.new_leader()
    server.take(2, cause=APPLIES)
    _compare_logs(server, itertools.product([-1, 0, 1], [0, -1, 1]))
    if all(state.index_first for state in server.possible):
        scene.remark(BY_INDEX)


def _compare_logs(server: LogSubject, table: Iterable[tuple[int, int]]) -> None:
    """Judge its own RequestVote. Then ask for logs whose last index and term differ by so much."""
    own = server.stand()
    sent = next(call.request for call in server.peers.ballots if call.request.term == own)
    assert isinstance(sent, RequestVote)
    index, term = sent.last_index, sent.last_term
    states = [it for it in server.possible if it.end == (index, term) and not it.writes]
    expected = "its RequestVote names its last entry, {} of term {}".format(*server.state.end)
    server.require(states, expected, f"it names entry {index} of term {term}")
    server.possible = tuple(states)
    server.dismiss()
    for more, later in table:
        is_older = max(more, later) <= 0 and min(more, later) < 0  # in both ways of comparing
        request = RequestVote(server.next_term(), 0, index + more, term + later)
        server.judge(request, LOSS if is_older else "")


@check(
    points=3,
    requirement="R4",
    milestone=3,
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
        server.take(2)
        server.reach(server.others[1:])
        server.note("from now on, requests with an entry of its own term fail")
        server.peers.loses = lambda request: any(it.term == request.term for it in request.entries)
        term = server.lead(lacking=lacking)
        server.pause(2 * server.log_habits.round)
        why = f"no majority has an entry of term {term}, so a later leader can replace it"
        for entry in leader.log[-2:]:
            server.judge_uncommitted(entry, why)


@scenario_of(earlier_terms_are_not_counted)
def replies_of_an_earlier_term_do_not_count(scene: Scene) -> None:
    server = LogSubject(scene, size=5)
    if server.state.size < 5:
        return  # Among three servers, any peer's copy is a majority.
    server.lead()
    server.reach([2])
    with setting_up():
        for write in [server.begin_write() for _ in range(3)]:
            server.judge_sent(write)
    server.note("the next reply of server 2 is slow")
    server.peers.delays = lambda request: not server.peers.delayed and request.term == write.term
    server.wait(lambda: server.peers.delayed, 2 * server.log_habits.round)
    server.new_leader(keeps=server.state.commit)
    server.take(1, cause=_CONFLICTS)
    server.reach([3])
    server.lead()
    later = server.begin_write()
    server.wait(lambda: server.index_of(later), 2 * server.log_habits.round)
    server.note("the slow reply arrives")
    server.peers.release()
    server.judge_uncommitted(later, "server 2 has confirmed other entries, in an earlier term")


@check(
    points=7,
    requirement="R8",
    milestone=3,
    name="A restarted follower gets the whole log",
)
def lagging_log_is_repaired(scene: Scene) -> None:
    """After a refusal the leader sends from an earlier index."""
    server = LogSubject(scene)
    server.lead()
    entries = [server.write() for _ in range(2)]
    server.note("server 0 is restarted, with an empty log")
    server.peers.logs[0] = ()
    _refills(server, entries)
    last = entries[-1]
    index = [entry.value for entry in server.peers.logs[0]].index(last.value) + 1
    is_in_place = any(last in state.log[index - 1 : index] for state in server.possible)
    expected = f"server 0 gets {text_of(last)} at the index that it has in the leader's log"
    server.require(is_in_place, expected, f"the requests put it at index {index}")


@scenario_of(lagging_log_is_repaired)
def a_new_leader_repairs_logs(scene: Scene) -> None:
    server = LogSubject(scene)
    leader = server.new_leader()
    server.take(3, cause=APPLIES)
    server.commit(APPLIES)
    server.lead(lacking=2)
    _refills(server, leader.log)


def _refills(server: LogSubject, entries: Iterable[Entry]) -> None:
    """Judge that server 0 comes to have these entries, and a new one."""
    wanted = {entry.value for entry in (*entries, server.begin_write())}

    def lacking() -> set[str]:
        return wanted - {entry.value for entry in server.peers.logs[0]}

    def gets_on() -> bool:
        """Tell whether it has lately sent a request that it had not sent before."""
        first = {it.request: it.time for it in reversed(server.peers.beats) if it.peer == 0}
        return max(first.values(), default=0) > server.link.now() - APPLY_TIME / 2

    for _ in range(_MOST_WAITS):
        if server.wait(lambda: not lacking(), APPLY_TIME):
            return
        if not gets_on():
            break
    last = [call.request for call in server.peers.beats if call.peer == 0][-1]
    has = len(server.peers.logs[0])
    seen = f"server 0 stays at index {has}; the last request to it is {server.words(last)}"
    raise server.missed("after a refusal it goes back, until server 0 has the whole log", seen)


@check(
    points=5,
    requirement="R10",
    milestone=3,
    name="A committed value survives its leader",
    outcome=LOSS,
)
def values_survive_the_leader(scene: Scene) -> None:
    """A new leader has every committed value."""
    store = StoreCluster(scene)
    pairs, cluster = [store.begin()], store.cluster
    lagging, other = store.followers
    if cluster.relayed:
        cluster.allow(lambda it: lagging not in it[:2], f"server {lagging} is cut off")
        store.followers = [other]
        with setting_up(_MAJORITY):
            pairs.append(store.set(*pair(scene)))
            store.expect([store.leader, *store.followers], *pairs[-1])
    cluster.kill(store.leader)
    with setting_up(_FAILOVER):
        if cluster.relayed:  # The server that lacks a committed entry gets the first chance.
            (other,) = cluster.others(lagging)
            if not cluster.favour(lagging, [other]):
                store.elect(other, lagging)
            cluster.heal()
        store.follow_the_leader()
    with scene.essential():
        store.audit(pairs)
