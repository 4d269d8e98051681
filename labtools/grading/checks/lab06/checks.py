"""Lab 6, Raft's leader election: whole clusters, and one server with the judge as its peers."""

import itertools
import re
import statistics
import time

from labtools.author import Failed, Scene, check, pass_time, require
from labtools.grading.checks.lab06 import timer
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.messages import agrees, numbers
from labtools.grading.checks.lab06.peers import ME, Lone, yes
from labtools.grading.checks.lab06.server import (
    APPEND,
    HOST,
    LONGEST,
    SHORTEST,
    VOTE,
    Server,
    choose_ports,
    patience,
)
from labtools.grading.harness.protos import show


@check(points=2, requirement="R1", milestone=1, name="A server takes its address from config.conf")
def address_comes_from_the_config(scene: Scene) -> None:
    """The only argument is the id; the address stands in that id's line of config.conf."""
    scene.learned.pop("fixed_port", None)
    scene.learned.pop("arguments", None)
    server = Server(scene, 2, choose_ports(scene, 3))
    ports = server.wait()
    expected = f"server 2 listens on {server.port}, its port in config.conf"
    require(server.port in ports, expected, f"it listens on {sorted(ports)}", certain=True)


@check(
    points=3,
    requirement="R2",
    milestone=1,
    name="A server prints its address and starts as a follower",
)
def server_tells_where_it_starts(scene: Scene) -> None:
    """A server first prints its address, and is a follower of term 0."""
    server = Lone(scene).server
    address = f"{HOST}:{server.port}"
    line = rf"(?i)server (starts|is started) at:? {address}\b"
    server.program.expect(line, f"The server starts at {address}", 2)
    pass_time(0.1)
    first = server.states()[:1]  # another test judges a server that prints no state
    require(first in ([], [("follower", 0)]), "I am a follower. Term: 0", server.program.tail())


@check(points=7, requirement="R4", milestone=1, name="A server votes once in a term")
def one_vote_in_a_term(scene: Scene) -> None:
    """The first candidate of a term gets the vote, and no other does."""
    lone = Lone(scene)
    term = lone.next_term()
    for first, second in ((0, 2), (2, 0)):
        term = lone.win_vote(term + 1, first)
        expected = f"RequestVote({term}, {second}) returns False: it has voted for {first}"
        require(not lone.vote(term, second)[1], expected, "True", certain=True)
        lone.attempt(APPEND, term, first)
        require(not lone.vote(term, second)[1], expected, "True, after a heartbeat", certain=True)
    if scene.learned.get("asks_for_votes"):
        _keeps_its_own_vote(lone)


def _keeps_its_own_vote(lone: Lone) -> None:
    def refuses(term: int, when: str) -> None:
        expected = f"RequestVote({term}, 0) returns False: it has voted for itself"
        require(not agrees(lone.attempt(VOTE, term, 0)), expected, f"True, {when}")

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


@check(points=4, requirement="R3", milestone=1, name="A request of an older term is refused")
def old_terms_are_refused(scene: Scene) -> None:
    """A request with a lower term gets False and the server's own term."""
    lone = Lone(scene)
    term = lone.follow()
    lone.heartbeat(term + 1)  # a term in which it has not voted
    for name in (VOTE, APPEND):
        own, result = lone.call(name, term - 1, 2)
        expected = f"{name}({term - 1}, 2) returns False and the own term, {term} or more"
        is_current = own is None or own >= term  # the next test wants a term in the reply
        require(not result and is_current, expected, f"{own}, {result}", certain=True)


@check(points=2, requirement="R5", milestone=1, name="Replies carry the new term and the result")
def replies_have_term_and_result(scene: Scene) -> None:
    """A heartbeat of the same or a higher term gets True; a reply has the term that holds after
    the request.
    """
    lone = Lone(scene)
    term = lone.lead(lone.win_vote(lone.next_term()) + 10) + 10
    for name in (VOTE, APPEND):
        reply = lone.call(name, term, 2)
        require(reply == (term, True), f"{name}({term}, 2) returns {term}, True", reply)


@check(
    points=4,
    requirement="R6",
    milestone=2,
    name="A candidate asks every peer, one term after another",
)
def candidate_asks_every_peer(scene: Scene) -> None:
    """An election raises the term by one and sends each peer the term and the candidate's id."""
    lone = Lone(scene)
    scene.note_step("refuse every vote")
    terms = [lone.election().term]
    for _ in range(2):
        terms.append(lone.election(above=terms[-1]).term)
    # The first request may expire while its connection is made.
    is_counting = terms[0] in (1, 2) and terms[2] == terms[1] + 1
    require(is_counting, "elections for the terms 1, 2 and 3", f"the terms {terms}")
    asked = {request.receiver for request in lone.sent(VOTE)}
    require(asked == {0, 2}, "RequestVote at the servers 0 and 2", f"only at {asked}")
    request = lone.election().call.request
    require(numbers(request)[1:2] == [ME], f"its own id, {ME}", show(request), certain=True)


