"""Lab 6b, milestone 3: a follower's log is repaired."""

from functools import partial

from labtools.author import Failed, Scene, check, relying_on, scenario_of, setting_up
from labtools.checks.lab06 import roles
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.delays import LONG
from labtools.checks.lab06.driver.sharing import rows, table
from labtools.checks.lab06.driver.subject import ELECTIONS
from labtools.checks.lab06b.driver.store import DIVERGENCE, LOSS
from labtools.checks.lab06b.driver.subject import APPLIES, LogSubject
from labtools.rules.specs.lab6 import CANDIDATE, FOLLOWER, LEADER, ME, AppendEntries, RequestVote

_APPEND_TIME = 0.5  # s in which a leader has appended a write to its own log
_check = partial(check, milestone=3, starts_early=True)  # They need only one server.


def _follower(scene: Scene, entries: int = 0) -> LogSubject:
    """Return a follower with uncommitted entries. Among five, a later leader may lack them."""
    server = LogSubject(scene, size=5)
    server.fill(entries)
    return server


@_check(
    points=3,
    requirement="R7",
    name="A follower refuses entries after a gap, but follows their sender",
    outcome=DIVERGENCE,
)
def follower_refuses_a_gap(scene: Scene) -> None:
    """AppendEntries fails when the follower lacks the previous entry. The request still counts as
    a heartbeat.
    """

    def steps(server: LogSubject, length: int, is_new_leader: bool, gap: int, count: int) -> None:
        server.fill(length)
        leader = server.new_leader(keeps=length) if is_new_leader else server.leader
        server.append(length + gap + count - len(leader.log))
        server.judge(leader.request(length + gap, count), DIVERGENCE)
        server.judge(leader.request(length))

    cases = rows(steps, length=(0, 2, 4), is_new_leader=(False, True), gap=(2, 1), count=(1, 0))
    beats = rows(_is_still_a_heartbeat, gap=(2, 0), role=(FOLLOWER, CANDIDATE, LEADER))
    table(scene, _follower, cases, beats)


def _is_still_a_heartbeat(server: LogSubject, role: str, gap: int) -> None:
    def follows(request: AppendEntries, what: str) -> None:
        if not server.ask(request).error:  # Its answer is for the other rows.
            server.judge_leader()
            if role == CANDIDATE:  # By now its timer is known to run.
                timing.judge_reset(server, request, what)

    server.fill(len(server.state.log) + 1)
    with relying_on(server.scene, ELECTIONS):
        roles.enter(server, role)
        follows(server.heartbeat(server.next_term(), 2), "each heartbeat")
    roles.enter(server, role)
    end = len(server.state.log)
    leader = server.new_leader(entries=3, keeps=end - 1)
    refused = leader.request(end + gap)
    server.note("a request that does not fit its log still counts as a heartbeat")
    follows(refused, "a request that it refuses")


@_check(
    points=2,
    requirement="R7",
    name="A follower compares the term of the previous entry",
    outcome=DIVERGENCE,
)
def follower_compares_the_previous_term(scene: Scene) -> None:
    """AppendEntries fails when the previous entry has another term."""

    def steps(server: LogSubject, previous: int, are_old: bool, count: int) -> None:
        leader = server.new_leader(2, keeps=previous - 1, are_old=are_old)
        server.judge(leader.request(previous, count), DIVERGENCE)
        server.judge(leader.request(previous - 1))

    # The rows go backwards, since a follower may delete an entry that does not match.
    cases = rows(steps, previous=(4, 3, 2, 1), are_old=(True, False), count=(0, 1))
    table(scene, partial(_follower, entries=4), cases)


@_check(
    points=1,
    requirement="R5",
    name="A follower commits no entry that the leader has not confirmed",
    outcome=DIVERGENCE,
)
def follower_commits_only_confirmed_entries(scene: Scene) -> None:
    """A follower's commit index stops at the last entry that the request confirms."""

    def start(scene: Scene) -> LogSubject:
        server = _follower(scene, entries=1)
        server.commit()
        leader = server.new_leader(entries=2)
        leader.commit = 3
        server.judge(leader.request(1, 1))  # The entry that it carries is confirmed too.
        server.judge_applied(leader.log[1])
        successor = server.new_leader()
        successor.log = leader.log
        server.take(2)
        server.new_leader(entries=4, keeps=3)  # So its entries 4 and 5 are a dead leader's.
        return server

    def steps(server: LogSubject, commit: int, piece: tuple[int, int]) -> None:
        server.leader.commit = commit
        request = server.leader.request(*piece)
        answer = server.ask(request)
        server.check_timer(answer)  # After an election, it would ignore this row and all others.
        if request.previous <= 3:
            server.require_answer(request, answer)
        elif answer.result:  # That it must refuse this is for the checks of R7.
            server.is_spent = True
            return
        server.judge_unapplied(request, DIVERGENCE)

    # A piece is the previous index and the number of entries.
    fitting = rows(steps, commit=(4, 7), piece=[(3, 0), (2, 1), (0, 0)])
    table(scene, start, fitting, rows(steps, commit=[7], piece=[(6, 0), (5, 1)]))


