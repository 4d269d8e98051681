import logging
import random
import sys
import threading
import time
from collections.abc import Callable
from concurrent import futures
from functools import partial
from typing import Any

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as rpc

HEARTBEAT = 0.05
COMMIT_TIMEOUT = 2
OPTIONS = [("grpc.max_reconnect_backoff_ms", 300), ("grpc.initial_reconnect_backoff_ms", 100)]


class Server(rpc.ElectionsServicer):
    def __init__(self, my_id: int, addresses: dict[int, str]) -> None:
        self.my_id = my_id
        self.addresses = addresses
        self.majority = len(addresses) // 2 + 1
        self.term = 0
        self.state = "follower"
        self.voted_for: int | None = None
        self.leader: int | None = None
        self.votes = 0
        self.log = [pb.Entry(term=0)]  # a placeholder, so that entries count from 1
        self.commit_index = 0
        self.values: dict[str, str] = {}
        self.next_index: dict[int, int] = {}
        self.match_index: dict[int, int] = {}
        self.lock = threading.Condition()  # set_val waits on it for its entry
        self.sleep_until = 0.0
        self.new_timer()
        self.others = {
            i: rpc.ElectionsStub(grpc.insecure_channel(address, options=OPTIONS))
            for i, address in addresses.items()
            if i != my_id
        }

    def say_state(self) -> None:
        print(f"I am a {self.state}. Term: {self.term}")

    def new_timer(self) -> None:
        # Milestone 1: from your lab 6.
        self.timeout = random.uniform(0.15, 0.3)
        self.reset_timer()
        # End. Starter: pass

    def reset_timer(self) -> None:
        # Milestone 1: from your lab 6.
        self.deadline = time.monotonic() + self.timeout
        # End. Starter: pass

    def follow(self, term: int) -> None:
        # Milestone 1: from your lab 6.
        if term > self.term:
            self.term, self.voted_for, self.leader = term, None, None
            self.state = "follower"
            self.say_state()
        elif self.state != "follower":
            self.state = "follower"
            self.say_state()
        # End.

    def check_awake(self, context: grpc.ServicerContext) -> None:
        # Milestone 1: from your lab 6.
        if time.monotonic() < self.sleep_until:
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")
        # End. Starter: pass

    def request_vote(self, request: pb.Ballot, context: grpc.ServicerContext) -> pb.Answer:
        # Milestone 1: from your lab 6; also ask self.is_up_to_date.
        self.check_awake(context)
        with self.lock:
            if request.candidate_term > self.term:
                self.follow(request.candidate_term)
            yes = request.candidate_term == self.term and self.voted_for is None
            yes = yes and self.is_up_to_date(request)
            if yes:
                self.voted_for = request.candidate
                self.reset_timer()
                print("Voted for node", request.candidate)
            return pb.Answer(my_term=self.term, yes=yes)
        # End.

    def append_entries(self, request: pb.Beat, context: grpc.ServicerContext) -> pb.Answer:
        # Milestone 1: from your lab 6; self.store decides on success.
        self.check_awake(context)
        with self.lock:
            if request.leader_term < self.term:
                return pb.Answer(my_term=self.term, yes=False)
            if request.leader_term > self.term or self.state == "candidate":
                self.follow(request.leader_term)
            self.leader = request.leader
            self.reset_timer()
            return pb.Answer(my_term=self.term, yes=self.store(request))
        # End.

    def get_leader(self, request: pb.Void, context: grpc.ServicerContext) -> pb.Leader:
        # Milestone 1: from your lab 6.
        self.check_awake(context)
        print("Command from client: getleader")
        known = self.voted_for if self.leader is None else self.leader
        if known is None:
            return pb.Leader()
        print(known, self.addresses[known])
        return pb.Leader(id=known, address=self.addresses[known])
        # End.

    def suspend(self, request: pb.Period, context: grpc.ServicerContext) -> pb.Void:
        # Milestone 1: from your lab 6.
        self.check_awake(context)
        print("Command from client: suspend", request.seconds)
        print("Sleeping for", request.seconds, "seconds")
        self.sleep_until = time.monotonic() + request.seconds
        return pb.Void()
        # End.

    def elect(self) -> None:
        # Milestone 1: from your lab 6; pass each ballot to self.describe_log.
        self.state = "candidate"
        self.term += 1
        self.voted_for, self.leader, self.votes = self.my_id, None, 1
        print("The leader is dead")
        self.say_state()
        print("Voted for node", self.my_id)
        self.reset_timer()
        self.lead_if_elected()
        for i in self.others:
            ballot = pb.Ballot(candidate_term=self.term, candidate=self.my_id)
            self.describe_log(ballot)
            self.ask(self.others[i].request_vote, ballot, self.count, self.term)
        # End.

    def ask(self, method: Any, message: Any, then: Callable[..., None] | None, term: int) -> None:
        # Milestone 1: from your lab 6.
        def done(future: grpc.Future) -> None:
            try:
                answer = future.result()
            except (grpc.RpcError, grpc.FutureCancelledError):
                return
            with self.lock:
                if time.monotonic() < self.sleep_until:
                    return
                if answer.my_term > self.term:
                    self.follow(answer.my_term)
                    self.reset_timer()
                elif then:
                    then(answer, term)

        def show_errors(future: grpc.Future) -> None:  # gRPC would not print their traceback
            try:
                done(future)
            except Exception:
                logging.exception("cannot handle an answer")

        method.future(message, timeout=0.2).add_done_callback(show_errors)
        # End.

    def count(self, answer: pb.Answer, term: int) -> None:
        # Milestone 1: from your lab 6.
        if answer.yes and term == self.term and self.state == "candidate":
            self.votes += 1
            self.lead_if_elected()
        # End.

    def lead_if_elected(self) -> None:
        # Milestone 1: from your lab 6; a new leader calls self.reset_indexes.
        if self.votes >= self.majority:
            self.state, self.leader = "leader", self.my_id
            print("Votes received")
            self.say_state()
            self.next_beat = time.monotonic()
            self.reset_indexes()
        # End.

    def reset_indexes(self) -> None:
        """Call this on becoming the leader."""
        # Milestone 2: set next_index and match_index for every peer (R3).
        self.next_index = dict.fromkeys(self.others, len(self.log))
        self.match_index = dict.fromkeys(self.others, 0)
        # End. Starter: pass

    def replicate(self, peer: int, beat: pb.Beat) -> None:
        """Call this to send a heartbeat."""
        # Milestone 2: add the entries that this peer lacks, and the other fields (R3).
        beat.prev_index = self.next_index[peer] - 1
        beat.prev_term = self.log[beat.prev_index].term
        beat.entries.extend(self.log[beat.prev_index + 1 :])
        beat.commit = self.commit_index
        # End. Starter: pass
        then = partial(self.replicated, peer, beat)
        self.ask(self.others[peer].append_entries, beat, then, self.term)

    def replicated(self, peer: int, beat: pb.Beat, answer: pb.Answer, term: int) -> None:
        if term != self.term:
            return
        if answer.yes:
            # Milestone 2: note what the peer has now, and try to commit (R3, R4).
            self.match_index[peer] = beat.prev_index + len(beat.entries)
            self.next_index[peer] = self.match_index[peer] + 1
            self.commit_what_a_majority_has()
            # End. Starter: pass
        else:
            # Milestone 3: go back one entry for this peer (R8).
            self.match_index[peer] = 0
            self.next_index[peer] = max(1, beat.prev_index)
            # End. Starter: pass

    def commit_what_a_majority_has(self) -> None:
        # Milestone 2: find the index to commit (R4).
        index = sorted([len(self.log) - 1, *self.match_index.values()])[-self.majority]
        if self.log[index].term == self.term:
            self.commit(index)
        # End.

    def commit(self, index: int) -> None:
        # Milestone 2: apply the entries up to this index; self.lock.notify_all() (R5).
        while self.commit_index < index:
            self.commit_index += 1
            entry = self.log[self.commit_index]
            self.values[entry.key] = entry.value
        self.lock.notify_all()
        # End.

    def store(self, beat: pb.Beat) -> bool:
        """Call this for a heartbeat of the leader; it returns the reply's success."""
        # Milestone 3: refuse entries that do not fit onto this log (R7).
        if beat.prev_index >= len(self.log) or self.log[beat.prev_index].term != beat.prev_term:
            return False
        # End. Starter: pass
        # Milestone 2: add the entries (R9), and commit what the leader has (R5).
        for index, entry in enumerate(beat.entries, beat.prev_index + 1):
            if index >= len(self.log) or self.log[index].term != entry.term:
                self.log[index:] = [entry]
        self.commit(min(beat.commit, beat.prev_index + len(beat.entries)))
        # End. Starter: pass
        return True

    def describe_log(self, ballot: pb.Ballot) -> None:
        """Call this before a ballot is sent."""
        # Milestone 3: set last_index and last_term (R10).
        ballot.last_index, ballot.last_term = len(self.log) - 1, self.log[-1].term
        # End. Starter: pass

    def is_up_to_date(self, ballot: pb.Ballot) -> bool:
        """Call this before a vote is given."""
        # Milestone 3: compare the candidate's log with this one (R10).
        return (ballot.last_term, ballot.last_index) >= (self.log[-1].term, len(self.log) - 1)
        # End. Starter: return True

    def set_val(self, request: pb.Pair, context: grpc.ServicerContext) -> pb.Done:
        self.check_awake(context)
        with self.lock:
            leader = self.leader
            if self.state == "leader":
                # Milestone 2: append an entry, and self.lock.wait_for its commit (R2).
                index, term = len(self.log), self.term
                self.log.append(pb.Entry(term=term, key=request.key, value=request.value))
                self.commit_what_a_majority_has()
                done = self.lock.wait_for(lambda: self.commit_index >= index, COMMIT_TIMEOUT)
                return pb.Done(ok=done and self.log[index].term == term)
                # End.
        # Milestone 4: pass the request on to `leader` (R11).
        if leader is None:
            return pb.Done(ok=False)
        try:
            return self.others[leader].set_val(request, timeout=COMMIT_TIMEOUT + 1)
        except grpc.RpcError:
            return pb.Done(ok=False)
        # End.

    def get_val(self, request: pb.Key, context: grpc.ServicerContext) -> pb.Value:
        self.check_awake(context)
        # Milestone 2: return a pb.Value (R6).
        value = self.values.get(request.key)
        return pb.Value(ok=value is not None, value=value)
        # End.

    def run(self) -> None:
        while True:
            time.sleep(0.005)
            # Milestone 1: from your lab 6; send heartbeats with self.replicate.
            now = time.monotonic()
            if now < self.sleep_until:
                time.sleep(self.sleep_until - now)
                with self.lock:
                    self.reset_timer()
            with self.lock:
                now = time.monotonic()
                if self.state == "leader" and now >= self.next_beat:
                    self.next_beat = now + HEARTBEAT
                    for i in self.others:
                        self.replicate(i, pb.Beat(leader_term=self.term, leader=self.my_id))
                elif self.state == "candidate" and now >= self.deadline:
                    self.state = "follower"
                    self.say_state()
                    self.new_timer()
                elif self.state == "follower" and now >= self.deadline:
                    self.elect()
            # End. Starter: pass


def main() -> None:
    my_id = int(sys.argv[1])
    with open("config.conf") as f:
        rows = [line.split() for line in f if line.strip()]
    addresses = {int(i): f"{host}:{port}" for i, host, port in rows}
    handler = Server(my_id, addresses)
    server = grpc.server(futures.ThreadPoolExecutor(max_workers=20))
    rpc.add_ElectionsServicer_to_server(handler, server)
    server.add_insecure_port(addresses[my_id])
    # Milestone 1: from your lab 6.
    print(f"The server starts at {addresses[my_id]}")
    handler.say_state()
    # End. Starter: pass
    server.start()
    handler.reset_timer()
    try:
        handler.run()
    except KeyboardInterrupt:
        server.stop(0)


logging.basicConfig()  # without it, gRPC hides the exceptions of handlers
main()
