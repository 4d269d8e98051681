"""Raft. Of an entry it knows only the term; committed entries leave through a queue.

One lock guards all state. Public methods and the two threads take it, and the other methods
expect it. Nothing here waits for the service, so the service may call in with its own lock held.
"""

import contextlib
import functools
import random
import threading
import time

import grpc
import raft_pb2
from console import say
from progress import Progress

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"

MIN_TIMEOUT = 0.15
MAX_TIMEOUT = 0.3
HEARTBEAT_INTERVAL = 0.05


class SuspendedError(Exception):
    """The server is suspended, and must not answer."""


class Raft:
    def __init__(self, own_id, network, term_file, log, committed_queue):
        self._id = own_id
        self._network = network
        self._term_file = term_file
        self._log = log
        self._committed_queue = committed_queue
        self._majority = (len(network.peer_ids) + 1) // 2 + 1

        self._lock = threading.Lock()
        self._timer_changed = threading.Condition(self._lock)
        self._reads_may_proceed = threading.Condition(self._lock)

        self._role = FOLLOWER
        self._leader_id = None
        self._leader_alive_until = 0
        self._suspended_until = 0
        self._timeout = random.uniform(MIN_TIMEOUT, MAX_TIMEOUT)
        self._deadline = 0  # Of a leader's next heartbeat, or else of the election timer.
        self._pre_votes = None  # A new set for each pre-vote, and None between them.
        self._votes = set()
        self._commit_index = 0
        self._progress = {}
        self._read_round = 0

    @property
    def _term(self):
        return self._term_file.term

    def announce(self):
        say(f"I am a {self._role}. Term: {self._term}")

    def start(self):
        with self._lock:
            if not self._is_suspended():
                self._reset_timer()
        threading.Thread(target=self._run_timer, daemon=True).start()
        threading.Thread(target=self._run_replies, daemon=True).start()

    # For the service

    def propose(self, entry):
        """Append the entry at a leader, and return its index and term. None: not the leader."""
        with self._awake():
            if self._role != LEADER:
                return None
            self._append_own(entry)
            return self._log.last_index, self._term

    def read_index(self, timeout):
        """The index that a fresh read must reflect. None: leadership was not confirmed."""
        with self._awake():
            if self._role != LEADER:
                return None
            term = self._term
            self._read_round += 1
            read_round = self._read_round
            self._replicate_to_all()
            settled = self._reads_may_proceed.wait_for(
                lambda: not self._leads(term) or self._may_read(read_round), timeout
            )
            if settled and self._leads(term):
                return self._commit_index
            return None

    def leader_and_vote(self):
        with self._awake():
            return self._leader_id, self._term_file.voted_for

    def suspend(self, seconds):
        with self._awake():
            say(f"Command from client: suspend {seconds}", f"Sleeping for {seconds} seconds")
            self._suspended_until = time.monotonic() + max(seconds, 0)
            self._pre_votes = None
            delay = 0 if self._role == LEADER else self._timeout
            self._set_deadline(self._suspended_until + delay)

    def require_awake(self):
        with self._awake():
            pass

    # For the peers

    def on_pre_vote(self, request):
        with self._awake():
            has_leader = self._role == LEADER or time.monotonic() < self._leader_alive_until
            would_vote = request.term > self._term and self._is_up_to_date(request)
            return raft_pb2.RequestVoteReply(term=self._term, result=would_vote and not has_leader)

    def on_request_vote(self, request):
        with self._awake():
            granted = self._is_free_to_vote(request) and self._is_up_to_date(request)
            if request.term > self._term:
                # Term and vote share one save.
                self._enter_term(request.term, request.candidate_id if granted else None)
            if granted:
                self._term_file.save(request.term, request.candidate_id)
                say(f"Voted for node {request.candidate_id}")
                self._reset_timer()
            return raft_pb2.RequestVoteReply(term=self._term, result=granted)

    def on_append_entries(self, request):
        with self._awake():
            if request.term < self._term:
                return raft_pb2.AppendEntriesReply(term=self._term, success=False)
            self._observe_term(request.term)
            if self._role != FOLLOWER:
                self._change_role(FOLLOWER)
            self._leader_id = request.leader_id
            fits = self._log.has(request.prev_log_index, request.prev_log_term)
            if fits:
                self._log.merge(request.prev_log_index + 1, request.entries)
                confirmed_index = request.prev_log_index + len(request.entries)
                self._commit_up_to(min(request.leader_commit, confirmed_index))
            # After the save, so that a slow disk does not use up the timeout.
            self._leader_alive_until = time.monotonic() + MIN_TIMEOUT
            self._reset_timer()
            return raft_pb2.AppendEntriesReply(term=self._term, success=fits)

    # Threads and time

    def _run_timer(self):
        while True:
            with self._lock:
                remaining = self._deadline - time.monotonic()
                if remaining > 0:
                    self._timer_changed.wait(remaining)
                else:
                    self._on_deadline()

    def _run_replies(self):
        while True:
            on_done, call = self._network.next_finished()
            with self._lock:
                if not self._is_suspended():
                    on_done(call)

    def _on_deadline(self):
        if self._role == LEADER:
            self._set_deadline(time.monotonic() + HEARTBEAT_INTERVAL)
            self._replicate_to_all()
        elif self._role == CANDIDATE:
            self._timeout = random.uniform(MIN_TIMEOUT, MAX_TIMEOUT)
            self._change_role(FOLLOWER)
            self._reset_timer()
        else:
            say("The leader is dead")
            self._start_pre_vote()

    def _set_deadline(self, deadline):
        if deadline < self._deadline:
            self._timer_changed.notify()
        self._deadline = deadline

    def _reset_timer(self):
        # Whatever restarts the timer also ends a pre-vote.
        self._pre_votes = None
        self._set_deadline(time.monotonic() + self._timeout)

    def _is_suspended(self):
        return time.monotonic() < self._suspended_until

    @contextlib.contextmanager
    def _awake(self):
        with self._lock:
            if self._is_suspended():
                raise SuspendedError
            yield

    # Terms and roles

    def _change_role(self, role):
        self._role = role
        self.announce()
        self._reads_may_proceed.notify_all()

    def _observe_term(self, term):
        if term > self._term:
            self._enter_term(term, None)

    def _enter_term(self, term, voted_for):
        self._term_file.save(term, voted_for)
        self._leader_id = None
        self._leader_alive_until = 0
        self._pre_votes = None
        if self._role != FOLLOWER:
            self._reset_timer()
        self._change_role(FOLLOWER)

    def _leads(self, term):
        return self._role == LEADER and self._term == term

    # Elections

    def _is_free_to_vote(self, request):
        if request.term != self._term:
            return request.term > self._term
        return self._term_file.voted_for in (None, request.candidate_id)

    def _is_up_to_date(self, request):
        own_end = (self._log.last_term, self._log.last_index)
        return (request.last_log_term, request.last_log_index) >= own_end

    def _canvass(self, rpc_name, term, on_done):
        request = raft_pb2.RequestVoteRequest(
            term=term,
            candidate_id=self._id,
            last_log_index=self._log.last_index,
            last_log_term=self._log.last_term,
        )
        for peer_id in self._network.peer_ids:
            self._network.send(peer_id, rpc_name, request, functools.partial(on_done, peer_id))

    def _start_pre_vote(self):
        """Raise the term only if a majority would vote, so as not to depose a working leader."""
        self._reset_timer()
        self._pre_votes = set()
        on_done = functools.partial(self._on_pre_vote_done, self._pre_votes)
        self._canvass("PreVote", self._term + 1, on_done)
        self._count_pre_vote(self._id)

    def _on_pre_vote_done(self, pre_votes, peer_id, call):
        if call.exception() is not None:
            # A peer without this RPC has no objection, and decides in the election.
            granted = call.code() == grpc.StatusCode.UNIMPLEMENTED
        else:
            reply = call.result()
            granted = reply.result
            # A grant may echo the proposed term, which has not begun yet.
            if not granted:
                self._observe_term(reply.term)
        if granted and pre_votes is self._pre_votes:
            self._count_pre_vote(peer_id)

    def _count_pre_vote(self, voter_id):
        self._pre_votes.add(voter_id)
        if len(self._pre_votes) >= self._majority:
            self._start_election()

    def _start_election(self):
        self._term_file.save(self._term + 1, self._id)
        self._leader_id = None
        self._votes = set()
        self._change_role(CANDIDATE)
        say(f"Voted for node {self._id}")
        self._reset_timer()
        self._canvass("RequestVote", self._term, functools.partial(self._on_vote_done, self._term))
        self._count_vote(self._id)

    def _on_vote_done(self, term, peer_id, call):
        if call.exception() is not None:
            return
        reply = call.result()
        self._observe_term(reply.term)
        is_running = self._role == CANDIDATE and time.monotonic() < self._deadline
        if reply.result and is_running and self._term == term:
            self._count_vote(peer_id)

    def _count_vote(self, voter_id):
        self._votes.add(voter_id)
        if len(self._votes) >= self._majority:
            say("Votes received")
            self._take_office()

    def _take_office(self):
        self._leader_id = self._id
        next_index = self._log.last_index + 1
        self._progress = {peer_id: Progress(next_index) for peer_id in self._network.peer_ids}
        self._change_role(LEADER)
        # The empty entry commits those of earlier terms, and so makes reads possible.
        self._append_own(raft_pb2.Entry())
        self._set_deadline(time.monotonic() + HEARTBEAT_INTERVAL)

    # Replication

    def _append_own(self, entry):
        entry.term = self._term
        self._log.append(entry)
        self._replicate_to_all()
        self._advance_commit()

    def _replicate_to_all(self):
        for peer_id in self._network.peer_ids:
            self._replicate_to(peer_id)

    def _replicate_to(self, peer_id):
        progress = self._progress[peer_id]
        previous_index = progress.next_index - 1
        request = raft_pb2.AppendEntriesRequest(
            term=self._term,
            leader_id=self._id,
            prev_log_index=previous_index,
            prev_log_term=self._log.term_at(previous_index),
            entries=progress.next_batch(self._log),
            leader_commit=self._commit_index,
        )
        on_done = functools.partial(self._on_append_done, peer_id, request, self._read_round)
        self._network.send(peer_id, "AppendEntries", request, on_done)

    def _on_append_done(self, peer_id, request, read_round, call):
        if call.exception() is not None:
            return
        reply = call.result()
        self._observe_term(reply.term)
        if not self._leads(request.term):
            return
        progress = self._progress[peer_id]
        progress.answered_round = max(progress.answered_round, read_round)
        if reply.success:
            is_news = progress.note_success(request)
            self._advance_commit()
        else:
            is_news = progress.note_refusal(request)
        self._reads_may_proceed.notify_all()
        if is_news and progress.next_index <= self._log.last_index:
            self._replicate_to(peer_id)

    def _advance_commit(self):
        match_indexes = [progress.match_index for progress in self._progress.values()]
        match_indexes.append(self._log.last_index)
        match_indexes.sort(reverse=True)
        majority_index = match_indexes[self._majority - 1]
        if self._log.term_at(majority_index) == self._term:
            self._commit_up_to(majority_index)

    def _commit_up_to(self, index):
        while self._commit_index < index:
            self._commit_index += 1
            entry = self._log.entry_at(self._commit_index)
            self._committed_queue.put((self._commit_index, entry))

    def _may_read(self, read_round):
        if self._log.term_at(self._commit_index) != self._term:
            return False
        answers = sum(peer.answered_round >= read_round for peer in self._progress.values())
        return answers + 1 >= self._majority