@check(points=4, requirement="R3", milestone=2, name="A heartbeat with a higher term is adopted")
def higher_term_of_a_leader_is_adopted(scene: Scene) -> None:
    """A higher term in a request becomes the server's term."""
    lone = Lone(scene)
    lone.election()
    term = lone.next_term()
    lone.heartbeat(term)
    lone.election(above=term)


@check(
    points=5,
    requirement="R7",
    milestone=2,
    name="An election begins 150 to 300 ms after the last heartbeat",
)
def heartbeats_reset_the_timer(scene: Scene) -> None:
    """Each heartbeat restarts the timer, whose timeout lies between 150 and 300 ms."""
    lone = Lone(scene)
    lone.election()
    term = lone.follow()
    scene.note_step("send a heartbeat every 50 ms")
    late = timer.elections_despite(lone, lambda: lone.heartbeat(term))
    require(not late, "no election while heartbeats come", f"RequestVote with the terms {late}")
    spans = []
    for _ in range(10):
        spans.append(timer.lose(timer.measure(lone)))
        slow = [span for span in spans if span > LONGEST + 0.05]
        require(
            min(spans) > SHORTEST - 0.005 - timer.TICK and len(slow) <= 1,  # load may delay one
            "an election 150 to 300 ms after the last heartbeat",
            f"elections after {timer.milliseconds(spans)}",
        )


@check(points=1, requirement="R7", milestone=2, name="Giving a vote resets the timer")
def votes_reset_the_timer(scene: Scene) -> None:
    """Each vote that a server gives restarts its timer."""
    lone = Lone(scene)
    lone.election()
    terms = itertools.count(lone.win_vote(lone.next_term()) + 2, 2)
    late = timer.elections_despite(lone, lambda: lone.vote(next(terms)))
    require(
        not late, "no election while it votes every 50 ms", f"RequestVote with the terms {late}"
    )


@check(points=3, requirement="R7", milestone=2, name="The timeout is random")
def timeout_is_random(scene: Scene) -> None:
    """The timeout is drawn at the start, and again after each failed election."""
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
        require(timer.differ(spans), expected, f"timeouts of {timer.milliseconds(spans)}")


@check(points=1, requirement="R7", milestone=2, name="A reset draws no new timeout")
def reset_keeps_the_timeout(scene: Scene) -> None:
    """A reset restarts the timer with the timeout that it has."""
    lone = Lone(scene)
    lone.election()
    if timer.differ([timer.measure(lone) for _ in range(4)]):
        spans = timer.shrinks(lone)
        seen = f"no election in the first silence, but in the next: {timer.milliseconds(spans)}"
        require(not spans, "a heartbeat restarts the timer with the same timeout", seen)


@check(points=3, requirement="R3", milestone=3, name="A higher term in a reply is adopted")
def higher_term_in_a_reply_is_adopted(scene: Scene) -> None:
    """A higher term in a reply makes a candidate or a leader a follower of that term."""
    term = scene.random.randint(500, 900)
    lone = Lone(scene, vote=lambda request: (max(term, request.term), False))
    scene.note_step(f"answer RequestVote with {term}, False")
    lone.election(above=term)
    higher = lone.elect() + 100
    scene.note_step(f"answer AppendEntries with {higher}, False")
    lone.answers[APPEND] = lambda request: (higher, False)
    lone.election(above=higher)


@check(
    points=2, requirement="R8", milestone=3, name="Votes of an election that is over do not count"
)
def late_votes_do_not_count(scene: Scene) -> None:
    """An election ends when the timer runs out or a higher term arrives."""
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
        require(not lone.has_led(), expected, f"it leads\n{lone.server.program.tail()}")


@check(points=4, requirement="R8", milestone=3, name="Two votes of four or five are no majority")
def five_servers_need_three(scene: Scene) -> None:
    """A majority is more than half of the lines of config.conf, in one election."""
    counts_refusals = scene.learned.pop("counts_refusals", False)
    for size in (3,) if counts_refusals or "fixed_port" in scene.learned else (5, 4):
        voters = [0] if size > 3 else []
        lone = Lone(scene, size, vote=lambda it, voters=voters: (it.term, it.receiver in voters))
        scene.note_step(f"only the servers {voters} vote for it")
        lone.election()
        pass_time(4 * LONGEST)  # votes of several elections must not add up
        expected = f"no leader with {len(voters) + 1} of {size} votes"
        require(
            not lone.has_led(), expected, f"it leads\n{lone.server.program.tail()}", certain=True
        )
        lone.server.program.stop()


@check(points=3, requirement="R8", milestone=3, name="One server of three elects no leader")
def minority_elects_no_leader(scene: Scene) -> None:
    """Servers that are down count for the size of the cluster; a candidate without a majority
    tries again.
    """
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
    require(not lone.has_led(), expected, lone.server.program.tail(), certain=True)


