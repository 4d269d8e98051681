"""The steps that measure time. A busy machine makes a timeout longer, but never shorter."""

import itertools
from collections.abc import Collection
from dataclasses import replace

from labtools.author import setting_up
from labtools.checks.lab06.driver.link import Answer, PeerCall
from labtools.checks.lab06.driver.subject import BLOCKS, IN_FLIGHT, Subject, servers
from labtools.checks.lab06.driver.wire import Command
from labtools.rules.requests import STRAY
from labtools.rules.specs.lab6 import Request

FALLING_ASLEEP = 0.4  # s; some servers go to sleep at the next turn of their loop
_MEASUREMENTS = 6  # of one timeout, at most


def in_ms(spans: list[float]) -> str:
    return ", ".join(f"{span * 1000:.0f}" for span in spans) + " ms"


def longest(server: Subject) -> float:
    """Return the longest timeout of the task, or the server's if the gate has seen a longer one."""
    return max(server.times.longest, server.habits.timeout)


def timeout(server: Subject, *excuses: str) -> float:
    """Make it a follower, and return how long it then takes to become a candidate."""
    server.dismiss()
    server.pause(0.01)  # A server that still waits for replies would be late for that reason.
    began = server.follow().began
    with setting_up(*excuses):
        return server.judge_election("after the last heartbeat").time - began


def least_timeout(server: Subject) -> float:
    """Return the shortest of some measurements. Load seldom makes two long by as much."""
    spans = sorted(timeout(server) for _ in range(3))
    while spans[1] - spans[0] > server.times.different / 5 and len(spans) < _MEASUREMENTS:
        spans = sorted([*spans, timeout(server)])
    return spans[0]


def expire(server: Subject, span: float) -> None:
    """Wait until the timer of a candidate with this timeout has run out."""
    server.note(f"nothing comes for {in_ms([span + server.times.tick])}, so its election fails")
    server.pause(span + server.times.tick)


def _repeat(
    server: Subject, request: Request, seconds: float, rises: int = 0
) -> tuple[list[Answer], PeerCall | None]:
    """Send a request again and again; return the answers up to an election, and its first call."""
    again = "with a higher term each time" if rises else "again and again"
    server.note(f"{server.words(request)} comes {again}, every {in_ms([server.times.often])}")
    term = max(server.state.term, request.term)
    ends = server.link.now() + seconds
    answers: list[Answer] = []

    def election() -> PeerCall | None:
        return next((call for call in server.peers.ballots if call.request.term > term), None)

    while server.link.now() < ends and not election():
        answers.append(server.call(request))
        server.wait(election, server.times.often)
        request = replace(request, term=request.term + rises)
    if call := election():
        server.saw(f"it sends {server.words(call.request)}")
        # The timer had run out before any reply with the election's term.
        answers = [answer for answer in answers if (answer.term or 0) < call.request.term]
    return answers, call


def judge_reset(server: Subject, request: Request, what: str, rises: int = 0) -> None:
    """Judge that a request resets the timer each time, with a term that `rises` by so much."""
    answers, election = _repeat(server, request, 1.5 * longest(server), rises)
    if not election:
        return
    # The last request may have crossed the timer, so the one before it has to show the fault.
    if len(answers) < 2 or election.time - answers[-2].began > 0.8 * server.times.shortest:
        server.start_over()
    waited = in_ms([max(election.time - answers[-1].began, 0)])
    failed = server.missed(f"{what} resets the timer", f"it starts an election {waited} after one")
    failed.certain &= not server.peers.beats  # One that has led may keep the heartbeats' timer.
    raise failed


def judge_no_reset(server: Subject, request: Request, what: str) -> None:
    """Judge that a follower's timer runs out, however often a request comes."""
    seconds = 3 * longest(server)
    delay = server.measure_delay()
    _, election = _repeat(server, request, seconds)
    if election:
        # After such a gap between two requests, the timer runs out even if each resets it.
        server.scene.is_in_doubt |= delay() > server.times.shortest - server.times.often
        return
    ended = server.link.now()
    step = len(server.scene.tried)
    server.stand()
    if server.link.now() - ended < seconds / 2:  # Otherwise its timer is just slow.
        seen = f"no election in {seconds:.1f} s of such requests, but one soon after the last"
        failed = server.missed(f"{what} does not reset the timer", seen)
        failed.notes.wrong_step = step
        raise failed


