"""Lab 6b, Raft's log replication, with asyncio and grpc.aio: python3 server.py ID

The elections are those of election.py. This file adds the log, which the heartbeats carry.
"""

import asyncio
import contextlib
import sys

import election
import grpc
import raft_pb2 as pb

COMMIT_TIMEOUT = 2  # s that a write waits for a majority
BATCH_SIZE = 100_000  # bytes of entries in a request; gRPC refuses a message of 4 MB


def batch(entries):
    """Return as many of the first entries as fit into one request, and at least one."""
    size = 0
    for count, entry in enumerate(entries):
        size += entry.ByteSize()
        if count and size > BATCH_SIZE:
            return entries[:count]
    return entries


class Server(election.Server):
    def __init__(self, my_id, addresses):
        super().__init__(my_id, addresses)
        self.log = [pb.Entry(term=0)]  # A placeholder, so that entries count from 1.
        self.commit_index = 0
        self.values = {}
        self.results = {}  # by index: what `apply` has returned
        self.next_index = {}  # by peer: the first entry to send
        self.match_index = {}  # by server, also this one: the last entry that it is known to have
        self.progress = asyncio.Event()  # It wakes the handlers that are in `wait_until`.

    @property
    def last_index(self):
        return len(self.log) - 1

    # Clients

    async def SetVal(self, request, context):
        await self.refuse_if_suspended(context)
        if self.state == "leader":
            result = await self.write(self.entry_for(request))
            success = result is not None
        else:
            success = await self.forward(request)
        await self.refuse_if_suspended(context)
        return pb.SetValReply(success=success)

    async def GetVal(self, request, context):
        await self.refuse_if_suspended(context)
        value = self.values.get(request.key)
        return pb.GetValReply(success=value is not None, value=value)

    def entry_for(self, request):
        return pb.Entry(term=self.current_term, key=request.key, value=request.value)

    async def forward(self, request):
        if self.leader_id not in self.peers:
            return False
        try:
            reply = await self.peers[self.leader_id].SetVal(request, timeout=COMMIT_TIMEOUT + 1)
        except grpc.aio.AioRpcError:
            return False  # No retry: the leader may have the entry.
        return reply.success

    async def write(self, entry):
        """Put an entry into the leader's log; return its result, or None if that is unknown."""
        self.append(entry)
        index = self.last_index
        is_applied = await self.wait_until(lambda: index in self.results, COMMIT_TIMEOUT)
        # Meanwhile a later leader may have put another entry at this index.
        if is_applied and self.log[index].term == entry.term:
            return self.results[index]
        return None

    async def wait_until(self, condition, timeout):
        """Wait until the condition holds or the time is over; return whether it holds."""

        async def watch():
            while not condition():
                self.progress.clear()
                await self.progress.wait()

        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(watch(), timeout)
        return condition()

    # The store

    def commit(self, index):
        while self.commit_index < index:
            self.commit_index += 1
            self.results[self.commit_index] = self.apply(self.log[self.commit_index])
            self.progress.set()

    def apply(self, entry):
        if entry.key:
            self.values[entry.key] = entry.value
        return True

    # The leader

    def lead(self):
        super().lead()
        self.next_index = dict.fromkeys(self.peers, self.last_index + 1)
        self.match_index = dict.fromkeys(self.addresses, 0)
        self.append(pb.Entry(term=self.current_term))  # Its commit commits all older entries.

    def append(self, entry):
        self.log.append(entry)
        # This has its own task, so that it goes on if the handler of the write is cancelled.
        self.spawn(self.count_own_copy(self.last_index, entry.term))

    async def count_own_copy(self, index, term):
        await self.save()
        if self.current_term == term:
            self.count_copies(self.id, index)

    def heartbeat_for(self, peer):
        next_index = self.next_index[peer]
        request = super().heartbeat_for(peer)
        request.prev_log_index = next_index - 1
        request.prev_log_term = self.log[next_index - 1].term
        request.entries.extend(batch(self.log[next_index:]))
        request.leader_commit = self.commit_index
        return request

    async def append_entries(self, peer, request):
        reply = await self.ask(self.peers[peer].AppendEntries, request)
        if reply is None:
            return
        # The reply may be late, so it tells only of the request that it answers.
        if reply.success:
            self.count_copies(peer, request.prev_log_index + len(request.entries))
            self.next_index[peer] = self.match_index[peer] + 1
        elif 0 < request.prev_log_index < self.next_index[peer]:
            self.next_index[peer] = request.prev_log_index
            self.match_index[peer] = 0  # A peer that was restarted may have lost its log.
            self.spawn(self.append_entries(peer, self.heartbeat_for(peer)))

    def count_copies(self, server_id, index):
        """Note that a server has the log up to this index, and commit what a majority has."""
        self.match_index[server_id] = max(self.match_index[server_id], index)
        majority_index = sorted(self.match_index.values())[-self.majority]
        # An entry of an earlier term may yet be replaced, however many have it (Figure 8).
        if self.log[majority_index].term == self.current_term:
            self.commit(majority_index)

    # The follower

    def take_entries(self, request):
        previous_index = request.prev_log_index
        if previous_index > self.last_index:
            return False
        if self.log[previous_index].term != request.prev_log_term:
            return False
        for index, entry in enumerate(request.entries, previous_index + 1):
            # Cut the log only at a conflict: a delayed request must not delete newer entries.
            if index > self.last_index or self.log[index].term != entry.term:
                self.log[index:] = [entry]
        confirmed_index = previous_index + len(request.entries)
        self.commit(min(request.leader_commit, confirmed_index))
        return True

    # Votes

    def vote_request(self):
        request = super().vote_request()
        request.last_log_index = self.last_index
        request.last_log_term = self.log[-1].term
        return request

    def may_vote_for(self, request):
        own_end = (self.log[-1].term, self.last_index)
        candidate_end = (request.last_log_term, request.last_log_index)
        return candidate_end >= own_end and super().may_vote_for(request)


if __name__ == "__main__":
    election.main(Server, int(sys.argv[1]))
