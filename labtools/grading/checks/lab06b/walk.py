"""Lab 6b: the moves of its random walk; see that of lab 6."""

import random
from collections.abc import Iterator

from labtools.author import Scene
from labtools.grading.checks.lab06.spec import RequestVote
from labtools.grading.checks.lab06.walk import walk
from labtools.grading.checks.lab06b.driver.store import DIVERGENCE
from labtools.grading.checks.lab06b.driver.subject import APPLIES, ELECTIONS, LogSubject


def walk_logs(scene: Scene) -> None:
    def start() -> LogSubject:
        server = LogSubject(scene, size=5)
        server.new_leader(entries=1)
        return server

    walk(scene, start, [_request] * 60 + [_new_leader, _commit, _ballot] * 8 + [_lead] * 3)


def _request(server: LogSubject, rng: random.Random) -> Iterator[str]:
    """Send a piece of the leader's log from around the end of the server's."""
    leader, agreed = server.leader, server.agreed
    if len(leader.log) < agreed + 3:
        server.append(rng.randint(1, 2), key=rng.choice(["", leader.log[-1].key]))
    after = min(max(agreed + rng.choice((-2, -1, 0, 0, 0, 1, 2)), 0), len(leader.log))
    if after > len(server.state.log):
        yield "follower_refuses_a_gap"
    elif after > agreed:
        yield "follower_compares_the_previous_term"
    elif agreed < len(server.state.log):
        yield "conflicting_entries_are_replaced"
    else:
        yield "repeated_request_deletes_nothing"
    count = rng.randint(0, 3 if server.log_habits.sends_batches else 1)
    server.judge(leader.request(after, count), DIVERGENCE if after > agreed else "")
    yield "follower_commits_only_confirmed_entries"
    for entry in server.state.log[-1:]:
        server.judge_value(entry.key or "none")


def _new_leader(server: LogSubject, rng: random.Random) -> Iterator[str]:
    """Elect a peer that has all committed entries, and perhaps not the others."""
    yield ELECTIONS
    committed = max(state.commit for state in server.possible)
    known = max(committed, min(len(state.log) for state in server.possible))
    server.new_leader(rng.randint(1, 3), keeps=rng.randint(committed, known))


def _commit(server: LogSubject, rng: random.Random) -> Iterator[str]:
    yield APPLIES
    server.judge_entries()
    server.judge_store()


def _ballot(server: LogSubject, rng: random.Random) -> Iterator[str]:
    yield "no_vote_for_a_shorter_log"
    index, term = (end + rng.randint(-1, 1) for end in server.state.end)
    if index > server.state.commit and term > 0:
        server.judge(RequestVote(max(server.next_term(), server.leader.term + 1), 0, index, term))
        yield from _new_leader(server, rng)


def _lead(server: LogSubject, rng: random.Random) -> Iterator[str]:
    """Let the server lead, and commit a write with any majority."""
    yield from _commit(server, rng)
    yield "value_is_set_and_read"
    count = rng.randint(server.state.majority - 1, len(server.others))
    server.reach(rng.sample(server.others, count))
    server.lead(lacking=rng.randint(0, 1))
    server.judge_commit(server.begin_write())
    server.judge_requests()
    yield from _new_leader(server, rng)
