"""Lab 6b: the moves of its random walk; see that of lab 6."""

import random

from labtools.author import Scene
from labtools.checks.lab06.walk import walk
from labtools.checks.lab06b.driver.store import DIVERGENCE
from labtools.checks.lab06b.driver.subject import LogSubject
from labtools.rules.specs.lab6 import RequestVote


def walk_logs(scene: Scene) -> None:
    def start() -> LogSubject:
        server = LogSubject(scene, size=5)
        server.new_leader(entries=1)
        return server

    walk(scene, start, [_request] * 60 + [_new_leader, _commit, _ballot] * 8 + [_lead] * 3)


def _request(server: LogSubject, rng: random.Random) -> None:
    """Send a piece of the leader's log from around the end of the server's."""
    leader = server.leader
    agreed = server.agreed
    if len(leader.log) < agreed + 3:
        server.append(rng.randint(1, 2), key=rng.choice(["", leader.log[-1].key]))
    offset = rng.choice((-2, -1, 0, 0, 0, 1, 2))
    after = min(max(agreed + offset, 0), len(leader.log))
    count = rng.randint(0, 3 if server.log_habits.sends_batches else 1)
    server.judge(leader.request(after, count), DIVERGENCE if after > agreed else "")
    for entry in server.state.log[-1:]:
        server.judge_value(entry.key or "none")


def _new_leader(server: LogSubject, rng: random.Random) -> None:
    """Elect a peer that has all committed entries, and perhaps not the others."""
    committed = max(state.commit for state in server.possible)
    known = max(committed, min(len(state.log) for state in server.possible))
    server.new_leader(rng.randint(1, 3), keeps=rng.randint(committed, known))


def _commit(server: LogSubject, rng: random.Random) -> None:
    server.judge_entries()
    server.judge_store()


def _ballot(server: LogSubject, rng: random.Random) -> None:
    # It may have deleted a dead leader's entries. A wrong vote must not pass for a sign of that.
    if len({state.end for state in server.possible}) > 1:
        server.judge_entries()
    index, term = server.state.end
    index += rng.randint(-1, 1)
    term += rng.randint(-1, 1)
    if index > server.state.commit and term > 0:
        new_term = max(server.next_term(), server.leader.term + 1)
        server.judge(RequestVote(new_term, 0, index, term))
        _new_leader(server, rng)


def _lead(server: LogSubject, rng: random.Random) -> None:
    """Let the server lead, and commit a write with any majority."""
    _commit(server, rng)
    count = rng.randint(server.state.majority - 1, len(server.others))
    server.reach(rng.sample(server.others, count))
    server.lead(lacking=rng.randint(0, 1))
    server.judge_commit(server.begin_write())
    server.judge_requests()
    _new_leader(server, rng)
