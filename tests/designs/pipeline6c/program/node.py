"""The rules of Raft: roles, timer, votes, commits, and the waits of clients."""

import enum
import functools
import random
import threading
import time

import raft_pb2
from pipeline import Pipeline
from store import Store

ELECTION_TIMEOUTS = (0.150, 0.300)  # s
HEARTBEAT_INTERVAL = 0.050  # s
WRITE_TIMEOUT = 2.5  # s
READ_TIMEOUT = 1.5  # s


class Role(enum.Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


def say(line):
    print(line, flush=True)


class Node:
    """One lock guards all state, and nobody holds it while waiting for the disk or a peer.

    The timer and the callbacks (`on_...`) take the lock. All other callers must hold it.
    """

    def __init__(self, own_id, journal, peers):
        self.id = own_id
        self.journal = journal
        self.wal = journal.wal
        self.peers = peers
        self.majority = (len(peers.ids) + 1) // 2 + 1
        self.lock = threading.Lock()
        self.timer_changed = threading.Condition(self.lock)
        self.news_for_clients = threading.Condition(self.lock)
        self.role = Role.FOLLOWER
        self.leader_id = None
        self.voters = set()
        self.pipeline = None  # Only a leader has one.
        self.store = Store()
        self.commit_index = 0
        self.results = {}  # (index, term) of an awaited entry -> its result, or None so far
        self.timeout = random.uniform(*ELECTION_TIMEOUTS)
        self.deadline = 0.0
        self.suspended_until = None

    def start(self):
        self.reset_timer()
        self.wal.start(self.on_synced)
        self.peers.start()
        threading.Thread(target=self.run_timer, daemon=True).start()

    # Roles and terms

    def announce(self):
        say(f"I am a {self.role.value}. Term: {self.journal.term}")

    def become_follower(self):
        if self.role is not Role.FOLLOWER:
            self.reset_timer()
        self.role = Role.FOLLOWER
        self.pipeline = None
        self.announce()
        self.news_for_clients.notify_all()

    def become_candidate(self):
        say("The leader is dead")
        self.journal.set_ballot(self.journal.term + 1, self.id)
        self.role = Role.CANDIDATE
        self.leader_id = None
        self.voters = set()
        self.reset_timer()
        self.announce()
        say(f"Voted for node {self.id}")

    def become_leader(self):
        say("Votes received")
        self.role = Role.LEADER
        self.leader_id = self.id
        self.announce()
        self.pipeline = Pipeline(self)
        # Entries of earlier terms are committed only together with one of this term.
        self.journal.append(raft_pb2.Entry(term=self.journal.term))
        self.pipeline.fill_windows()
        self.deadline = time.monotonic() + HEARTBEAT_INTERVAL
        self.timer_changed.notify()

    def observe_term(self, term):
        if term > self.journal.term:
            self.journal.set_ballot(term, None)
            self.leader_id = None
            self.become_follower()

    def is_candidate_of(self, term):
        return self.role is Role.CANDIDATE and self.journal.term == term

    def is_leader_of(self, term):
        return self.role is Role.LEADER and self.journal.term == term

    def presumed_leader(self):
        return self.journal.vote if self.leader_id is None else self.leader_id

    # The timer

    @property
    def suspended(self):
        return self.suspended_until is not None

    def suspend(self, seconds):
        self.suspended_until = time.monotonic() + seconds
        self.timer_changed.notify()

    def reset_timer(self):
        self.deadline = time.monotonic() + self.timeout

    def run_timer(self):
        while True:
            with self.lock:
                if not self.tick():
                    continue
                term = self.journal.term
                ticket = self.wal.last_ticket
            # Until its vote is on disk, a candidate neither asks for votes nor counts its own.
            self.wal.wait(ticket)
            with self.lock:
                if self.is_candidate_of(term) and not self.suspended:
                    self.ask_for_votes()

    def tick(self):
        """Wait for the timer or act on it, and return whether an election has begun."""
        now = time.monotonic()
        due = self.suspended_until if self.suspended else self.deadline
        if now < due:
            self.timer_changed.wait(min(due - now, threading.TIMEOUT_MAX))
        elif self.suspended:
            self.wake_up()
        elif self.role is Role.LEADER:
            self.deadline = now + HEARTBEAT_INTERVAL
            self.pipeline.send_heartbeats()
        elif self.role is Role.CANDIDATE:
            self.timeout = random.uniform(*ELECTION_TIMEOUTS)
            self.become_follower()
        else:
            self.become_candidate()
            return True
        return False

    def wake_up(self):
        self.suspended_until = None
        if self.role is Role.LEADER:
            self.deadline = time.monotonic()
            self.advance_commit()
        else:
            self.reset_timer()

    # Elections

    def ask_for_votes(self):
        self.reset_timer()  # A slow disk must not use up the time for the election.
        request = raft_pb2.RequestVoteRequest(
            term=self.journal.term,
            candidate_id=self.id,
            last_log_index=self.journal.last_index,
            last_log_term=self.journal.last_term,
        )
        for peer_id in self.peers.ids:
            on_reply = functools.partial(self.on_vote_reply, request.term, peer_id)
            self.peers.send(peer_id, "RequestVote", request, on_reply)
        self.count_vote(self.id)

    def on_vote_reply(self, election_term, peer_id, reply):
        with self.lock:
            if reply is None or self.suspended:
                return
            self.observe_term(reply.term)
            if reply.result and self.is_candidate_of(election_term):
                self.count_vote(peer_id)

    def count_vote(self, voter_id):
        self.voters.add(voter_id)
        if len(self.voters) >= self.majority:
            self.become_leader()

    def consider_vote(self, request):
        self.observe_term(request.term)
        if request.term < self.journal.term:
            return False
        if self.journal.vote not in (None, request.candidate_id):
            return False
        own_log_end = (self.journal.last_term, self.journal.last_index)
        if (request.last_log_term, request.last_log_index) < own_log_end:
            return False
        self.journal.set_ballot(request.term, request.candidate_id)
        self.reset_timer()
        say(f"Voted for node {request.candidate_id}")
        return True

    # Replication

    def accept_entries(self, request):
        self.observe_term(request.term)
        if request.term < self.journal.term:
            return False
        if self.role is not Role.FOLLOWER:
            self.become_follower()
        self.leader_id = request.leader_id
        self.reset_timer()
        if not self.journal.has(request.prev_log_index, request.prev_log_term):
            return False
        self.journal.merge(request.prev_log_index, list(request.entries))
        confirmed_index = request.prev_log_index + len(request.entries)
        self.commit(min(request.leader_commit, confirmed_index))
        return True

    def on_append_reply(self, sent, reply):
        with self.lock:
            is_lost = reply is None or self.suspended
            if not is_lost:
                self.observe_term(reply.term)
            if not self.is_leader_of(sent.term):
                return
            if is_lost:
                self.pipeline.note_lost(sent)
                return
            self.pipeline.note_reply(sent, reply.success)
            self.advance_commit()
            self.pipeline.fill_window(sent.peer_id)
            self.news_for_clients.notify_all()

    def on_synced(self):
        with self.lock:
            if self.role is Role.LEADER and not self.suspended:
                self.advance_commit()

    def advance_commit(self):
        self.commit(self.pipeline.committable_index())

    def commit(self, index):
        """Commit and apply up to `index`, so the store is never behind the commit index."""
        if index <= self.commit_index:
            return
        while self.commit_index < index:
            self.commit_index += 1
            entry = self.journal.entry_at(self.commit_index)
            swapped = self.store.apply(entry)
            position = (self.commit_index, entry.term)
            if position in self.results:
                self.results[position] = swapped
        self.news_for_clients.notify_all()

    # Clients. The waits release the lock.

    def propose(self, entry):
        """Return whether the leader's new entry swapped, or None if its outcome is unknown."""
        entry.term = self.journal.term
        index = self.journal.append(entry)
        position = (index, entry.term)
        self.results[position] = None
        self.pipeline.fill_windows()
        self.news_for_clients.wait_for(lambda: self.commit_index >= index, WRITE_TIMEOUT)
        return self.results.pop(position)

    def confirm_read(self):
        """Return whether the store now has every write that succeeded before this call."""
        if self.role is not Role.LEADER:
            return False
        pipeline = self.pipeline
        read_round = pipeline.begin_read_round()
        self.news_for_clients.wait_for(
            lambda: self.pipeline is not pipeline or pipeline.confirms(read_round), READ_TIMEOUT
        )
        return self.pipeline is pipeline and pipeline.confirms(read_round)
