"""Lab 6, Raft's leader election, with asyncio and grpc.aio: python3 server.py ID

All code runs in one thread, so nothing changes between two awaits, and the state needs no lock.
But after each await the server may be in another term, or suspended. A handler may also be
cancelled at any await, so it makes all its changes without one in between.
"""

import asyncio
import contextlib
import random
import signal
import sys
from pathlib import Path

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as rpc

HEARTBEAT = 0.05  # s
CALL_TIMEOUT = 1  # s
OPTIONS = [
    # By default gRPC waits up to two minutes before it tries a peer again that was down.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
    ("grpc.so_reuseport", 0),  # By default a second server would share the port.
]


def draw_timeout():
    return random.uniform(0.15, 0.3)


class Server(rpc.RaftServicer):
    def __init__(self, my_id, addresses):
        self.id = my_id
        self.addresses = addresses
        self.majority = len(addresses) // 2 + 1
        self.peers = {
            peer: rpc.RaftStub(grpc.aio.insecure_channel(address, OPTIONS))
            for peer, address in addresses.items()
            if peer != my_id
        }
        self.state = "follower"  # or "candidate", or "leader"
        self.current_term = 0
        self.voted_for = None  # in this term
        self.leader_id = None  # of this term
        self.votes = set()  # the servers that have voted for this candidate
        self.timeout = draw_timeout()
        self.timer = None  # the task that waits for the timeout
        self.tasks = set()
        self.awake = asyncio.Event()
        self.awake.set()

    def spawn(self, coroutine):
        task = asyncio.create_task(coroutine)
        self.tasks.add(task)  # The loop itself keeps only a weak reference.
        task.add_done_callback(self.tasks.discard)
        return task

    async def save(self):
        """Wait until the present state is on disk. Only lab 6c has a disk."""

    # What other servers and clients call

    async def RequestVote(self, request, context):
        await self.refuse_if_suspended(context)
        self.observe(request.term)
        is_granted = request.term == self.current_term and self.may_vote_for(request)
        if is_granted:
            self.vote_for(request.candidate_id)
        return pb.RequestVoteReply(term=self.current_term, result=is_granted)

    async def AppendEntries(self, request, context):
        await self.refuse_if_suspended(context)
        self.observe(request.term)
        if request.term < self.current_term:
            return pb.AppendEntriesReply(term=self.current_term, success=False)
        if self.state != "follower":
            self.become("follower")
        self.leader_id = request.leader_id
        self.reset_timer()
        success = self.take_entries(request)
        return pb.AppendEntriesReply(term=self.current_term, success=success)

    async def GetLeader(self, request, context):
        await self.refuse_if_suspended(context)
        print("Command from client: getleader")
        leader = self.voted_for if self.leader_id is None else self.leader_id
        if leader is None:
            return pb.GetLeaderReply()
        print(leader, self.addresses[leader])
        return pb.GetLeaderReply(leader_id=leader, address=self.addresses[leader])

    async def Suspend(self, request, context):
        await self.refuse_if_suspended(context)
        print(f"Command from client: suspend {request.period}")
        print(f"Sleeping for {request.period} seconds")
        self.awake.clear()
        asyncio.get_running_loop().call_later(request.period, self.awake.set)
        self.reset_timer()  # The new timer begins when the server wakes up.
        return pb.SuspendReply()

    async def refuse_if_suspended(self, context):
        if not self.awake.is_set():
            await context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    # Terms and votes

    def become(self, state):
        self.state = state
        print(f"I am a {state}. Term: {self.current_term}")

    def observe(self, term):
        """Act on the term of a request or a reply."""
        if term <= self.current_term:
            return
        if self.state != "follower":
            self.reset_timer()
        self.begin_term(term)
        self.become("follower")

    def begin_term(self, term):
        self.current_term = term
        self.voted_for = None
        self.leader_id = None
        self.votes = set()

    def may_vote_for(self, request):
        return self.voted_for in (None, request.candidate_id)

    def vote_for(self, candidate):
        self.voted_for = candidate
        print(f"Voted for node {candidate}")
        self.reset_timer()

    def take_entries(self, request):
        """Return whether the leader's request fits onto the log. Lab 6 has no log."""
        return True

    # The timer

    def reset_timer(self):
        if self.timer:
            self.timer.cancel()
        self.timer = self.spawn(self.run_timer())

    async def run_timer(self):
        await self.save()  # A slow disk must not use the timeout up.
        await self.awake.wait()
        await asyncio.sleep(self.timeout)
        if self.state == "follower":
            self.start_election()
        elif self.state == "candidate":
            self.become("follower")
            self.timeout = draw_timeout()
            self.reset_timer()

    # The candidate

    def start_election(self):
        print("The leader is dead")
        self.begin_term(self.current_term + 1)
        self.become("candidate")
        self.vote_for(self.id)
        request = self.vote_request()
        for peer in self.peers:
            self.spawn(self.request_vote(peer, request))
        self.count_vote(self.id)

    def vote_request(self):
        return pb.RequestVoteRequest(term=self.current_term, candidate_id=self.id)

    async def request_vote(self, peer, request):
        reply = await self.ask(self.peers[peer].RequestVote, request)
        if reply is not None and reply.result and self.state == "candidate":
            self.count_vote(peer)

    def count_vote(self, voter):
        self.votes.add(voter)
        if len(self.votes) >= self.majority:
            self.lead()

    # The leader

    def lead(self):
        print("Votes received")
        self.leader_id = self.id
        self.become("leader")
        for peer in self.peers:
            self.spawn(self.send_heartbeats(peer, self.current_term))

    async def send_heartbeats(self, peer, term):
        while self.current_term == term:  # Only a higher term ends a leadership.
            # Each call has its own task, so that a slow reply does not delay the next heartbeat.
            self.spawn(self.append_entries(peer, self.heartbeat_for(peer)))
            await asyncio.sleep(HEARTBEAT)
            await self.awake.wait()

    def heartbeat_for(self, peer):
        return pb.AppendEntriesRequest(term=self.current_term, leader_id=self.id)

    async def append_entries(self, peer, request):
        await self.ask(self.peers[peer].AppendEntries, request)

    # Calls to peers

    async def ask(self, method, request):
        """Return a peer's reply, or None if there is none or the request's term is over."""
        await self.save()  # The request tells of this server's state.
        if not self.awake.is_set() or request.term != self.current_term:
            return None
        try:
            reply = await method(request, timeout=CALL_TIMEOUT)
        except grpc.aio.AioRpcError:
            return None  # The next heartbeat or election is the retry.
        if not self.awake.is_set():
            return None
        self.observe(reply.term)
        return reply if request.term == self.current_term else None


