"""Follower, candidate and leader. Every method runs with the node's lock held.

A role object lasts for at most one term, so what it has counted ends with it.
"""

import math
import time
from collections import namedtuple
from dataclasses import dataclass

import raft_pb2

HEARTBEAT_INTERVAL = 0.05

# What a peer's thread does next: reply = send(request), then on_reply(peer, request, reply).
Call = namedtuple("Call", "send request on_reply")


class Role:
    name = None

    def __init__(self, node):
        self.node = node
        self.store = node.store

    def enter(self):
        """Begin the work of this role, which the node has just taken."""

    def timer_ends_at(self):
        return self.node.timer_ends_at

    def on_timeout(self):
        raise NotImplementedError

    def call_due_at(self, peer):
        """When this role next wants to call the peer."""
        return math.inf

    def next_call(self, peer):
        raise NotImplementedError

    def step_down(self):
        self.node.reset_timer()
        self.node.become(Follower)

    def on_higher_term(self):
        self.step_down()

    def on_leader_heard(self):
        self.step_down()


class Follower(Role):
    name = "follower"

    def on_timeout(self):
        print("The leader is dead")
        self.node.begin_term(self.node.term + 1)
        self.node.become(Candidate)

    def on_higher_term(self):
        # The timer runs on, or a candidate that cannot win could hold back one that can.
        self.node.become(Follower)

    def on_leader_heard(self):
        self.node.reset_timer()


class Candidate(Role):
    name = "candidate"

    def __init__(self, node):
        super().__init__(node)
        self.asked = set()
        self.voters = set()

    def enter(self):
        self.node.vote_for(self.node.id)
        self.count_vote(self.node.id)

    def on_timeout(self):
        self.node.draw_timeout()
        self.step_down()

    def call_due_at(self, peer):
        if peer.id in self.asked:
            return math.inf
        return -math.inf

    def next_call(self, peer):
        self.asked.add(peer.id)
        request = raft_pb2.RequestVoteRequest(
            term=self.node.term,
            candidate_id=self.node.id,
            last_log_index=self.store.last_index,
            last_log_term=self.store.last_term,
        )
        return Call(peer.request_vote, request, self.on_vote_reply)

    def on_vote_reply(self, peer, request, reply):
        # The timer may have run out before its thread has got the lock.
        in_time = time.monotonic() < self.timer_ends_at()
        if reply.result and in_time:
            self.count_vote(peer.id)

    def count_vote(self, voter_id):
        self.voters.add(voter_id)
        if len(self.voters) >= self.node.majority:
            print("Votes received")
            self.node.become(Leader)


@dataclass
class Progress:
    """What a leader knows of one peer."""

    next_index: int
    match_index: int = 0
    step_back: int = 1
    heartbeat_at: float = -math.inf
    # Until the last call has got us further, the next one waits for the heartbeat.
    paused: bool = False


class Leader(Role):
    name = "leader"

    def __init__(self, node):
        super().__init__(node)
        next_index = self.store.last_index + 1
        self.progress = {peer_id: Progress(next_index) for peer_id in node.peers}

    def enter(self):
        self.node.leader_id = self.node.id
        # Entries of earlier terms are committed only together with one of this term.
        self.append(key="", value="")

    def timer_ends_at(self):
        return math.inf

    def append(self, key, value):
        entry = raft_pb2.Entry(term=self.node.term, key=key, value=value)
        index = self.store.append(entry)
        self.advance_commit()  # the only server of a cluster gets no replies
        self.node.changed.notify_all()
        return index

    def call_due_at(self, peer):
        progress = self.progress[peer.id]
        is_behind = progress.next_index <= self.store.last_index
        if is_behind and not progress.paused:
            return -math.inf
        return progress.heartbeat_at

    def next_call(self, peer):
        progress = self.progress[peer.id]
        progress.heartbeat_at = time.monotonic() + HEARTBEAT_INTERVAL
        progress.paused = True
        previous_index = progress.next_index - 1
        request = raft_pb2.AppendEntriesRequest(
            term=self.node.term,
            leader_id=self.node.id,
            prev_log_index=previous_index,
            prev_log_term=self.store.term_at(previous_index),
            leader_commit=self.store.commit_index,
        )
        if progress.next_index <= self.store.last_index:
            request.entries.append(self.store.entry_at(progress.next_index))
        return Call(peer.append_entries, request, self.on_append_reply)

    def on_append_reply(self, peer, request, reply):
        progress = self.progress[peer.id]
        if reply.success:
            progress.match_index = request.prev_log_index + len(request.entries)
            progress.next_index = progress.match_index + 1
            progress.step_back = 1
            progress.paused = False
            self.advance_commit()
        elif progress.next_index > 1:
            # The step doubles, since a restarted peer is a whole log behind. Such a peer has
            # also lost what it once confirmed.
            progress.next_index = max(1, progress.next_index - progress.step_back)
            progress.match_index = 0
            progress.step_back *= 2
            progress.paused = False

    def advance_commit(self):
        match_indexes = [progress.match_index for progress in self.progress.values()]
        match_indexes.append(self.store.last_index)
        match_indexes.sort(reverse=True)
        majority_index = match_indexes[self.node.majority - 1]
        if self.store.term_at(majority_index) == self.node.term:
            self.store.commit_up_to(majority_index)