@check(points=5, requirement="R9", milestone=3, name="A leader sends a heartbeat every 50 ms")
def heartbeats_are_sent_every_50_ms(scene: Scene) -> None:
    """A leader sends each peer its term and its id every 50 ms."""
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
        require(len(beats) >= 10, expected, f"{len(beats)} in a second")
        gaps = [b.began - a.began for a, b in itertools.pairwise(beats)]
        short, gap, _ = statistics.quantiles(gaps)  # a busy machine stretches many
        require(gap >= 0.04 and short <= longest, expected, f"one every {gap * 1000:.0f} ms")
        request = beats[-1].request
        require(numbers(request)[:2] == [term, ME], f"AppendEntries({term}, {ME})", show(request))


@check(
    points=3,
    requirement="R3",
    milestone=3,
    name="A leader that hears of a higher term stops leading",
)
def leader_steps_down_for_a_higher_term(scene: Scene) -> None:
    """A higher term in a request makes a leader a follower."""
    lone = Lone(scene, vote=yes)
    for name in (APPEND, VOTE):
        term = lone.elect() + scene.random.randint(1, 500)
        lone.call(name, term, 0)
        lone.check_steps_down(f"{name}({term}, 0)")


@check(points=8, requirement="R8", milestone=3, name="Three servers elect one leader")
def one_leader_is_elected(scene: Scene) -> None:
    """A candidate with the votes of more than half of all servers leads."""
    cluster = Cluster(scene)
    leader, _ = cluster.settled_leader()
    cluster.check_safety()
    if cluster.relayed:
        won = [term for term, i in cluster.elections() if i == leader and cluster.voters(term, i)]
        require(won, "a leader has won the vote of a peer", f"server {leader} leads without one")


@check(points=4, requirement="R9", milestone=3, name="A leader stays, and so does its term")
def leader_stays(scene: Scene) -> None:
    """While all servers run, heartbeats prevent further elections."""
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    scene.note_step("watch for 2 s")
    pass_time(2)
    later = [f"server {i} for term {t}" for t, i in sorted(cluster.elections()) if t > term]
    expected = f"heartbeats keep server {leader} the leader of term {term}"
    require(not later, expected, f"elections: {', '.join(later)}")


@check(points=5, requirement="R10", milestone=3, name="A leader that ends is replaced")
def new_leader_after_a_death(scene: Scene) -> None:
    """As long as a majority runs, it replaces a leader that is gone."""
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    cluster.kill(leader)
    cluster.leader(above=term)


@check(points=1, requirement="R10", milestone=3, name="Clusters of one and of five elect a leader")
def clusters_of_one_and_five_elect(scene: Scene) -> None:
    """Three running servers of five elect a leader, and the only server of a cluster elects
    itself.
    """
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


@check(
    points=5, requirement="R10", milestone=3, name="Never two leaders in a term, whatever is lost"
)
def never_two_leaders_in_a_term(scene: Scene) -> None:
    """No term has two leaders, also when two candidates compete and calls are lost."""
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


@check(points=4, requirement="R11", milestone=4, name="GetLeader is the same at every server")
def all_know_the_leader(scene: Scene) -> None:
    """GetLeader returns the id and the address of the leader."""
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


@check(
    points=1,
    requirement="R11",
    milestone=4,
    name="GetLeader names the vote while no leader is known",
)
def getleader_during_an_election(scene: Scene) -> None:
    """Without a leader in its term, a server names the one that it voted for, or none."""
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


@check(
    points=4,
    requirement="R12",
    milestone=4,
    name="A suspended leader is replaced and becomes a follower",
)
def new_leader_after_a_suspension(scene: Scene) -> None:
    """The others replace a sleeping leader, which joins their term when it wakes."""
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
    require(not lone.sent(APPEND, asleep), "no heartbeats during the sleep", "it sends them")
    pass_time(0.7)
    lone.heartbeat(term + 1)
    lone.check_steps_down(f"AppendEntries({term + 1}, 0)")


@check(
    points=3,
    requirement="R12",
    milestone=4,
    name="A suspended server is silent until its sleep is over",
)
def suspended_server_is_silent(scene: Scene) -> None:
    """For the given seconds a server neither sends nor answers."""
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
    require(slept > 2.9, "it sends nothing for 3 s", f"a request after {slept:.1f} s")
    lone.until(  # some open their port anew
        lambda: lone.attempt(APPEND, term + 100, 0, timeout=0.5) is not None,
        "it answers again after 3 s",
        1.2,
    )
    if not calls:  # it has waited for a message, which must set it going
        lone.election(since=begun + 0.4)


@check(points=3, requirement="R13", milestone=4, name="A server prints the required lines")
def server_prints_the_required_lines(scene: Scene) -> None:
    """States, votes and commands are printed in the task's words."""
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