def read_addresses():
    addresses = {}
    for line in Path("config.conf").read_text("utf-8").splitlines():
        if line.strip():
            server_id, host, port = line.split()
            addresses[int(server_id)] = f"{host}:{port}"
    return addresses


async def serve(make_server, my_id):
    stopping = asyncio.Event()
    with contextlib.suppress(NotImplementedError):  # Windows has no add_signal_handler.
        for signal_number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(signal_number, stopping.set)
    addresses = read_addresses()
    raft = make_server(my_id, addresses)  # Its channels belong to the loop that runs now.
    listener = grpc.aio.server(options=OPTIONS)
    rpc.add_RaftServicer_to_server(raft, listener)
    listener.add_insecure_port(addresses[my_id])
    print(f"The server starts at {addresses[my_id]}")
    raft.become("follower")
    await listener.start()
    raft.reset_timer()
    try:
        await stopping.wait()
    finally:
        await listener.stop(grace=None)


def main(make_server, my_id):
    sys.stdout.reconfigure(line_buffering=True)  # A log gets each line at once.
    with contextlib.suppress(KeyboardInterrupt):  # This is how Ctrl-C arrives on Windows.
        asyncio.run(serve(make_server, my_id))


if __name__ == "__main__":
    main(Server, int(sys.argv[1]))
