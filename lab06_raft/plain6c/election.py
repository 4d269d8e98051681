"""A server that takes part in Raft's leader election (Raft paper, §5.2): python3 server.py ID

A follower that hears from no leader begins a new term and asks for votes. A server has one vote in
a term, and a leader needs a majority. Any two majorities share a server, so no term has two
leaders. Every message carries its sender's term, so a server that is behind finds out.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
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

HEARTBEAT = 0.05  # s
CALL_TIMEOUT = 1  # s
# By default gRPC waits up to two minutes before it tries a peer again that was down.
OPTIONS = [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 100)]
OPTIONS += [("grpc.so_reuseport", 0)]  # By default a second server would share the port.
OPTIONS += [("grpc.enable_http_proxy", 0)]  # By default gRPC sends every call to $http_proxy.


class Server(rpc.RaftServicer):
    def __init__(self, my_id: int, addresses: dict[int, str]) -> None:
        self.id, self.addresses = my_id, addresses
        self.majority = len(addresses) // 2 + 1
        self.peers = {
            peer: rpc.RaftStub(grpc.insecure_channel(address, OPTIONS))
            for peer, address in addresses.items()
            if peer != my_id
        }
        self.lock = threading.RLock()  # Handlers, replies and the timer hold it while they work.
        self.state = "follower"  # or "candidate", or "leader"
        self.current_term = 0
        self.voted_for: int | None = None  # in this term
        self.leader_id: int | None = None  # of this term
        self.votes: set[int] = set()  # the servers that have voted for this candidate
        self.timeout = 0.0  # s
        self.deadline = self.next_heartbeat = self.suspended_until = 0.0  # by time.monotonic()

    # What other servers and clients call

    def RequestVote(self, request: pb.RequestVoteRequest, context: Context) -> pb.RequestVoteReply:
        """Answer a candidate.

        In milestone 1, the first candidate of a term gets the vote, also server 0 (R4):
        >>> from unittest.mock import Mock
        >>> server = Server(1, dict.fromkeys(range(3), "nowhere"))
        >>> def vote(term, candidate):
        ...     request = pb.RequestVoteRequest(term=term, candidate_id=candidate)
        ...     reply = server.RequestVote(request, Mock())
        ...     return reply.term, reply.result
        >>> vote(term=1, candidate=0), vote(term=1, candidate=2)
        ((1, True), (1, False))

        A new term brings a new vote, and a stale term gets none (R3):
        >>> vote(term=2, candidate=2), vote(term=1, candidate=2)
        ((2, True), (2, False))
        """
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 1: self.observe the term, vote or refuse, and return the reply (R4).
            self.observe(request.term)
            is_free = self.voted_for in (None, request.candidate_id)
            result = request.term == self.current_term and is_free
            if result:
                self.vote_for(request.candidate_id)
            return pb.RequestVoteReply(term=self.current_term, result=result)
            # End.

    def AppendEntries(
        self, request: pb.AppendEntriesRequest, context: Context
    ) -> pb.AppendEntriesReply:
        """Answer a leader's heartbeat.

        In milestone 1, a candidate follows the leader of its term, and keeps its vote (R4, R5):
        >>> from unittest.mock import Mock
        >>> server = Server(1, dict.fromkeys(range(3), "nowhere"))
        >>> server.state, server.current_term, server.voted_for = "candidate", 2, 1
        >>> reply = server.AppendEntries(pb.AppendEntriesRequest(term=2, leader_id=0), Mock())
        >>> reply.success, server.state, server.leader_id, server.voted_for is not None
        (True, 'follower', 0, True)

        A stale leader is refused (R3):
        >>> reply = server.AppendEntries(pb.AppendEntriesRequest(term=1, leader_id=2), Mock())
        >>> reply.success, reply.term, server.leader_id
        (False, 2, 0)

        From milestone 2 on, an accepted heartbeat resets the timer (R7):
        >>> server.timeout, server.deadline = 0.3, 0.0
        >>> reply = server.AppendEntries(pb.AppendEntriesRequest(term=2, leader_id=0), Mock())
        >>> server.deadline > 0
        True
        """
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 1: self.observe the term; follow and reset the timer, or refuse (R5, R7).
            self.observe(request.term)
            success = request.term == self.current_term
            if success:
                if self.state != "follower":
                    self.become("follower")
                self.leader_id = request.leader_id
                self.reset_timer()
            return pb.AppendEntriesReply(term=self.current_term, success=success)
            # End.

    def GetLeader(self, request: pb.GetLeaderRequest, context: Context) -> pb.GetLeaderReply:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 4: return the reply (R11), and print the lines of R13.
            print("Command from client: getleader")
            known = self.voted_for if self.leader_id is None else self.leader_id
            if known is None:
                return pb.GetLeaderReply()
            print(known, self.addresses[known])
            return pb.GetLeaderReply(leader_id=known, address=self.addresses[known])
            # End.

    def Suspend(self, request: pb.SuspendRequest, context: Context) -> pb.SuspendReply:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 4: set self.suspended_until and self.deadline (R12); print as in R13.
            print(f"Command from client: suspend {request.period}")
            print(f"Sleeping for {request.period} seconds")
            self.suspended_until = time.monotonic() + request.period
            self.deadline = self.suspended_until + self.timeout
            return pb.SuspendReply()
            # End.

    def is_suspended(self) -> bool:
        return time.monotonic() < self.suspended_until

    def refuse_if_suspended(self, context: Context) -> None:
        if self.is_suspended():
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    # Terms, votes and states

    def become(self, state: str) -> None:
        self.state = state
        print(f"I am a {state}. Term: {self.current_term}")

    def observe(self, term: int) -> None:
        """Act on the term of a request or a reply.

        In milestone 1, only a higher term changes anything (R3):
        >>> server = Server(1, dict.fromkeys(range(3), "nowhere"))
        >>> server.state, server.current_term = "leader", 2
        >>> server.voted_for = server.leader_id = 1
        >>> server.observe(2)
        >>> server.state, server.current_term, server.voted_for, server.leader_id
        ('leader', 2, 1, 1)
        >>> server.observe(5)
        >>> server.state, server.current_term, server.voted_for, server.leader_id
        ('follower', 5, None, None)
        """
        # Milestone 1: take a higher term, and become a follower without vote or leader (R3).
        if term > self.current_term:
            if self.state != "follower":
                self.reset_timer()
            self.current_term, self.voted_for, self.leader_id = term, None, None
            self.become("follower")
        # End.

    def vote_for(self, candidate: int) -> None:
        # Milestone 1: note the vote, print it (R13), and reset the timer.
        self.voted_for = candidate
        print(f"Voted for node {candidate}")
        self.reset_timer()
        # End.

    def start_election(self) -> None:
        """Become a candidate of the next term, and vote for this server.

        The vote that it gives in milestone 2 makes a lone server the leader in milestone 3 (R10):
        >>> server = Server(0, {0: "nowhere"})
        >>> server.start_election()
        >>> server.current_term, server.voted_for, server.state
        (1, 0, 'leader')
        """
        # Milestone 2: begin a term; self.count_vote its own vote; self.request_vote of peers (R6).
        print("The leader is dead")
        self.current_term += 1
        self.leader_id, self.votes = None, set()
        self.become("candidate")
        self.vote_for(self.id)
        self.count_vote(self.id, True)
        for peer in self.peers:
            self.request_vote(peer)
        # End.

    def count_vote(self, voter: int, is_granted: bool) -> None:
        """Act on a server's answer to this candidate.

        In milestone 3, three of five servers are a majority, with the candidate itself (R6, R8):
        >>> from unittest.mock import Mock
        >>> server = Server(1, dict.fromkeys(range(5), "nowhere"))
        >>> server.state, server.votes, server.ask = "candidate", {1}, Mock()
        >>> def state_after(voters, is_granted):
        ...     for voter in voters:
        ...         server.count_vote(voter, is_granted)
        ...     return server.state
        >>> state_after([0, 2], False), state_after([3, 4], True)
        ('candidate', 'leader')

        Votes that come after the election has ended do not count:
        >>> server.state, server.votes = "follower", {1}
        >>> state_after([3, 4], True)
        'follower'
        """
        # Milestone 3: count it while the election is on; with a majority, self.lead (R8).
        if is_granted and self.state == "candidate":
            self.votes.add(voter)
            if len(self.votes) >= self.majority:
                self.lead()
        # End. Starter: pass

    def lead(self) -> None:
        # Milestone 3: become the leader, whose first heartbeat is due at once (R8, R13).
        print("Votes received")
        self.leader_id, self.next_heartbeat = self.id, 0.0
        self.become("leader")
        # End.

    # Calls to peers

    def request_vote(self, peer: int) -> None:
        request = pb.RequestVoteRequest(term=self.current_term, candidate_id=self.id)
        self.ask(self.peers[peer].RequestVote, request, lambda it: self.count_vote(peer, it.result))

    def append_entries(self, peer: int) -> None:
        request = pb.AppendEntriesRequest(term=self.current_term, leader_id=self.id)
        self.ask(self.peers[peer].AppendEntries, request, lambda reply: None)

    def ask(self, method: Callable[..., Any], request: Any, then: Callable[[Any], None]) -> None:
        """Call a peer in a new thread, so that a silent peer delays nothing else.

        In milestone 3, a candidate of term 2 gets a vote of this term, and one of term 1 (R8):
        >>> from unittest.mock import Mock, patch
        >>> server = Server(1, dict.fromkeys(range(3), "nowhere"))
        >>> server.state, server.current_term = "candidate", 2
        >>> def is_passed_on(request_term, reply_term):
        ...     reply = pb.RequestVoteReply(term=reply_term, result=request_term == reply_term)
        ...     method, then = Mock(return_value=reply), Mock()
        ...     with patch("threading.Thread.start", threading.Thread.run):  # It calls at once.
        ...         server.ask(method, pb.RequestVoteRequest(term=request_term), then)
        ...     return then.called
        >>> is_passed_on(request_term=2, reply_term=2), is_passed_on(request_term=1, reply_term=1)
        (True, False)

        A reply with a higher term makes it a follower (R3):
        >>> _ = is_passed_on(request_term=2, reply_term=5)
        >>> server.state, server.current_term
        ('follower', 5)
        """

        def call() -> None:
            try:
                reply = method(request, CALL_TIMEOUT)
            except grpc.RpcError:
                return  # The next heartbeat or election is the retry.
            with self.lock:
                if not self.is_suspended():
                    # Milestone 3: observe its term; then(reply), unless a new term has begun (R8).
                    self.observe(reply.term)
                    if request.term == self.current_term:
                        then(reply)
                    # End. Starter: pass

        threading.Thread(target=call).start()

    # Time

    def draw_timeout(self) -> None:
        # Milestone 2: draw self.timeout at random, and reset the timer (R7).
        self.timeout = random.uniform(0.15, 0.3)
        self.reset_timer()
        # End. Starter: pass

    def reset_timer(self) -> None:
        # Milestone 2: set self.deadline (R7).
        self.deadline = time.monotonic() + self.timeout
        # End. Starter: pass

    def tick(self, now: float) -> None:
        """Do what is due."""
        if self.state == "leader":
            # Milestone 3: when a heartbeat is due, self.append_entries to each peer (R9).
            if now >= self.next_heartbeat:
                self.next_heartbeat = now + HEARTBEAT
                for peer in self.peers:
                    self.append_entries(peer)
            # End.
        elif now >= self.deadline:
            # Milestone 2: a follower starts an election, and a candidate gives up (R6, R7).
            if self.state == "follower":
                self.start_election()
            else:
                self.become("follower")
                self.draw_timeout()
            # End. Starter: pass

    def run(self) -> None:
        while True:
            time.sleep(0.005)
            with self.lock:
                if not self.is_suspended():
                    self.tick(time.monotonic())


def main(kind: type[Server] = Server) -> None:
    if len(sys.argv) < 2:
        sys.exit("Usage: python3 server.py ID")
    if hasattr(sys.stdout, "reconfigure"):  # The console of an editor such as IDLE lacks it.
        sys.stdout.reconfigure(line_buffering=True)  # A log gets each line at once.
    logging.basicConfig()  # Without this, gRPC hides the exceptions of handlers.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # This turns off the log of gRPC's C core.
    lines = Path("config.conf").read_text("utf-8-sig", "replace").splitlines()
    rows = [words for line in lines if (words := line.partition("#")[0].split())]
    addresses = {int(i): f"{host}:{port}" for i, host, port in rows}
    raft = kind(int(sys.argv[1]), addresses)
    server = grpc.server(ThreadPoolExecutor(100), options=OPTIONS)
    rpc.add_RaftServicer_to_server(raft, server)
    try:
        server.add_insecure_port(addresses[raft.id])
    except RuntimeError:  # Windows reserves some ports from 50000 on, for Hyper-V and WSL.
        sys.exit(f"Cannot listen on {addresses[raft.id]}. Is the port taken, or reserved?")
    # Milestone 1: print the address, and raft.become a follower (R2).
    print(f"The server starts at {addresses[raft.id]}")
    raft.become("follower")
    # End. Starter: pass
    raft.draw_timeout()
    server.start()
    try:
        raft.run()
    except KeyboardInterrupt:
        server.stop(1).wait()


if __name__ == "__main__":
    main()
