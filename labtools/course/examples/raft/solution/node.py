"""A node that takes part in Raft's leader election: python3 node.py ID

A node has one vote in a term, and a leader needs a majority. Any two majorities share a node, so no
term has two leaders. Every message carries its sender's term, so a node that is behind finds out.
"""

import logging
import os
import random
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as rpc
from grpc import ServicerContext as Context

ELECTION_TIMEOUT = (2, 4)  # s
HEARTBEAT = 0.5  # s
CALL_TIMEOUT = 1  # s
OPTIONS = [
    # By default gRPC waits up to two minutes before it tries a peer again that was down.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
    ("grpc.so_reuseport", 0),  # By default a second server would share the port.
    ("grpc.enable_http_proxy", 0),  # By default gRPC sends every call to $http_proxy.
]


class Node(rpc.RaftNodeServicer):
    def __init__(self, my_id: int, addresses: dict[int, str]) -> None:
        self.id = my_id
        self.majority = len(addresses) // 2 + 1
        self.peers = {
            peer: rpc.RaftNodeStub(grpc.insecure_channel(address, OPTIONS))
            for peer, address in addresses.items()
            if peer != my_id
        }
        self.lock = threading.Lock()  # Handlers, replies and the timer run in different threads.
        self.state = "follower"  # or "candidate", or "leader"
        self.term = 0
        self.voted_for: int | None = None  # in this term
        self.leader_id: int | None = None  # of this term
        self.votes: set[int] = set()  # A set, so that a repeated reply counts once.
        self.timeout = random.uniform(*ELECTION_TIMEOUT)
        # Points in time, by time.monotonic():
        self.deadline = 0.0
        self.next_heartbeat = 0.0
        self.suspended_until = 0.0

    def RequestVote(self, request: pb.RequestVoteArgs, context: Context) -> pb.RequestVoteResponse:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 1: self.observe the term, vote or refuse, and return the reply (R2, R4).
            self.observe(request.candidate_term)
            is_free = self.voted_for in (None, request.candidate_id)
            is_granted = request.candidate_term == self.term and is_free
            if is_granted:
                self.voted_for = request.candidate_id
                self.reset_timer()
            return pb.RequestVoteResponse(term=self.term, vote_result=is_granted)
            # End.

    def AppendEntries(
        self, request: pb.AppendEntriesArgs, context: Context
    ) -> pb.AppendEntriesResponse:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 1: self.observe the term, follow or refuse, and return the reply (R3, R4).
            self.observe(request.leader_term)
            is_accepted = request.leader_term == self.term
            if is_accepted:
                self.state = "follower"
                self.leader_id = request.leader_id
                self.reset_timer()
            return pb.AppendEntriesResponse(term=self.term, heartbeat_result=is_accepted)
            # End.

    def GetLeader(self, request: pb.GetLeaderArgs, context: Context) -> pb.GetLeaderResponse:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 4: return the reply (R9).
            return pb.GetLeaderResponse(leader_id=-1 if self.leader_id is None else self.leader_id)
            # End.

    def Suspend(self, request: pb.SuspendArgs, context: Context) -> pb.SuspendResponse:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 4: set self.suspended_until and self.deadline, and return the reply (R10).
            self.suspended_until = time.monotonic() + request.period
            self.deadline = self.suspended_until + self.timeout
            return pb.SuspendResponse()
            # End.

    def is_suspended(self) -> bool:
        return time.monotonic() < self.suspended_until

    def refuse_if_suspended(self, context: Context) -> None:
        if self.is_suspended():
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    def reset_timer(self) -> None:
        self.deadline = time.monotonic() + self.timeout

    def observe(self, term: int) -> None:
        """Act on the term of a request or a reply."""
        # Milestone 1: take a higher term, and become a follower without vote or leader (R1, R4).
        if term > self.term:
            if self.state != "follower":
                self.reset_timer()
            self.state = "follower"
            self.term = term
            self.voted_for = None
            self.leader_id = None
        # End.

    def start_election(self) -> None:
        # Milestone 2: stand in the next term, self.count_vote your own, and ask each peer (R5).
        self.state = "candidate"
        self.term += 1
        self.voted_for = self.id
        self.leader_id = None
        self.votes = set()
        self.reset_timer()
        self.count_vote(self.id, True)
        for peer in self.peers:
            self.request_vote(peer)
        # End.

    def count_vote(self, voter: int, is_granted: bool) -> None:
        # Milestone 3: count it while the election is on; with a majority, lead at once (R6).
        if is_granted and self.state == "candidate":
            self.votes.add(voter)
            if len(self.votes) >= self.majority:
                self.state = "leader"
                self.leader_id = self.id
                self.next_heartbeat = 0.0
        # End. Starter: pass

    def request_vote(self, peer: int) -> None:
        request = pb.RequestVoteArgs(candidate_id=self.id, candidate_term=self.term)
        method = self.peers[peer].RequestVote
        self.ask(method, request, lambda reply: self.count_vote(peer, reply.vote_result))

    def send_heartbeat(self, peer: int) -> None:
        request = pb.AppendEntriesArgs(leader_id=self.id, leader_term=self.term)
        self.ask(self.peers[peer].AppendEntries, request, lambda reply: None)

    def ask(self, method: Callable[..., Any], request: Any, then: Callable[[Any], None]) -> None:
        """Call a peer in a new thread, so that a silent peer delays nothing else."""
        asked_in = self.term

        def call() -> None:
            try:
                reply = method(request, CALL_TIMEOUT)
            except grpc.RpcError:
                return  # The next heartbeat or election is the retry.
            with self.lock:
                if not self.is_suspended():
                    # Milestone 3: observe its term; then(reply), if still in `asked_in` (R1, R6).
                    self.observe(reply.term)
                    if self.term == asked_in:
                        then(reply)
                    # End. Starter: pass

        threading.Thread(target=call, daemon=True).start()

    def tick(self, now: float) -> None:
        """Do what is due."""
        if self.state == "leader":
            # Milestone 3: when it is due, self.send_heartbeat to each peer (R7).
            if now >= self.next_heartbeat:
                self.next_heartbeat = now + HEARTBEAT
                for peer in self.peers:
                    self.send_heartbeat(peer)
            # End.
        elif now >= self.deadline:
            # Milestone 2: a follower calls self.start_election, and a candidate gives up (R5).
            if self.state == "follower":
                self.start_election()
            else:  # With their old timeouts, two candidates could split the vote for ever.
                self.state = "follower"
                self.timeout = random.uniform(*ELECTION_TIMEOUT)
                self.reset_timer()
            # End. Starter: pass


def main() -> None:
    logging.basicConfig()  # Without this, gRPC hides the exceptions of handlers.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # This turns off the log of gRPC's C core.
    lines = Path("nodes.conf").read_text("utf-8-sig", "replace").splitlines()
    addresses = {}
    for line in lines:
        if words := line.partition("#")[0].split():
            node_id, host, port = words
            addresses[int(node_id)] = f"{host}:{port}"
    node = Node(int(sys.argv[1]), addresses)
    server = grpc.server(ThreadPoolExecutor(16), options=OPTIONS)
    rpc.add_RaftNodeServicer_to_server(node, server)
    try:
        server.add_insecure_port(addresses[node.id])
    except RuntimeError:
        sys.exit(f"Cannot listen on {addresses[node.id]}. Is the port taken?")
    node.reset_timer()
    server.start()
    while True:
        time.sleep(0.005)
        with node.lock:
            if not node.is_suspended():
                node.tick(time.monotonic())


if __name__ == "__main__":
    main()
