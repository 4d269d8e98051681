"""Lab 6, Raft's leader election: whole clusters, and one server with the judge as its peers."""

import itertools
import re
import statistics
import time

from labtools.grading.checks import lab06_timer as timer
from labtools.grading.checks.lab06_cluster import Cluster
from labtools.grading.checks.lab06_commands import (  # noqa: F401 (rubrics name them)
    client_calls_the_connected_server,
    client_names_an_unavailable_server,
    client_starts_and_ends,
)
from labtools.grading.checks.lab06_gate import gate  # noqa: F401
from labtools.grading.checks.lab06_messages import agrees, numbers
from labtools.grading.checks.lab06_peers import ME, Lone, yes
from labtools.grading.checks.lab06_server import (
    APPEND,
    HOST,
    LONGEST,
    SHORTEST,
    VOTE,
    Server,
    choose_ports,
    patience,
)
from labtools.grading.checks.protos import show
from labtools.grading.scene import Failed, Scene, check
from labtools.waiting import pass_time


def address_comes_from_the_config(scene: Scene) -> None:
    scene.learned.pop("fixed_port", None)
    scene.learned.pop("arguments", None)
    server = Server(scene, 2, choose_ports(scene, 3))
    ports = server.wait()
    expected = f"server 2 listens on {server.port}, its port in config.conf"
    check(server.port in ports, expected, f"it listens on {sorted(ports)}", certain=True)


def server_tells_where_it_starts(scene: Scene) -> None:
    server = Lone(scene).server
    address = f"{HOST}:{server.port}"
    line = rf"(?i)server (starts|is started) at:? {address}\b"
    server.program.expect(line, f"The server starts at {address}", 2)
    pass_time(0.1)
    first = server.states()[:1]  # another test judges a server that prints no state
    check(first in ([], [("follower", 0)]), "I am a follower. Term: 0", server.program.tail())


def one_vote_in_a_term(scene: Scene) -> None:
    lone = Lone(scene)
    term = lone.next_term()
    for first, second in ((0, 2), (2, 0)):
        term = lone.win_vote(term + 1, first)
        expected = f"RequestVote({term}, {second}) returns False: it has voted for {first}"
        check(not lone.vote(term, second)[1], expected, "True", certain=True)
        lone.attempt(APPEND, term, first)
        check(not lone.vote(term, second)[1], expected, "True, after a heartbeat", certain=True)
    if scene.learned.get("asks_for_votes"):
        _keeps_its_own_vote(lone)


def _keeps_its_own_vote(lone: Lone) -> None:
    def refuses(term: int, when: str) -> None:
        expected = f"RequestVote({term}, 0) returns False: it has voted for itself"
        check(not agrees(lone.attempt(VOTE, term, 0)), expected, f"True, {when}")

    for _ in range(3):
        term = lone.election(since=time.perf_counter()).term
        pass_time(0.05)  # some ask themselves by a call
        refuses(term, "as a candidate")
        pass_time(LONGEST)
        refuses(term, "after it has lost the election")
        if not lone.sent(VOTE, above=term):  # or it has refused because that term was over
            break
    try:
        term = lone.elect(timeout=2)
    except Failed:  # another test judges that
        return
    refuses(term, "as the leader of that term")


def old_terms_are_refused(scene: Scene) -> None:
    lone = Lone(scene)
    term = lone.follow()
    lone.heartbeat(term + 1)  # a term in which it has not voted
    for name in (VOTE, APPEND):
        own, result = lone.call(name, term - 1, 2)
        expected = f"{name}({term - 1}, 2) returns False and the own term, {term} or more"
        is_current = own is None or own >= term  # the next test wants a term in the reply
        check(not result and is_current, expected, f"{own}, {result}", certain=True)


def replies_have_term_and_result(scene: Scene) -> None:
    lone = Lone(scene)
    term = lone.lead(lone.win_vote(lone.next_term()) + 10) + 10
    for name in (VOTE, APPEND):
        reply = lone.call(name, term, 2)
        check(reply == (term, True), f"{name}({term}, 2) returns {term}, True", reply)


def candidate_asks_every_peer(scene: Scene) -> None:
    lone = Lone(scene)
    scene.note_step("refuse every vote")
    terms = [lone.election().term]
    for _ in range(2):
        terms.append(lone.election(above=terms[-1]).term)
    # The first request may expire while its connection is made.
    is_counting = terms[0] in (1, 2) and terms[2] == terms[1] + 1
    check(is_counting, "elections for the terms 1, 2 and 3", f"the terms {terms}")
    asked = {request.receiver for request in lone.sent(VOTE)}
    check(asked == {0, 2}, "RequestVote at the servers 0 and 2", f"only at {asked}")
    request = lone.election().call.request
    check(numbers(request)[1:2] == [ME], f"its own id, {ME}", show(request), certain=True)


