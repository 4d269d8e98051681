"""A server of a key-value store on Raft's log (Raft paper, §5.3 and §5.4): python3 server.py ID

The leader appends each write to its log, and its heartbeats carry the log to the followers. An
entry that a majority has is committed. A server votes only for a log as new as its own, so every
later leader has that entry too, and all servers apply the same entries in the same order.

The elections are those of lab 6: election.py is that lab's server.py. This file adds the log.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> election.print = sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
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
        """Raise the commit index to this index, and apply the entries that it passes (milestone 2).

        >>> server = example_server(log=[1, 1, 3])  # x = 1, x = 2, x = 3
        >>> server.commit(2)
        >>> server.commit_index, server.values["x"]
        (2, '2')
        >>> server.commit(3)
        >>> server.commit_index, server.values["x"]
        (3, '3')
        """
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
        """Become the leader.

        In milestone 2, it is elected again, and forgets what it knew of its peers' logs (R3):
        >>> server = example_server(log=[1, 1, 3], state="candidate")
        >>> server.next_index, server.match_index = {1: 3, 2: 1}, {1: 2, 2: 0}
        >>> server.lead()
        >>> server.match_index[1], server.next_index[2] > 3
        (0, True)
        """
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
        """Add an entry to the log; return whether it was committed in time (milestone 2).

        While it waits, the leader of term 5 commits another entry at its index (R2):
        >>> server = example_server(log=[1], state="leader")
        >>> def follow():
        ...     with server.lock:
        ...         server.log[2:] = [pb.Entry(term=5, key="y", value="2")]
        ...         server.state, server.current_term, server.commit_index = "follower", 5, 2
        ...         server.committed.notify_all()
        >>> threading.Thread(target=follow, daemon=True).start()
        >>> from unittest.mock import patch
        >>> with patch(f"{__name__}.COMMIT_TIMEOUT", 0.2):
        ...     server.append("x", "7"), "7" in server.values.values()
        (False, False)
        """
        # Milestone 2: append the entry, and self.committed.wait_for its commit (R2).
        index, term = len(self.log), self.current_term
        self.log.append(pb.Entry(term=term, key=key, value=value))
        self.commit_what_a_majority_has()
        self.committed.wait_for(lambda: self.commit_index >= index, COMMIT_TIMEOUT)
        # Meanwhile a later leader may have put another entry at this index.
        return self.commit_index >= index and self.log[index].term == term
        # End.

    def append_entries(self, peer: int) -> None:
        """Send a peer what it lacks, or else a heartbeat (milestone 2).

        >>> server = example_server(log=[1, 1, 3, 4], state="leader")
        >>> server.next_index[2], server.commit_index = 3, 1
        >>> server.append_entries(2)
        >>> request = server.ask.call_args.args[1]
        >>> request.prev_log_index, request.prev_log_term, request.leader_commit
        (2, 1, 1)
        >>> [entry.term for entry in request.entries][:1]  # It may send just the first few.
        [3]
        """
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
        """Act on a reply. It may be late, so it tells only of the request that it answers.

        In milestone 2, the request had entry 2, and entry 3 was appended meanwhile (R3):
        >>> server = example_server(log=[4, 4, 4], state="leader")
        >>> server.next_index[1] = 2
        >>> request = pb.AppendEntriesRequest(term=4, prev_log_index=1, entries=server.log[2:3])
        >>> server.appended(1, request, pb.AppendEntriesReply(term=4, success=True))
        >>> server.match_index[1], server.next_index[1]
        (2, 3)

        In milestone 3, that peer has restarted. The leader goes back, and still leads (R8):
        >>> request = pb.AppendEntriesRequest(term=4, prev_log_index=2, entries=server.log[3:])
        >>> server.appended(1, request, pb.AppendEntriesReply(term=4, success=False))
        >>> server.next_index[1] in (1, 2), server.state
        (True, 'leader')
        """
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
        """Commit as far as the match indexes allow (milestone 2).

        In Figure 8, two of three servers have entry 2, but it is not of the leader's term 4:
        >>> server = example_server(log=[1, 2, 4], state="leader")
        >>> server.match_index = {1: 2, 2: 0}
        >>> server.commit_what_a_majority_has()
        >>> server.commit_index
        0

        Once two of three have entry 3, the leader commits it, and entry 2 with it (R4):
        >>> server.match_index = {1: 3, 2: 0}
        >>> server.commit_what_a_majority_has()
        >>> server.commit_index
        3
        """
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
        """Take the leader's entries; return whether they fit onto this log.

        In milestone 2, follower (f) of the paper's Figure 7 cuts its log at a conflict (R9):
        >>> server = example_server(log=[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3])
        >>> request = pb.AppendEntriesRequest(term=4, prev_log_index=3, prev_log_term=1)
        >>> request.entries.extend([pb.Entry(term=4), pb.Entry(term=4)])
        >>> server.store(request), [entry.term for entry in server.log[1:]]
        (True, [1, 1, 1, 4, 4])

        A delayed request, which has only entry 4, does not delete entry 5 (R9):
        >>> del request.entries[1]
        >>> server.store(request), [entry.term for entry in server.log[1:]]
        (True, [1, 1, 1, 4, 4])

        It commits no more than the leader has, nor past entry 4, which it has confirmed (R5):
        >>> request.leader_commit = 2
        >>> server.store(request), server.commit_index, server.values["x"]
        (True, 2, '2')
        >>> request.leader_commit = 5
        >>> server.store(request), server.commit_index
        (True, 4)

        In milestone 3, follower (b) lacks entry 5, and follower (e) has another entry 6 (R7):
        >>> request = pb.AppendEntriesRequest(term=8, prev_log_index=5, prev_log_term=4)
        >>> example_server(log=[1, 1, 1, 4], term=8).store(request)
        False
        >>> request = pb.AppendEntriesRequest(term=8, prev_log_index=6, prev_log_term=5)
        >>> example_server(log=[1, 1, 1, 4, 4, 4, 4], term=8).store(request)
        False
        """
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
        """Ask a peer for its vote (milestone 3).

        >>> server = example_server(log=[1, 1, 2], state="candidate")
        >>> server.request_vote(1)
        >>> request = server.ask.call_args.args[1]
        >>> request.last_log_index, request.last_log_term
        (3, 2)
        """
        request = pb.RequestVoteRequest(term=self.current_term, candidate_id=self.id)
        # Milestone 3: add the index and the term of the last entry (R10).
        request.last_log_index, request.last_log_term = len(self.log) - 1, self.log[-1].term
        # End. Starter: pass
        self.ask(self.peers[peer].RequestVote, request, lambda it: self.count_vote(peer, it.result))

    def RequestVote(self, request: pb.RequestVoteRequest, context: Context) -> pb.RequestVoteReply:
        """Answer a candidate, whose log must be as new as this one (milestone 3).

        This log ends with entry 2 of term 2, as that of server 1 in Figure 8 (R10):
        >>> from unittest.mock import Mock
        >>> def vote(**last):
        ...     request = pb.RequestVoteRequest(term=5, candidate_id=2, **last)
        ...     reply = example_server(log=[1, 2]).RequestVote(request, Mock())
        ...     return reply.term, reply.result
        >>> vote(last_log_index=2, last_log_term=3), vote(last_log_index=2, last_log_term=2)
        ((5, True), (5, True))
        >>> vote(last_log_index=2, last_log_term=1), vote(last_log_index=1, last_log_term=2)
        ((5, False), (5, False))
        """
        with self.lock:
            self.refuse_if_suspended(context)
            # Milestone 3: refuse an older log than this one, but still observe the term (R10).
            own = self.log[-1].term, len(self.log) - 1
            if (request.last_log_term, request.last_log_index) < own:
                self.observe(request.term)
                return pb.RequestVoteReply(term=self.current_term, result=False)
            # End. Starter: pass
            return super().RequestVote(request, context)


def example_server(log: list[int], state: str = "follower", term: int = 4) -> Server:
    """Return server 0 of three for the examples. `log` has the terms of x = 1, x = 2 and so on."""
    from unittest.mock import Mock  # A real server need not load this.

    server = Server(0, dict.fromkeys(range(3), "nowhere"))
    server.state, server.current_term = state, term
    for index, entry_term in enumerate(log, 1):
        server.log.append(pb.Entry(term=entry_term, key="x", value=str(index)))
    server.next_index = dict.fromkeys(server.peers, len(server.log))
    server.match_index = dict.fromkeys(server.peers, 0)
    server.ask = Mock()  # type: ignore[method-assign]  # It notes each call, and sends nothing.
    server.lock.acquire()  # The callers of most methods hold it.
    return server


if __name__ == "__main__":
    election.main(Server)
