"""What all roles share: term, vote, timer and log, and the threads that drive the role."""

import math
import random
import threading
import time

from peer import Peer
from roles import Follower, Leader
from store import Store

ELECTION_TIMEOUT_RANGE = (0.15, 0.3)


class Node:
    """`changed` is the only lock. The two thread bodies take it; all else expects it held."""

    def __init__(self, node_id, addresses):
        self.id = node_id
        self.majority = len(addresses) // 2 + 1
        self.peers = {
            peer_id: Peer(peer_id, address)
            for peer_id, address in addresses.items()
            if peer_id != node_id
        }
        self.changed = threading.Condition()
        self.store = Store()
        self.term = 0
        self.voted_for = None
        self.leader_id = None
        self.role = None
        self.timeout = None
        self.timer_ends_at = math.inf
        self.wakes_at = -math.inf

    def start(self):
        self.draw_timeout()
        self.reset_timer()
        self.become(Follower)
        threading.Thread(target=self.run_timer, daemon=True).start()
        for peer in self.peers.values():
            threading.Thread(target=self.run_peer, args=(peer,), daemon=True).start()

    # Terms and roles

    def become(self, role_class):
        self.role = role_class(self)
        print(f"I am a {self.role.name}. Term: {self.term}")
        self.role.enter()
        self.changed.notify_all()

    def is_leader(self):
        return isinstance(self.role, Leader)

    def begin_term(self, term):
        self.term = term
        self.voted_for = None
        self.leader_id = None

    def observe_term(self, term):
        if term > self.term:
            self.begin_term(term)
            self.role.on_higher_term()

    def vote_for(self, candidate_id):
        self.voted_for = candidate_id
        self.reset_timer()
        print(f"Voted for node {candidate_id}")

    # Time

    def draw_timeout(self):
        self.timeout = random.uniform(*ELECTION_TIMEOUT_RANGE)

    def reset_timer(self):
        self.timer_ends_at = time.monotonic() + self.timeout

    def suspend(self, seconds):
        self.wakes_at = time.monotonic() + max(0, seconds)
        self.timer_ends_at = self.wakes_at + self.timeout

    def is_suspended(self):
        return time.monotonic() < self.wakes_at

    def wait_until(self, get_due_time):
        """Wait, without the lock, for a time that may move, and for the end of a suspension."""
        while True:
            remaining = max(get_due_time(), self.wakes_at) - time.monotonic()
            if remaining <= 0:
                return
            self.changed.wait(None if remaining == math.inf else remaining)

    # Threads

    def run_timer(self):
        with self.changed:
            while True:
                self.wait_until(lambda: self.role.timer_ends_at())
                self.role.on_timeout()

    def run_peer(self, peer):
        """Make the calls that the current role wants made to this peer, one at a time."""
        while True:
            with self.changed:
                self.wait_until(lambda: self.role.call_due_at(peer))
                caller = self.role
                call = caller.next_call(peer)
            reply = call.send(call.request)
            with self.changed:
                if reply is None or self.is_suspended():
                    continue
                self.observe_term(reply.term)
                # A reply means nothing to any role but the one that asked.
                if self.role is caller:
                    call.on_reply(peer, call.request, reply)
                    self.changed.notify_all()

    # Requests

    def grant_vote(self, request):
        self.observe_term(request.term)
        if request.term < self.term:
            return False
        if self.voted_for not in (None, request.candidate_id):
            return False
        if self.store.is_newer_than(request.last_log_index, request.last_log_term):
            return False
        self.vote_for(request.candidate_id)
        return True

    def accept_entries(self, request):
        self.observe_term(request.term)
        if request.term < self.term:
            return False
        self.role.on_leader_heard()
        self.leader_id = request.leader_id
        if not self.store.has(request.prev_log_index, request.prev_log_term):
            return False
        self.store.merge(request.prev_log_index, request.entries)
        # What lies beyond this request may be left from another leader.
        confirmed_index = request.prev_log_index + len(request.entries)
        self.store.commit_up_to(min(request.leader_commit, confirmed_index))
        self.changed.notify_all()
        return True

    def write(self, key, value, timeout):
        """Append at the leader, and tell whether this very entry was committed in time."""
        term = self.term
        index = self.role.append(key, value)

        def is_replaced():
            return not self.store.has(index, term)

        def is_decided():
            return self.store.commit_index >= index or is_replaced()

        decided = self.changed.wait_for(is_decided, timeout)
        return decided and not is_replaced()