def higher_term_of_a_leader_is_adopted(scene: Scene) -> None:
    lone = Lone(scene)
    lone.election()
    term = lone.next_term()
    lone.heartbeat(term)
    lone.election(above=term)


def heartbeats_reset_the_timer(scene: Scene) -> None:
    lone = Lone(scene)
    lone.election()
    term = lone.follow()
    scene.note_step("send a heartbeat every 50 ms")
    late = timer.elections_despite(lone, lambda: lone.heartbeat(term))
    check(not late, "no election while heartbeats come", f"RequestVote with the terms {late}")
    spans = []
    for _ in range(10):
        spans.append(timer.lose(timer.measure(lone)))
        slow = [span for span in spans if span > LONGEST + 0.05]
        check(
            min(spans) > SHORTEST - 0.005 - timer.TICK and len(slow) <= 1,  # load may delay one
            "an election 150 to 300 ms after the last heartbeat",
            f"elections after {timer.milliseconds(spans)}",
        )


def votes_reset_the_timer(scene: Scene) -> None:
    lone = Lone(scene)
    lone.election()
    terms = itertools.count(lone.win_vote(lone.next_term()) + 2, 2)
    late = timer.elections_despite(lone, lambda: lone.vote(next(terms)))
    check(not late, "no election while it votes every 50 ms", f"RequestVote with the terms {late}")


def timeout_is_random(scene: Scene) -> None:
    lone = Lone(scene)
    first = [timer.measure_well(lone)]

    def at_a_start() -> float:
        if first:
            return first.pop()
        lone.server.program.stop()
        lone.start()
        return timer.measure_well(lone)

    draws = {"failed election": lambda: timer.lose(timer.measure_well(lone)), "start": at_a_start}
    for occasion, draw in draws.items():
        spans = timer.varies(draw, 6)
        expected = f"a new random timeout after each {occasion}"
        check(timer.differ(spans), expected, f"timeouts of {timer.milliseconds(spans)}")


def reset_keeps_the_timeout(scene: Scene) -> None:
    lone = Lone(scene)
    lone.election()
    if timer.differ([timer.measure(lone) for _ in range(4)]):
        spans = timer.shrinks(lone)
        seen = f"no election in the first silence, but in the next: {timer.milliseconds(spans)}"
        check(not spans, "a heartbeat restarts the timer with the same timeout", seen)


def higher_term_in_a_reply_is_adopted(scene: Scene) -> None:
    term = scene.random.randint(500, 900)
    lone = Lone(scene, vote=lambda request: (max(term, request.term), False))
    scene.note_step(f"answer RequestVote with {term}, False")
    lone.election(above=term)
    higher = lone.elect() + 100
    scene.note_step(f"answer AppendEntries with {higher}, False")
    lone.answers[APPEND] = lambda request: (higher, False)
    lone.election(above=higher)


def late_votes_do_not_count(scene: Scene) -> None:
    lone = Lone(scene)
    lone.election()

    def after_its_timer(request) -> tuple[int, bool]:
        pass_time(2 * LONGEST)
        return request.term, True

    def after_a_heartbeat(request) -> tuple[int, bool]:
        reply = lone.attempt(APPEND, request.term + 1, 0, timeout=0.1)
        return request.term, reply is not None

    for when, lone.answers[VOTE] in (
        ("after a heartbeat of a higher term", after_a_heartbeat),
        ("600 ms late", after_its_timer),
    ):
        scene.note_step(f"answer its next RequestVote with true, but only {when}")
        lone.election(since=time.perf_counter())
        pass_time(0.9)
        expected = f"votes that come {when} make no leader"
        check(not lone.has_led(), expected, f"it leads\n{lone.server.program.tail()}")


def five_servers_need_three(scene: Scene) -> None:
    counts_refusals = scene.learned.pop("counts_refusals", False)
    for size in (3,) if counts_refusals or "fixed_port" in scene.learned else (5, 4):
        voters = [0] if size > 3 else []
        lone = Lone(scene, size, vote=lambda it, voters=voters: (it.term, it.receiver in voters))
        scene.note_step(f"only the servers {voters} vote for it")
        lone.election()
        pass_time(4 * LONGEST)  # votes of several elections must not add up
        expected = f"no leader with {len(voters) + 1} of {size} votes"
        check(not lone.has_led(), expected, f"it leads\n{lone.server.program.tail()}", certain=True)
        lone.server.program.stop()


