"""Raft itself: elections, replication and confirmed reads.

One lock guards all state. The two threads that begin here, `run_timer` and `carry_call`, take it
themselves; every other method expects its caller to hold it.
"""

import functools
import random
import threading
import time
import traceback

import raft_pb2
from disk import Log, TermFile, make_directory
from peer import Peer, Progress
from store import Store

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"

HEARTBEAT_PERIOD = 0.05
WRITE_WAIT = 2.0
READ_WAIT = 1.5
BATCH_ENTRIES = 128
BATCH_BYTES = 256 * 1024


def say(line):
    print(line, flush=True)


def draw_timeout():
    return random.uniform(0.15, 0.3)


class Node:
    def __init__(self, own_id, addresses, directory):
        self.id = own_id
        self.peers = {
            peer_id: Peer(peer_id, address)
            for peer_id, address in addresses.items()
            if peer_id != own_id
        }
        self.majority = len(addresses) // 2 + 1

        make_directory(directory)
        self.term_file = TermFile(directory)
        self.term, self.voted_for = self.term_file.saved
        self.log = Log(directory)

        self.role = FOLLOWER
        self.leader_id = None
        self.voters = set()
        self.store = Store()
        self.commit_index = 0  # Entries are applied as soon as they are committed.
        self.results = {}  # by (index, term), for the writes that clients wait for
        self.read_count = 0

        self.lock = threading.Lock()
        self.timer_moved = threading.Condition(self.lock)
        self.news_for_clients = threading.Condition(self.lock)
        self.timeout = draw_timeout()
        self.deadline = 0.0  # of the timeout, the next heartbeat, or the suspension
        self.suspended = False
        self.stopped = False

    # The timer

    def start(self):
        self.become(FOLLOWER)
        self.reset_timer()
        threading.Thread(target=self.run_timer, daemon=True).start()

    def stop(self):
        self.stopped = True
        self.suspended = True
        self.timer_moved.notify()

    def suspend(self, seconds):
        self.suspended = True
        self.set_timer(seconds)

    def set_timer(self, seconds):
        self.deadline = time.monotonic() + seconds
        self.timer_moved.notify()

    def reset_timer(self):
        self.set_timer(self.timeout)

    def run_timer(self):
        with self.lock:
            while not self.stopped:
                remaining = self.deadline - time.monotonic()
                if remaining > 0:
                    self.timer_moved.wait(remaining)
                else:
                    self.on_timer()

    def on_timer(self):
        if self.role == LEADER:
            self.suspended = False
            self.send_heartbeats()
        elif self.suspended:
            self.suspended = False
            self.reset_timer()
        elif self.role == CANDIDATE:
            self.timeout = draw_timeout()
            self.step_down()
        else:
            say("The leader is dead")
            self.start_election()

    # Calls to peers

    def send(self, peer, rpc_name, request, on_reply):
        peer.open_calls += 1
        peer.pool.submit(self.carry_call, peer, rpc_name, request, on_reply)

    def carry_call(self, peer, rpc_name, request, on_reply):
        with self.lock:
            wanted = not self.suspended
        reply = peer.call(rpc_name, request) if wanted else None
        with self.lock:
            peer.open_calls -= 1
            if reply is None or self.suspended:
                return
            try:
                self.observe_term(reply.term)
                self.save_term_and_vote()
                # A reply says nothing about any term but that of its request.
                if request.term == self.term:
                    on_reply(peer, request, reply)
            except Exception:
                traceback.print_exc()  # The pool would hide it.

    # Terms and elections

    def become(self, role):
        self.role = role
        say(f"I am a {role}. Term: {self.term}")
        self.news_for_clients.notify_all()

    def step_down(self):
        self.become(FOLLOWER)
        self.reset_timer()

    def observe_term(self, term):
        """Adopt a higher term. The caller saves it, together with any vote that follows."""
        if term <= self.term:
            return
        self.term = term
        self.voted_for = None
        self.leader_id = None
        if self.role == FOLLOWER:
            self.become(FOLLOWER)  # Its timer runs on.
        else:
            self.step_down()

    def save_term_and_vote(self):
        self.term_file.save(self.term, self.voted_for)

    def vote_for(self, candidate_id):
        self.voted_for = candidate_id
        self.save_term_and_vote()
        say(f"Voted for node {candidate_id}")
        self.reset_timer()

    def start_election(self):
        self.term += 1
        self.leader_id = None
        self.voters = set()
        self.become(CANDIDATE)
        self.vote_for(self.id)
        request = raft_pb2.RequestVoteRequest(
            term=self.term,
            candidate_id=self.id,
            last_log_index=self.log.last_index,
            last_log_term=self.log.last_term,
        )
        for peer in self.peers.values():
            self.send(peer, "RequestVote", request, self.on_vote_reply)
        self.count_vote(self.id)

    def on_vote_request(self, request):
        self.observe_term(request.term)
        free = self.voted_for in (None, request.candidate_id)
        own_end = (self.log.last_term, self.log.last_index)
        up_to_date = (request.last_log_term, request.last_log_index) >= own_end
        granted = request.term == self.term and free and up_to_date
        if granted:
            self.vote_for(request.candidate_id)
        else:
            self.save_term_and_vote()
        return raft_pb2.RequestVoteReply(term=self.term, result=granted)

    def on_vote_reply(self, peer, _request, reply):
        if self.role == CANDIDATE and reply.result:
            self.count_vote(peer.id)

    def count_vote(self, voter_id):
        self.voters.add(voter_id)
        if len(self.voters) >= self.majority:
            say("Votes received")
            self.take_lead()

    def take_lead(self):
        self.leader_id = self.id
        self.become(LEADER)
        for peer in self.peers.values():
            peer.progress = Progress(self.log.last_index + 1)
        # The empty entry commits those of earlier terms, and lets reads be confirmed.
        self.log.append([raft_pb2.Entry(term=self.term)])
        self.commit_by_majority()
        self.send_heartbeats()

    # The follower's side of replication

    def on_append_request(self, request):
        if request.term < self.term:
            return raft_pb2.AppendEntriesReply(term=self.term, success=False)
        self.observe_term(request.term)
        self.save_term_and_vote()
        if self.role != FOLLOWER:
            self.step_down()
        self.leader_id = request.leader_id
        if self.log.has(request.prev_log_index, request.prev_log_term):
            reply = self.accept_entries(request)
        else:
            reply = self.refuse_entries(request.prev_log_index)
        # Last, so that a slow disk does not use up the timeout.
        self.reset_timer()
        return reply

    def accept_entries(self, request):
        self.log.merge(request.prev_log_index, list(request.entries))
        confirmed_index = request.prev_log_index + len(request.entries)
        self.commit_up_to(min(request.leader_commit, confirmed_index))
        return raft_pb2.AppendEntriesReply(term=self.term, success=True)

    def refuse_entries(self, prev_index):
        reply = raft_pb2.AppendEntriesReply(term=self.term, success=False)
        if prev_index > self.log.last_index:
            reply.log_length = self.log.last_index
        else:
            reply.conflict_term = self.log.term_at(prev_index)
            reply.conflict_index = self.log.count_up_to_term(reply.conflict_term - 1) + 1
        return reply

    # The leader's side of replication

    def send_heartbeats(self):
        self.set_timer(HEARTBEAT_PERIOD)
        for peer in self.peers.values():
            self.send_entries(peer)

    def send_early(self, peer):
        """Send between two heartbeats. A peer with many open calls waits for the next one."""
        if not peer.busy:
            self.send_entries(peer)

    def send_entries(self, peer):
        prev_index = peer.progress.next_index - 1
        entries = self.log.batch_from(prev_index + 1, BATCH_ENTRIES, BATCH_BYTES)
        request = raft_pb2.AppendEntriesRequest(
            term=self.term,
            leader_id=self.id,
            prev_log_index=prev_index,
            prev_log_term=self.log.term_at(prev_index),
            entries=entries,
            leader_commit=self.commit_index,
        )
        peer.progress.sent_index = prev_index + len(entries)
        on_reply = functools.partial(self.on_append_reply, self.read_count)
        self.send(peer, "AppendEntries", request, on_reply)

    def on_append_reply(self, earlier_reads, peer, request, reply):
        if self.role != LEADER:
            return
        progress = peer.progress
        if earlier_reads > progress.answered_read:
            progress.answered_read = earlier_reads
            self.news_for_clients.notify_all()
        if reply.success:
            progress.advance(request)
            self.commit_by_majority()
            if progress.sent_index <= progress.match_index < self.log.last_index:
                self.send_early(peer)
        elif progress.back_up(request, reply, self.log):
            self.send_early(peer)

    def commit_by_majority(self):
        match_indexes = [peer.progress.match_index for peer in self.peers.values()]
        match_indexes.append(self.log.last_index)
        match_indexes.sort(reverse=True)
        majority_index = match_indexes[self.majority - 1]
        if self.log.term_at(majority_index) == self.term:
            self.commit_up_to(majority_index)

    def commit_up_to(self, index):
        while self.commit_index < index:
            self.commit_index += 1
            entry = self.log.entry_at(self.commit_index)
            result = self.store.apply(entry)
            ticket = (self.commit_index, entry.term)
            if ticket in self.results:
                self.results[ticket] = result
            self.news_for_clients.notify_all()

    # Clients of the leader. Both methods release the lock while they wait.

    def write(self, entry):
        """Return whether the entry has swapped, or None if its outcome is unknown."""
        entry.term = self.term
        self.log.append([entry])
        index = self.log.last_index
        # With the term in the ticket, an entry that replaces this one gives it no result.
        ticket = (index, entry.term)
        self.results[ticket] = None
        self.commit_by_majority()
        for peer in self.peers.values():
            self.send_early(peer)
        self.news_for_clients.wait_for(lambda: self.commit_index >= index, WRITE_WAIT)
        return self.results.pop(ticket)

    def confirm_read(self):
        """Return whether the store now has every write that had succeeded before this call."""
        term = self.term
        self.read_count += 1
        read_number = self.read_count
        for peer in self.peers.values():
            self.send_early(peer)
        self.news_for_clients.wait_for(
            lambda: self.term != term or self.may_confirm(read_number), READ_WAIT
        )
        return self.term == term and self.may_confirm(read_number)

    def may_confirm(self, read_number):
        answers = sum(peer.progress.answered_read >= read_number for peer in self.peers.values())
        committed_in_term = self.log.term_at(self.commit_index) == self.term
        return committed_in_term and answers + 1 >= self.majority