def judge_delay(server: Subject, waited: float, what: str) -> None:
    """Judge that an event has reset the timer, by the time from it to the next election."""
    if waited < server.times.shortest / 2:
        seen = f"it starts an election only {in_ms([max(waited, 0)])} later"
        raise server.missed(f"{what} resets the timer", seen)
    own_timeout = server.habits.timeout or server.times.shortest  # Lab 6b accepts a shorter one.
    server.scene.is_in_doubt |= waited < 0.9 * min(server.times.shortest, own_timeout)


def judge_heartbeats(
    server: Subject, seconds: float, silent: Collection[int] = (), traffic: Request | None = None
) -> list[list[float]]:
    """Judge that no peer that answers would time out; return when each has got heartbeats."""
    began = server.link.now()
    server.peers.silent = silent
    fate = f"no reply from {servers(silent)}" if silent else "True"
    beside = f", while {server.words(traffic)} comes" if traffic else ""
    server.note(f"for {seconds:.1f} s its heartbeats get {fate}{beside}")
    while server.link.now() < began + seconds:
        if traffic:
            server.call(traffic)
        server.pause(server.times.heartbeat / 2)
    found = []
    for peer in server.others:
        if peer in silent:
            continue
        beats = [call for call in server.peers.beats if call.peer == peer]
        arrivals = [call.time for call in beats if call.time > began]
        found.append(arrivals)
        moments = [began, *arrivals, began + seconds]
        gap = 0.0
        for earlier, later in itertools.pairwise(moments):
            # A call has the time at which a fake peer takes it, which is late if the grader stalls.
            gap = max(gap, later - earlier - server.peers.stalled_between(earlier, later))
            server.scene.is_in_doubt |= later - earlier > server.times.longest
        if gap > server.times.longest:
            expected = f"a heartbeat to server {peer} every {in_ms([server.times.heartbeat])}"
            hint = f": {BLOCKS}" if silent else ""
            failed = server.missed(expected, f"none for {gap:.1f} s{hint}")
            failed.certain &= gap > server.times.soon  # Load may have held up the server alone.
            raise failed
    return found


def judge_step_down(server: Subject, harm: str = "") -> None:
    """Judge that a leader which has just heard of a higher term becomes a follower of that."""
    peers = server.peers
    term = server.state.term
    late = server.link.now() + IN_FLIGHT
    peers.undecided_from = term + 1

    def goes_on() -> bool:
        called = [call.peer for call in peers.beats if call.time > late]
        return any(called.count(peer) > STRAY for peer in server.others)

    if server.wait(lambda: goes_on() or peers.term > term, server.times.soon) and goes_on():
        expected = f"it stops leading when it hears of term {term}"
        seen = f"it goes on with heartbeats of term {peers.beats[-1].request.term}"
        # After a stall, the calls that it had made before come late and all at once.
        is_certain = not peers.has_stalled or peers.beats[-1].request.term >= term
        raise server.wrong(expected, seen, harm if is_certain else "", is_certain)
    server.judge_election(f"as a follower of term {term}")


def suspend(server: Subject, longer: int = 0) -> float:
    """Put it to sleep for more than a timeout, and so many seconds longer; return when it wakes."""
    seconds = int(server.times.longest + FALLING_ASLEEP) + 1 + longer
    step = Command("Suspend", (seconds,))
    wakes = server.link.now() + seconds
    server.dismiss()
    server.note(server.words(step))
    pending = server.link.begin(step, seconds + 30)  # Some answer only when they wake.
    server.pause(FALLING_ASLEEP)
    if pending.done() and pending.result().error.startswith("UNIMPLEMENTED"):
        server.require_answer(step, pending.result())
    return wakes