def minority_elects_no_leader(scene: Scene) -> None:
    lone = Lone(scene, peers=())
    terms, pause = {0}, 2 * LONGEST

    def keeps_trying() -> bool:
        nonlocal pause
        pass_time(pause)
        if (term := lone.server.term()) in terms:  # asking may reset a timer that is too long
            pause = min(2.5 * pause, patience(scene))
        terms.add(term)
        return len(terms) > 2 or lone.has_led()

    expected = "one server of three has no majority: it starts one election after another"
    lone.until(keeps_trying, expected, 2 * patience(scene))
    check(not lone.has_led(), expected, lone.server.program.tail(), certain=True)


def heartbeats_are_sent_every_50_ms(scene: Scene) -> None:
    lone = Lone(scene, vote=yes)
    lone.elect()
    begun = time.perf_counter()
    pass_time(1)
    every = lone.sent(APPEND, begun)
    term = lone.sent(VOTE)[-1].term if lone.sent(VOTE) else 1
    # Many sleep for 50 ms between two rounds of calls, which a busy machine makes slow.
    longest = min(0.07 + 4 * timer.call_time(lone), 0.095)
    for peer in (0, 2):
        beats = [beat.call for beat in every if beat.receiver == peer]
        expected = f"a heartbeat every 50 ms at server {peer}"
        check(len(beats) >= 10, expected, f"{len(beats)} in a second")
        gaps = [b.began - a.began for a, b in itertools.pairwise(beats)]
        short, gap, _ = statistics.quantiles(gaps)  # a busy machine stretches many
        check(gap >= 0.04 and short <= longest, expected, f"one every {gap * 1000:.0f} ms")
        request = beats[-1].request
        check(numbers(request)[:2] == [term, ME], f"AppendEntries({term}, {ME})", show(request))


def leader_steps_down_for_a_higher_term(scene: Scene) -> None:
    lone = Lone(scene, vote=yes)
    for name in (APPEND, VOTE):
        term = lone.elect() + scene.random.randint(1, 500)
        lone.call(name, term, 0)
        lone.check_steps_down(f"{name}({term}, 0)")


def one_leader_is_elected(scene: Scene) -> None:
    cluster = Cluster(scene)
    leader, _ = cluster.settled_leader()
    cluster.check_safety()
    if cluster.relayed:
        won = [term for term, i in cluster.elections() if i == leader and cluster.voters(term, i)]
        check(won, "a leader has won the vote of a peer", f"server {leader} leads without one")


def leader_stays(scene: Scene) -> None:
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    scene.note_step("watch for 2 s")
    pass_time(2)
    later = [f"server {i} for term {t}" for t, i in sorted(cluster.elections()) if t > term]
    expected = f"heartbeats keep server {leader} the leader of term {term}"
    check(not later, expected, f"elections: {', '.join(later)}")


def new_leader_after_a_death(scene: Scene) -> None:
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    cluster.kill(leader)
    cluster.leader(above=term)


def clusters_of_one_and_five_elect(scene: Scene) -> None:
    cluster = Cluster(scene, 5)
    leader, term = cluster.settled_leader()
    cluster.kill(leader, cluster.others(leader)[0])
    cluster.leader(above=term)
    pass_time(0.05)
    prints_states = bool(cluster.printed("leader"))
    cluster.kill(*cluster.others())
    alone = Cluster(scene, 1)

    def leads() -> bool:  # it has no peer to send heartbeats to, but its term stands still
        if prints_states:
            return bool(alone.printed("leader"))
        before = alone.servers[0].term()
        pass_time(3 * LONGEST)
        return 0 < before == alone.servers[0].term()

    alone.until(leads, "the only server of a cluster elects itself")


def never_two_leaders_in_a_term(scene: Scene) -> None:
    cluster = Cluster(scene)
    for _ in range(3):
        leader, term = cluster.settled_leader()
        if cluster.relayed:
            cluster.contest(leader, term)
        else:
            cluster.servers[leader].suspend(1)
        pass_time(LONGEST)
        cluster.check_safety()
        cluster.heal()
    cluster.settled_leader()
    cluster.check_safety()


def all_know_the_leader(scene: Scene) -> None:
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    for server in cluster.servers.values():
        # One that started too late to vote may go by the rule for servers that have not voted.
        if server.id in (leader, *cluster.voters(term, leader)):
            server.check_names(leader, "the leader")
    follower, other = cluster.others(leader)
    cluster.servers[follower].attempt(VOTE, term + 100, leader, 1000, term)
    log = [n for beat in cluster.sent(APPEND)[-1:] for n in numbers(beat.call.request)[2:]]
    cluster.servers[follower].call(APPEND, term + 100, other, *log)
    cluster.servers[follower].check_names(other, "whose heartbeat it has just got")