@_check(points=1, requirement="R9", name="A repeated request deletes no later entry", outcome=LOSS)
def repeated_request_deletes_nothing(scene: Scene) -> None:
    """A follower keeps entries that do not conflict, and appends none twice."""
    refusals: list[Failed | None] = []

    def steps(server: LogSubject, since: str, is_recent: bool, count: int) -> None:
        leader = server.new_leader()
        server.take(1)
        server.take(1, key=leader.log[-1].key)
        if since == "a commit":
            server.commit(APPLIES)
        elif since == "an election":
            leader = server.new_leader()
        end = len(leader.log)
        if not server.log_habits.sends_batches:
            count = min(count, 1)
        server.append(count - 2)  # A long request also has a new entry.
        after = end - 2 if is_recent else 0
        refusals.append(server.judge_piece(after, count))
        server.judge(leader.request(end), LOSS)
        server.commit(APPLIES)
        server.take(1)  # If it has appended an entry again, that is committed in this one's place.
        server.judge_store()

    events = "nothing", "a commit", "an election"
    recent = rows(steps, since=events, is_recent=[True], count=(1, 0, 3))
    table(scene, LogSubject, recent, rows(steps, since=events, is_recent=[False], count=(1, 0)))
    _judge_refusals(scene, refusals)


def _judge_refusals(scene: Scene, refusals: list[Failed | None]) -> None:
    """Fail for a request that fitted and was refused, unless the check of R7 has failed too."""
    for refusal in filter(None, refusals):
        with relying_on(scene, follower_compares_the_previous_term):
            raise refusal


@_check(points=5, requirement="R9", name="Conflicting entries are replaced", outcome=LOSS)
def conflicting_entries_are_replaced(scene: Scene) -> None:
    """An entry that conflicts with the leader's is deleted, with all after it."""
    refusals: list[Failed | None] = []

    def steps(server: LogSubject, keeps: int, known: int, count: int, entries: str) -> None:
        if not server.state.applied:
            server.fill(len(server.state.log) + 1)
            server.commit(APPLIES)
        refusals.append(replace_entries(server, keeps, known, count, entries))
        if server.state.role == CANDIDATE:
            server.fill(len(server.state.log) + 1)
        server.judge_store()

    # Entry 1 can be replaced again and again while nothing is committed.
    kinds = "of its term", "of an earlier term", "the same write again"
    first = rows(replace_entries, keeps=[0], known=[0], count=(1, 3), entries=kinds)
    later = rows(steps, keeps=(1, 2, 0), known=(0, 1), count=(1, 3), entries=kinds[:1])
    old = rows(steps, keeps=(1, 2, 0), known=[1], count=[3], entries=kinds[1:2])
    table(scene, _follower, first, later, old)
    _judge_refusals(scene, refusals)


def replace_entries(
    server: LogSubject, keeps: int, known: int, count: int, entries: str
) -> Failed | None:
    """A leader `keeps` some of three uncommitted entries. It sends `known` ones, then its own.

    Return the failure of a refusal after which the leader has had to go back.
    """
    server.fill(server.state.commit + 3)
    dead = server.state
    keeps = server.state.commit + keeps
    if not server.log_habits.sends_batches:
        known = 0
        count = 1
    leader = server.new_leader(count, keeps, are_old=entries == "of an earlier term")
    if entries == "the same write again":
        again = dead.log[keeps]._replace(term=leader.term)
        leader.log = *leader.log[:keeps], again, *leader.log[keeps + 1 :]
    refusal = server.judge_piece(keeps - known, known + count)
    server.judge(leader.request(len(leader.log)), DIVERGENCE)
    is_shorter = len(leader.log) < len(dead.log) and entries == "of its term"
    if not is_shorter:
        return refusal
    if call := server.next_election(server.soon):
        is_kept = call.request == RequestVote(call.request.term, ME, *dead.end)
        expected = f"entry {len(dead.log)} is deleted with the conflicting entry {keeps + 1}"
        server.require(not is_kept, expected, "its log still ends with that entry", DIVERGENCE)
    return refusal


@scenario_of(conflicting_entries_are_replaced)
def a_replaced_write_gets_no_true(scene: Scene) -> None:
    def steps(server: LogSubject, has_its_key: bool) -> None:
        server.peers.down = ()
        server.lead()
        server.write()
        server.reach([])
        delay = server.measure_delay()
        write = server.begin_write()
        # If the gate has measured a round under load, two whole rounds can outlast the write.
        seconds = min(2 * server.log_habits.round, _APPEND_TIME)
        if server.answer_to(write, seconds):
            scene.is_in_doubt |= delay() > LONG
            server.is_spent = True
            return  # Its SetVal does not wait so long.
        leader = server.new_leader(keeps=server.state.commit)
        server.take(2, ELECTIONS, key=write.key if has_its_key else "")
        leader.commit = len(leader.log)
        server.judge(leader.request(leader.commit))
        scene.is_in_doubt |= delay() > LONG  # The write may have timed out by now.
        answer = server.answer_to(write, server.times.soon)
        expected = "SetVal does not return True: another entry has replaced its own"
        with relying_on(scene, "true_means_committed"):
            server.judge_not_true(answer, expected)
        with setting_up(APPLIES):
            server.judge_applied(leader.log[-1])

    table(scene, LogSubject, rows(steps, has_its_key=(False, True)))
