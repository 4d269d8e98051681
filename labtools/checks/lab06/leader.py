"""Lab 6, milestone 3: one server counts the votes of fake peers, and leads."""

import itertools
import statistics
from functools import partial

from labtools.author import Scene, check, scenario_of
from labtools.checks.habits import if_demanded
from labtools.checks.lab06 import roles
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.sharing import start, table
from labtools.checks.lab06.driver.subject import Subject, servers
from labtools.checks.lab06.driver.timing import in_ms
from labtools.checks.lab06.programs.invariants import TWO_LEADERS
from labtools.rules.specs.lab6 import LEADER, ME, AppendEntries, RequestVote

_SILENCE = 2.5  # s in which two silent peers take 100 threads of a leader
_check = partial(check, milestone=3, starts_early=True)  # They need only one server.


@_check(
    points=4,
    requirement="R8",
    name="Two votes of four or five are no majority",
    outcome=TWO_LEADERS,
)
def five_servers_need_three(scene: Scene) -> None:
    """A majority is more than half of all servers, in one election."""
    server = start(scene, size=5)
    too_few = server.state.majority - 2
    for peers in server.others, server.others[::-1]:  # The votes of two elections do not add up.
        term = server.stand()
        server.vote(term, granted=peers[:too_few], refused=peers[too_few:])
        server.judge_defeat(term)
    server.judge_victory(server.others)


@scenario_of(five_servers_need_three)
def half_of_the_votes_are_too_few(scene: Scene) -> None:
    server = start(scene, size=4)
    term = server.stand()
    server.vote(term, granted=server.others[:-2], refused=server.others[-2:])
    server.judge_defeat(term)


@_check(
    points=2,
    requirement="R8",
    name="Votes that arrive after their election do not count",
    outcome=TWO_LEADERS,
)
def late_votes_do_not_count(scene: Scene) -> None:
    """An election ends when the timer runs out or a higher term arrives."""
    server = start(scene)
    for stands_again in False, True:
        delay = server.measure_delay()
        term = server.stand()
        server.send(server.ballot(server.next_term(), 2))
        if stands_again:
            server.next_election(server.soon, keep=True)
        server.vote(term, granted=[0], lost=[2])
        server.doubt_late_replies(server.peers.ballots_of(term), delay)
        server.judge_defeat(term)
        server.send(server.ballot(server.next_term(), 2))
    server.lead()  # A server that never leads has shown nothing.


@scenario_of(late_votes_do_not_count)
def votes_after_the_timer_do_not_count(scene: Scene) -> None:
    server = start(scene)
    server.stand()
    server.refuse()
    delay = server.measure_delay()
    began = server.send(server.ballot(server.next_term(), 0)).began
    term = server.stand()
    timing.expire(server, max(server.times.longest, server.link.now() - began))
    server.vote(term, granted=server.others)
    server.doubt_late_replies(server.peers.ballots_of(term), delay)
    if server.leads(term):  # They are a real majority, so they do no harm.
        expected = "it does not lead: its timer has ended the election"
        raise server.wrong(expected, "it sends heartbeats", certain=False)


@_check(points=3, requirement="R3", name="A higher term in a reply is adopted")
def higher_term_in_a_reply_is_adopted(scene: Scene) -> None:
    """A higher term in a reply makes a candidate or a leader a follower of that term."""
    server = start(scene)
    server.stand()
    term = server.outdate()
    server.pause(server.times.often)
    told = server.link.now()
    server.wait(lambda: server.peers.ballots[-1].time > told, server.habits.patience)
    last = server.peers.ballots[-1].request.term
    if last <= term:
        raise server.missed(f"its next election is for term {term + 1}", f"its last is for {last}")
    server.lead()
    server.outdate()
    timing.judge_step_down(server)
    term = server.outdate()
    server.pause(server.times.often)
    server.judge(server.ballot(term, 0))  # Its vote of the old term is gone.


@_check(
    points=3,
    requirement="R8",
    name="A server without its peers elects no leader",
    outcome=TWO_LEADERS,
)
def minority_elects_no_leader(scene: Scene) -> None:
    """Servers that are down count for the size of the cluster; a candidate without a majority
    tries again.
    """
    server = start(scene)
    term = server.stand()
    server.vote(term, lost=server.others)
    server.judge_defeat(term)
    server.judge_election("after an election in which all calls have failed")
    server.refuse()
    server.judge_election("after an election that it has lost")


@_check(points=5, requirement="R9", name="A leader sends heartbeats at the pace of the task")
def heartbeats_are_sent_every_50_ms(scene: Scene) -> None:
    """A leader sends each peer its term and its id, again and again: also while other peers do
    not answer, and after a call has failed.
    """
    server = start(scene)
    term = server.lead()
    wanted = AppendEntries(term, ME)
    pace = server.times.heartbeat
    server.pause(pace)  # A server with a log sends its first entry, and then its commit, at once.
    seconds = max(1.5 * server.times.longest, 12 * pace)
    arrivals = timing.judge_heartbeats(server, seconds)
    for call in *server.peers.beats, server.peers.ballots[-1]:
        sent = call.request
        if sent.term > wanted.term or (isinstance(sent, AppendEntries) and sent.sender != ME):
            failed = server.missed(f"it sends {server.words(wanted)}", server.words(sent))
            raise server.about_call(call, failed)
    # Many sleep between two rounds of calls, and a busy machine makes those calls slow.
    probes = [server.call(RequestVote(0, 0)) for _ in range(5)]
    round_trip = statistics.median(probe.ended - probe.began for probe in probes)
    slowest = 1.4 * pace + min(4 * round_trip, 0.025)
    fastest = 0 if server.habits.has_log else 0.8 * pace  # Entries may have calls of their own.
    for times in arrivals:
        gaps = sorted(later - earlier for earlier, later in itertools.pairwise(times)) or [seconds]
        # After a stall, calls arrive in a bunch; the count over the whole span stays right.
        gap = max(statistics.median(gaps), seconds / len(times))
        if gaps[len(gaps) // 4] > slowest or gap < fastest:
            expected = f"a heartbeat to each peer every {in_ms([pace])}"
            failed = server.wrong(expected, f"one every {in_ms([gap])}", certain=False)
            raise server.about_call(server.peers.beats[-1], failed)
        scene.is_in_doubt |= gap > 1.6 * pace


@scenario_of(heartbeats_are_sent_every_50_ms)
def heartbeats_go_on_beside_absent_peers(scene: Scene) -> None:
    server = start(scene, size=5)
    absent = server.others[: server.state.majority - 1]
    seconds = 1.5 * server.times.longest
    server.lead()
    server.note(f"some of its calls to {servers(absent)} fail")
    server.peers.down = absent
    server.pause(2 * server.times.heartbeat)
    server.peers.down = ()
    with if_demanded(scene, "also while other peers do not answer, and after a call has failed"):
        timing.judge_heartbeats(server, seconds)
        timing.judge_heartbeats(server, max(_SILENCE, seconds), silent=absent)


@_check(
    points=3,
    requirement="R3",
    name="A leader that hears of a higher term stops leading",
    outcome=TWO_LEADERS,
)
def leader_steps_down_for_a_higher_term(scene: Scene) -> None:
    """A higher term in a request makes a leader a follower."""
    table(scene, Subject, roles.higher_terms(LEADER))
