"""Lab 6: a random walk, to catch what the scenarios miss. It ends at its first wrong step.

A move is a few steps that right peers could take in any state.
"""

import random
from collections.abc import Callable, Sequence

from labtools.author import GRADER, Failed, Scene, Spoiled
from labtools.checks.habits import forget
from labtools.checks.lab06.driver.subject import Subject
from labtools.checks.lab06.programs.invariants import OLD_TERM, TWO_LEADERS
from labtools.rules.specs.lab6 import LEADER, ME

type _Move[Server: Subject] = Callable[[Server, random.Random], None]


def walk[Server: Subject](
    scene: Scene, start: Callable[[], Server], moves: Sequence[_Move[Server]]
) -> None:
    """Take moves in a random order. After a failure, see whether the last few show it too."""
    seed = scene.random.getrandbits(32)
    plan = list(enumerate(moves))
    random.Random(seed).shuffle(plan)

    def take(begin: int, end: int) -> tuple[int, Failed] | None:
        forget(scene)
        server = start()
        for place, (number, move) in enumerate(plan[begin:end], begin):
            try:
                move(server, random.Random(seed + number))
            except Spoiled:  # A new server takes the rest, since a stall is no finding.
                return take(place + 1, end)
            except Failed as failed:
                failed.seen = scene.with_exceptions(failed.seen)
                failed.trace = scene.trace.events(failure=(GRADER, failed.expected))
                return place + 1, failed
        return None

    if found := take(0, len(plan)):
        end, failed = found
        for length in 1, 2, 4, 8, 16:
            if length >= end:
                break
            if shorter := take(end - length, end):
                _, failed_sooner = shorter
                if failed_sooner.harm == failed.harm:
                    raise failed_sooner
        raise failed


def walk_elections(scene: Scene) -> None:
    moves = [_ballot, _heartbeat, _stale, _get_leader] * 30 + [_election] * 8
    walk(scene, lambda: Subject(scene, size=5), moves)


def _ballot(server: Subject, rng: random.Random) -> None:
    state = server.state
    candidate = rng.choice(server.others)
    if not state.term or rng.random() < 0.3:
        server.judge(server.ballot(server.next_term(), candidate))
    else:
        can_count = state.role == LEADER or state.voted_for not in (None, ME)
        server.judge(server.ballot(state.term, candidate), TWO_LEADERS if can_count else "")


def _heartbeat(server: Subject, rng: random.Random) -> None:
    state = server.state
    leader = rng.choice(server.others)
    if not state.term or state.role == LEADER or rng.random() < 0.3:
        server.judge_adoption(server.heartbeat(server.next_term(), leader))
    else:
        server.judge(server.heartbeat(state.term, leader if state.leader is None else state.leader))


def _stale(server: Subject, rng: random.Random) -> None:
    term = server.state.term - rng.choice((1, 1, 2))
    if term > 0:
        request = server.ballot if rng.random() < 0.5 else server.heartbeat
        server.judge(request(term, rng.choice(server.others)), OLD_TERM)


def _get_leader(server: Subject, rng: random.Random) -> None:
    server.judge_leader()


def _election(server: Subject, rng: random.Random) -> None:
    if server.state.role == LEADER:
        server.follow()
    peers = rng.sample(server.others, len(server.others))
    count = rng.randint(0, len(server.others))
    if count + 1 >= server.state.majority:
        server.judge_victory(peers[:count], refused=peers[count:])
    else:
        term = server.stand()
        server.vote(term, peers[:count], refused=peers[count:])
        server.judge_defeat(term)
        server.stand()
        server.refuse()
