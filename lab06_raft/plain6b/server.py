"""A server of a key-value store on Raft's log (Raft paper, §5.3 and §5.4): python3 server.py ID

The leader appends each write to its log, and its heartbeats carry the log to the followers. An
entry that a majority has is committed. A server votes only for a log as new as its own, so every
later leader has that entry too, and all servers apply the same entries in the same order.

The elections are those of lab 6: election.py is that lab's server.py. This file adds the log.
"""

import threading
from functools import partial

import election
import grpc
import raft_pb2 as pb
from grpc import ServicerContext as Context

COMMIT_TIMEOUT = 2  # s that SetVal waits for a majority
BATCH_SIZE = 100_000  # bytes of entries in a request; gRPC refuses a message of 4 MB


def batch(entries: list[pb.Entry]) -> list[pb.Entry]:
    """Return as many of the first entries as fit into one request, and at least one."""
    size = 0
    for count, entry in enumerate(entries):
        size += entry.ByteSize()
        if count and size > BATCH_SIZE:
            return entries[:count]
    return entries


class Server(election.Server):
    def __init__(self, my_id: int, addresses: dict[int, str]) -> None:
        super().__init__(my_id, addresses)
        self.log = [pb.Entry(term=0)]  # A placeholder, so that entries count from 1.
        self.commit_index = 0
        self.committed = threading.Condition(self.lock)  # SetVal waits on it.
        self.values: dict[str, str] = {}
        self.next_index: dict[int, int] = {}  # by peer: the first entry to send
        self.match_index: dict[int, int] = {}  # by peer: the last entry that it is known to have

    # Clients

    def SetVal(self, request: pb.SetValRequest, context: Context) -> pb.SetValReply:
        with self.lock:
            self.refuse_if_suspended(context)
            if self.state == "leader":
                success = self.append(request.key, request.value)
                self.refuse_if_suspended(context)
                return pb.SetValReply(success=success)
            leader = None if self.leader_id is None else self.peers.get(self.leader_id)
        # Milestone 4: pass the request on to `leader`, if there is one (R11).
        try:
            return leader.SetVal(request, COMMIT_TIMEOUT + 1) if leader else pb.SetValReply()
        except grpc.RpcError:
            return pb.SetValReply(success=False)  # No retry: the leader may have the entry.
        # End.

    def GetVal(self, request: pb.GetValRequest, context: Context) -> pb.GetValReply:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 2: answer from self.values (R6).
            value = self.values.get(request.key)
            return pb.GetValReply(success=value is not None, value=value)
            # End.

    def commit(self, index: int) -> None:
        # Milestone 2: apply the entries up to this index; self.committed.notify_all() (R5).
        while self.commit_index < index:
            self.commit_index += 1
            entry = self.log[self.commit_index]
            if entry.key:
                self.values[entry.key] = entry.value
        self.committed.notify_all()
        # End.

    # The leader

    def lead(self) -> None:
        super().lead()
        # Milestone 2: set next_index and match_index anew for every peer (R3).
        self.next_index = dict.fromkeys(self.peers, len(self.log))
        self.match_index = dict.fromkeys(self.peers, 0)
        # End. Starter: pass
        # Milestone 2: if you like, append an entry without a key, which commits the older ones.
        self.log.append(pb.Entry(term=self.current_term))
        self.commit_what_a_majority_has()
        # End. Starter: pass

    def append(self, key: str, value: str) -> bool:
        """Add an entry to the log; return whether it was committed in time."""
        # Milestone 2: append the entry, and self.committed.wait_for its commit (R2).
        index, term = len(self.log), self.current_term
        self.log.append(pb.Entry(term=term, key=key, value=value))
        self.commit_what_a_majority_has()
        self.committed.wait_for(lambda: self.commit_index >= index, COMMIT_TIMEOUT)
        # Meanwhile a later leader may have put another entry at this index.
        return self.commit_index >= index and self.log[index].term == term
        # End.

    def append_entries(self, peer: int) -> None:
        request = pb.AppendEntriesRequest(term=self.current_term, leader_id=self.id)
        # Milestone 2: add a batch of the entries that this peer lacks, and the other fields (R3).
        request.prev_log_index = self.next_index[peer] - 1
        request.prev_log_term = self.log[request.prev_log_index].term
        request.entries.extend(batch(self.log[self.next_index[peer] :]))
        request.leader_commit = self.commit_index
        # End. Starter: pass
        self.ask(self.peers[peer].AppendEntries, request, partial(self.appended, peer, request))

    def appended(
        self, peer: int, request: pb.AppendEntriesRequest, reply: pb.AppendEntriesReply
    ) -> None:
        """Act on a reply. It may be late, so it tells only of the request that it answers."""
        if self.state != "leader":
            return
        if reply.success:
            # Milestone 2: note what the peer has now, and try to commit (R3, R4).
            confirmed = request.prev_log_index + len(request.entries)
            self.match_index[peer] = max(self.match_index[peer], confirmed)
            self.next_index[peer] = self.match_index[peer] + 1
            self.commit_what_a_majority_has()
            # End. Starter: pass
        else:
            # Milestone 3: go back one entry for this peer, and try again (R8).
            if 0 < request.prev_log_index < self.next_index[peer]:
                self.next_index[peer] = request.prev_log_index
                self.match_index[peer] = 0  # A peer that was restarted has lost its log.
                self.append_entries(peer)
            # End. Starter: pass

    def commit_what_a_majority_has(self) -> None:
        # Milestone 2: find the index to commit (R4).
        index = sorted([len(self.log) - 1, *self.match_index.values()])[-self.majority]
        # An entry of an earlier term may yet be replaced, however many have it (Figure 8).
        if self.log[index].term == self.current_term:
            self.commit(index)
        # End.

    # The follower

    def AppendEntries(
        self, request: pb.AppendEntriesRequest, context: Context
    ) -> pb.AppendEntriesReply:
        with self.lock:
            reply = super().AppendEntries(request, context)
            reply.success = reply.success and self.store(request)
            return reply

    def store(self, request: pb.AppendEntriesRequest) -> bool:
        """Take the leader's entries; return whether they fit onto this log."""
        previous = request.prev_log_index
        # Milestone 3: refuse them unless this log has the entry before them (R7).
        if previous >= len(self.log) or self.log[previous].term != request.prev_log_term:
            return False
        # End. Starter: pass
        # Milestone 2: add the entries (R9), and commit what the leader has committed (R5).
        for index, entry in enumerate(request.entries, previous + 1):
            # Cut the log only at a conflict: a delayed request must not delete newer entries.
            if index >= len(self.log) or self.log[index].term != entry.term:
                self.log[index:] = [entry]
        self.commit(min(request.leader_commit, previous + len(request.entries)))
        # End. Starter: pass
        return True

    # Votes

    def request_vote(self, peer: int) -> None:
        request = pb.RequestVoteRequest(term=self.current_term, candidate_id=self.id)
        # Milestone 3: add the index and the term of the last entry (R10).
        request.last_log_index, request.last_log_term = len(self.log) - 1, self.log[-1].term
        # End. Starter: pass
        self.ask(self.peers[peer].RequestVote, request, lambda it: self.count_vote(peer, it.result))

    def RequestVote(self, request: pb.RequestVoteRequest, context: Context) -> pb.RequestVoteReply:
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 3: refuse an older log than this one, but still observe the term (R10).
            own = self.log[-1].term, len(self.log) - 1
            if (request.last_log_term, request.last_log_index) < own:
                self.observe(request.term)
                return pb.RequestVoteReply(term=self.current_term, result=False)
            # End. Starter: pass
            return super().RequestVote(request, context)


if __name__ == "__main__":
    election.main(Server)