def getleader_during_an_election(scene: Scene) -> None:
    lone = Lone(scene)
    lone.win_vote(lone.follow(0) + 10, 2)
    lone.server.check_names(2, "for which it has just voted")
    higher = lone.next_term() + 500
    scene.note_step(f"answer RequestVote with {higher}, False")
    begun, lone.answers[VOTE] = time.perf_counter(), lambda request: (higher, False)
    lone.election(since=begun)
    pass_time(0.05)
    reply = lone.server.attempt("GetLeader")
    if lone.server.named(reply) is not None and lone.server.term() == higher:
        raise Failed(f"GetLeader names no server: it has not voted in term {higher}", show(reply))


def new_leader_after_a_suspension(scene: Scene) -> None:
    cluster = Cluster(scene)
    old, term = cluster.settled_leader()
    period = max(2, int(patience(scene) / 2))
    wakes = time.perf_counter() + period
    cluster.servers[old].suspend(period)
    try:
        cluster.leader(cluster.others(old), above=term, timeout=period)
    except Failed:
        cluster.kill(old)
        if cluster.elects(above=term):
            raise
        cluster.kill(*cluster.others())
        _follows_after_its_sleep(scene)
        scene.remark("A leader that is gone is not replaced; that costs only the test of a death.")
        return
    pass_time(max(0, wakes - time.perf_counter()))

    def has_given_up() -> bool:
        begun = time.perf_counter()
        pass_time(LONGEST)
        senders = {beat.sender for beat in cluster.sent(APPEND, begun)}
        return cluster.servers[old].term() > term and len(senders) <= 1

    cluster.until(has_given_up, f"server {old} follows the new leader after its sleep")


def _follows_after_its_sleep(scene: Scene) -> None:
    lone = Lone(scene, vote=yes)
    term = lone.elect()
    lone.server.suspend(1)
    pass_time(0.5)
    asleep = time.perf_counter()
    pass_time(0.3)
    check(not lone.sent(APPEND, asleep), "no heartbeats during the sleep", "it sends them")
    pass_time(0.7)
    lone.heartbeat(term + 1)
    lone.check_steps_down(f"AppendEntries({term + 1}, 0)")


def suspended_server_is_silent(scene: Scene) -> None:
    lone = Lone(scene, vote=yes)
    server, term = lone.server, lone.elect()
    begun = time.perf_counter()
    server.suspend(3)
    pass_time(0.4)  # some servers go to sleep at the next turn of their loop
    for name, *values in (("GetLeader",), (VOTE, term + 1, 0, 1000, term), (APPEND, term + 2, 0)):
        reply = server.attempt(name, *values, timeout=0.4)
        # An empty reply is as good as none.
        if agrees(reply) if values else server.named(reply) is not None:
            raise Failed(f"no answer to {name} during the sleep", show(reply), server.lane)
    pass_time(max(0, begun + 3.3 - time.perf_counter()))
    calls = lone.sent(VOTE, begun + 0.4) + lone.sent(APPEND, begun + 0.4)
    slept = min((request.call.began - begun for request in calls), default=3)
    check(slept > 2.9, "it sends nothing for 3 s", f"a request after {slept:.1f} s")
    lone.until(  # some open their port anew
        lambda: lone.attempt(APPEND, term + 100, 0, timeout=0.5) is not None,
        "it answers again after 3 s",
        1.2,
    )
    if not calls:  # it has waited for a message, which must set it going
        lone.election(since=begun + 0.4)


def server_prints_the_required_lines(scene: Scene) -> None:
    lone = Lone(scene, vote=yes)
    server, term = lone.server, lone.elect()
    lines = ["I am a follower. Term: 0", "The leader is dead", f"I am a candidate. Term: {term}"]
    lines += [f"Voted for node {ME}", "Votes received", f"I am a leader. Term: {term}"]
    lines += ["Command from client: getleader"]
    if server.named(server.attempt("GetLeader")) == ME:
        lines += [f"{ME} {HOST}:{server.port}"]
    term, period = lone.win_vote(lone.next_term(), 2), scene.random.randint(3, 9)
    lone.attempt(APPEND, term, 2)
    lines += ["Voted for node 2", f"I am a follower. Term: {term}"]
    pass_time(0.1)
    server.suspend(period)
    lines += [f"Command from client: suspend {period}", f"Sleeping for {period} seconds"]
    for line in lines:  # in any order, and with any case and punctuation
        server.program.out_stream.cursor = 0
        words = r"(?:\.0)?[^\w\n]+".join(re.findall(r"\w+", line))
        server.program.expect(rf"(?i){words}(?!\d)", line, 1)
