"""Helpers for tests of lab 6's core: servers in a given state, requests to them, and replies."""

import itertools

from labtools.catalog import ROOT
from tests.support.harness import load

raft = load(ROOT / "lab06_raft/core/raft.py")
Role = raft.Role
protocol = load(ROOT / "lab06_raft/core/protocol.py")
timer = load(ROOT / "lab06_raft/core/timer.py")
commands = load(ROOT / "lab06_raft/core/commands.py")
Entry, SwapEntry = commands.Entry, commands.SwapEntry


def server(members=3, log=(), term=0, timeouts=(0.2, 0.25, 0.3), **limits):
    """A server with the id 0, which draws these election timeouts in turn."""
    saved = raft.Saved(term, None, log=[Entry(*entry) for entry in log])
    new_timeout = itertools.cycle(timeouts).__next__
    return raft.Raft(0, range(members), new_timeout, 0.0, saved, raft.Limits(**limits))


def vote(term, candidate=1, last_index=0, last_term=0):
    return raft.RequestVoteRequest(term, candidate, last_index, last_term)


def append(term, prev=(0, 0), entries=(), commit=0, leader=1):
    return raft.AppendEntriesRequest(term, leader, *prev, tuple(entries), commit)


def candidate(**options):
    """Return a server that has just asked for votes, and its calls."""
    it = server(**options)
    it.tick(it.deadline)
    return it, it.take_outbox()


def leader(**options):
    """Return a server that has just been elected, and its first calls as the leader."""
    it, calls = candidate(**options)
    for call in calls[: it.quorum - 1]:
        it.request_vote_reply(call, raft.RequestVoteReply(it.current_term, True), 0.2)
    assert it.role is Role.LEADER
    save(it)
    return it, it.take_outbox()


def save(it):
    """Let the disk take what has changed."""
    it.mark_saved(it.take_unsaved())


def propose(it, *keys, value="1"):
    """Give the leader commands that set these keys, and save and send them; return the calls."""
    for key in keys:
        it.leadership.propose(Entry(key=key, value=value))
    it.leadership.replicate()
    save(it)
    return it.take_outbox()


def match_index(it, peer):
    return it.leadership.followers[peer].match_index


def sizes(calls):
    """Return how many entries each call carries."""
    return [len(call.request.entries) for call in calls]


def answer(it, call, success=True, conflict=0, now=0.2):
    reply = raft.AppendEntriesReply(it.current_term, success, conflict)
    it.append_entries_reply(call, reply, now)
    return it.take_outbox()


def followed_by(*peers, **options):
    """Return a new leader whose first calls these peers have answered."""
    it, calls = leader(**options)
    for peer in peers:
        answer(it, calls[peer - 1])
    return it


def write_without_1(it, *keys):
    """Commit each key with server 2 alone, and let the leader compact its log after each."""
    for key in keys:
        answer(it, propose(it, str(key))[-1])
        it.compact()


def come_back(it):
    """Lose the call under way to server 1, which then answers a heartbeat with an empty log.

    Return the call with what it misses.
    """
    it.call_lost(it.leadership.followers[1].under_way)
    it.tick(it.deadline)
    (heartbeat,) = [call for call in it.take_outbox() if call.peer == 1]
    (call,) = answer(it, heartbeat, success=False, conflict=1)
    return call


LOG = [Entry(1, "a", "1"), Entry(1, "b", "2"), Entry(2, "c", "3")]
