"""Lab 6c as an actor: one thread owns all state, and takes its events from a queue.

A turn handles all waiting events, syncs the log once, and only then lets messages and replies out.
"""

import argparse
import enum
import os
import queue
import random
import time
from concurrent.futures import Future, ThreadPoolExecutor, TimeoutError
from dataclasses import dataclass

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as rpc
from wal import Wal

HEARTBEAT = 0.05
PATIENCE = 1.5
BATCH = 16
PRE_VOTE = False
ASLEEP = object()


class Role(enum.Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass
class Progress:
    next: int
    match: int = 0
    round: int = 0  # the newest round of reads that this peer has answered
    due: bool = True


@dataclass
class Read:
    key: str
    round: int
    until: float
    future: Future


def say(*words):
    print(*words, flush=True)


class Node:
    def __init__(self, me, cluster, folder):
        self.me, self.cluster = me, cluster
        self.quorum = len(cluster) // 2 + 1
        options = [
            ("grpc.initial_reconnect_backoff_ms", 50),
            ("grpc.min_reconnect_backoff_ms", 50),
            ("grpc.max_reconnect_backoff_ms", 100),
        ]
        self.stubs = {
            i: rpc.RaftStub(grpc.insecure_channel(a, options))
            for i, a in cluster.items()
            if i != me
        }
        self.inbox = queue.Queue()
        self.outbox, self.answers, self.calls = [], [], set()
        self.wal = Wal(folder)
        self.term, self.vote, self.log = self.wal.replay()
        self.saved = self.term, self.vote
        self.role, self.leader = Role.FOLLOWER, None
        self.commit = self.applied = 0
        self.store, self.sessions = {}, {}
        self.progress, self.votes, self.pre_votes = {}, set(), None
        self.writes, self.reads, self.round = {}, [], 0
        self.timeout = random.uniform(0.15, 0.3)
        self.deadline = self.heard = 0.0
        self.wake_at = None

    # The loop.

    def run(self):
        self.reset()
        while True:
            events = []
            try:
                events.append(
                    self.inbox.get(
                        timeout=max(0, (self.wake_at or self.deadline) - time.monotonic())
                    )
                )
                while len(events) < 100:
                    events.append(self.inbox.get_nowait())
            except queue.Empty:
                pass
            if self.wake_at and time.monotonic() >= self.wake_at:
                self.wake_at = None
                self.reset()
            for handler, message, future in events:
                if not self.wake_at:
                    handler(message, future)
                elif future:
                    future.set_result(ASLEEP)
            if not self.wake_at and time.monotonic() >= self.deadline:
                self.on_timer()
            self.finish_turn()

    def finish_turn(self):
        if self.role is Role.LEADER and not self.wake_at:
            for peer, progress in self.progress.items():
                if progress.due:
                    self.replicate(peer)
        if (self.term, self.vote) != self.saved:
            self.saved = self.term, self.vote
            self.wal.state(*self.saved)
        self.wal.sync()
        if self.role is Role.LEADER:
            self.advance_commit()
        self.apply()
        self.serve_reads()
        for message in self.outbox:
            if not self.wake_at:
                self.transmit(*message)
        for future, answer in self.answers:
            future.set_result(answer)
        self.outbox, self.answers = [], []

    def transmit(self, peer, method, request, handler, tag):
        call = getattr(self.stubs[peer], method).future(request, timeout=1)
        self.calls.add(call)

        def done(call):
            self.calls.discard(call)
            if call.code() == grpc.StatusCode.OK:
                self.inbox.put((handler, (peer, request, call.result(), tag), None))
            elif method == "PreVote" and call.code() == grpc.StatusCode.UNIMPLEMENTED:
                self.inbox.put(
                    (handler, (peer, request, pb.RequestVoteReply(result=True), tag), None)
                )

        call.add_done_callback(done)

    def answer(self, future, answer):
        self.answers.append((future, answer))

    # Elections.

    def reset(self):
        self.deadline = time.monotonic() + (HEARTBEAT if self.role is Role.LEADER else self.timeout)

    def become(self, role):
        self.role, self.pre_votes = role, None
        say(f"I am a {role.value}. Term: {self.term}")

    def see(self, term):
        if term > self.term:
            stepped_down = self.role is not Role.FOLLOWER
            self.term, self.vote, self.leader = term, None, None
            self.become(Role.FOLLOWER)
            if stepped_down:
                self.reset()

    def on_timer(self):
        if self.role is Role.LEADER:
            for progress in self.progress.values():
                progress.due = True
        elif self.role is Role.CANDIDATE:
            self.timeout = random.uniform(0.15, 0.3)
            self.become(Role.FOLLOWER)
        elif PRE_VOTE and self.stubs:
            if self.pre_votes is not None:
                self.timeout = random.uniform(0.15, 0.3)
            self.pre_votes = {self.me}
            self.canvass("PreVote", self.term + 1, self.on_pre_vote_reply, self.pre_votes)
        else:
            self.campaign()
        self.reset()

    def canvass(self, method, term, handler, tag=None):
        request = pb.RequestVoteRequest(
            term=term,
            candidate_id=self.me,
            last_log_index=len(self.log) - 1,
            last_log_term=self.log[-1].term,
        )
        for peer in self.stubs:
            self.outbox.append((peer, method, request, handler, tag))

    def campaign(self):
        say("The leader is dead")
        self.term, self.vote, self.leader = self.term + 1, self.me, None
        self.become(Role.CANDIDATE)
        say(f"Voted for node {self.me}")
        self.votes = {self.me}
        self.reset()
        self.canvass("RequestVote", self.term, self.on_vote_reply)
        self.count_votes()

    def count_votes(self):
        if len(self.votes) >= self.quorum:
            say("Votes received")
            self.become(Role.LEADER)
            self.leader = self.me
            self.progress = {peer: Progress(len(self.log)) for peer in self.stubs}
            self.append(pb.Entry(term=self.term))
            self.reset()

    def up_to_date(self, request):
        return (request.last_log_term, request.last_log_index) >= (
            self.log[-1].term,
            len(self.log) - 1,
        )

    def on_pre_vote(self, request, future):
        has_leader = self.role is Role.LEADER or time.monotonic() - self.heard < 0.15
        granted = request.term > self.term and self.up_to_date(request) and not has_leader
        self.answer(future, pb.RequestVoteReply(term=self.term, result=granted))

    def on_pre_vote_reply(self, message, _):
        peer, request, reply, ballot = message
        self.see(reply.term)
        if ballot is self.pre_votes and reply.result:
            ballot.add(peer)
            if len(ballot) >= self.quorum:
                self.campaign()

    def on_request_vote(self, request, future):
        self.see(request.term)
        granted = (
            request.term == self.term
            and self.vote in (None, request.candidate_id)
            and self.up_to_date(request)
        )
        if granted:
            self.vote, self.pre_votes = request.candidate_id, None
            say(f"Voted for node {self.vote}")
            self.reset()
        self.answer(future, pb.RequestVoteReply(term=self.term, result=granted))

    def on_vote_reply(self, message, _):
        peer, request, reply, _ = message
        self.see(reply.term)
        if self.role is Role.CANDIDATE and request.term == self.term and reply.result:
            self.votes.add(peer)
            self.count_votes()

    # The log.

    def append(self, entry):
        self.wal.entry(len(self.log), entry)
        self.log.append(entry)
        for progress in self.progress.values():
            progress.due |= progress.next == len(self.log) - 1

    def replicate(self, peer):
        progress = self.progress[peer]
        progress.due = False
        request = pb.AppendEntriesRequest(
            term=self.term,
            leader_id=self.me,
            prev_log_index=progress.next - 1,
            prev_log_term=self.log[progress.next - 1].term,
            entries=self.log[progress.next : progress.next + BATCH],
            leader_commit=self.commit,
        )
        self.outbox.append((peer, "AppendEntries", request, self.on_append_reply, self.round))

    def on_append_reply(self, message, _):
        peer, request, reply, round = message
        self.see(reply.term)
        if self.role is not Role.LEADER or request.term != self.term:
            return
        progress = self.progress[peer]
        progress.round = max(progress.round, round)
        if reply.success:
            last = request.prev_log_index + len(request.entries)
            progress.match = max(progress.match, last)
            if last >= progress.next:
                progress.next = last + 1
                progress.due |= progress.next < len(self.log)
        elif request.prev_log_index == progress.next - 1 and progress.next > 1:
            progress.next -= 1
            progress.due = True

    def on_append_entries(self, request, future):
        self.see(request.term)
        success = False
        if request.term == self.term:
            if self.role is not Role.FOLLOWER:
                self.become(Role.FOLLOWER)
            self.leader, self.pre_votes, self.heard = request.leader_id, None, time.monotonic()
            self.reset()
            index = request.prev_log_index
            success = index < len(self.log) and self.log[index].term == request.prev_log_term
        if success:
            for entry in request.entries:
                index += 1
                if index == len(self.log) or self.log[index].term != entry.term:
                    self.log[index:] = [entry]
                    self.wal.entry(index, entry)
            self.commit = max(self.commit, min(request.leader_commit, index))
        self.answer(future, pb.AppendEntriesReply(term=self.term, success=success))

    def advance_commit(self):
        matches = sorted(
            [len(self.log) - 1] + [p.match for p in self.progress.values()], reverse=True
        )
        index = matches[self.quorum - 1]
        if index > self.commit and self.log[index].term == self.term:
            self.commit = index

    # The store.

    def apply(self):
        while self.applied < self.commit:
            self.applied += 1
            entry = self.log[self.applied]
            swapped = self.execute(entry)
            for term, future in self.writes.pop(self.applied, []):
                self.answer(future, ("done", swapped) if term == entry.term else ("lost", False))

    def execute(self, entry):
        if not entry.key:
            return False
        sequence, result = self.sessions.get(entry.client_id, (None, False))
        if sequence is not None and entry.sequence <= sequence:
            return result
        expected = entry.expected if entry.HasField("expected") else None
        swapped = not entry.compares or self.store.get(entry.key) == expected
        if swapped and entry.deletes:
            self.store.pop(entry.key, None)
        elif swapped:
            self.store[entry.key] = entry.value
        if entry.client_id:
            self.sessions[entry.client_id] = entry.sequence, swapped
        return swapped

    def on_write(self, entry, future):
        if self.role is not Role.LEADER:
            self.answer(future, ("redirect", self.leader))
            return
        entry.term = self.term
        self.writes.setdefault(len(self.log), []).append((self.term, future))
        self.append(entry)

    def on_read(self, key, future):
        self.round += 1
        self.reads.append(Read(key, self.round, time.monotonic() + PATIENCE, future))
        if self.role is Role.LEADER:
            for progress in self.progress.values():
                progress.due = True

    def serve_reads(self):
        leads = self.role is Role.LEADER
        waiting = []
        for read in self.reads:
            acks = 1 + sum(p.round >= read.round for p in self.progress.values())
            confirmed = leads and acks >= self.quorum and self.log[self.applied].term == self.term
            if self.wake_at:
                self.answer(read.future, ASLEEP)
            elif confirmed or not leads or time.monotonic() >= read.until:
                self.answer(
                    read.future,
                    pb.GetValReply(
                        success=read.key in self.store,
                        value=self.store.get(read.key, ""),
                        confirmed=confirmed,
                    ),
                )
            else:
                waiting.append(read)
        self.reads = waiting

    # Commands.

    def on_get_leader(self, _, future):
        say("Command from client: getleader")
        known = self.vote if self.leader is None else self.leader
        if known is None:
            self.answer(future, pb.GetLeaderReply())
        else:
            say(known, self.cluster[known])
            self.answer(future, pb.GetLeaderReply(leader_id=known, address=self.cluster[known]))

    def on_suspend(self, period, future):
        say(f"Command from client: suspend {period}")
        say(f"Sleeping for {period} seconds")
        self.wake_at = time.monotonic() + period
        self.answer(future, pb.SuspendReply())


class Service(rpc.RaftServicer):
    def __init__(self, node):
        self.node = node

    def ask(self, handler, message, context, timeout=None):
        future = Future()
        self.node.inbox.put((handler, message, future))
        answer = future.result(timeout)
        if answer is ASLEEP:
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")
        return answer

    def write(self, entry, method, request, context, make_reply):
        try:
            outcome, detail = self.ask(self.node.on_write, entry, context, PATIENCE)
            if outcome == "redirect" and detail is not None:
                return getattr(self.node.stubs[detail], method)(request, timeout=PATIENCE + 0.5)
        except (TimeoutError, grpc.RpcError):
            return make_reply(False, False)
        return make_reply(outcome == "done", outcome == "done" and detail)

    def RequestVote(self, request, context):
        return self.ask(self.node.on_request_vote, request, context)

    def PreVote(self, request, context):
        return self.ask(self.node.on_pre_vote, request, context)

    def AppendEntries(self, request, context):
        return self.ask(self.node.on_append_entries, request, context)

    def GetLeader(self, request, context):
        return self.ask(self.node.on_get_leader, request, context)

    def Suspend(self, request, context):
        return self.ask(self.node.on_suspend, request.period, context)

    def GetVal(self, request, context):
        return self.ask(self.node.on_read, request.key, context)

    def SetVal(self, request, context):
        entry = pb.Entry(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
        )
        return self.write(
            entry, "SetVal", request, context, lambda ok, _: pb.SetValReply(success=ok)
        )

    def CompareAndSet(self, request, context):
        entry = pb.Entry(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
            compares=True,
            deletes=not request.HasField("value"),
        )
        if request.HasField("expected"):
            entry.expected = request.expected
        return self.write(
            entry,
            "CompareAndSet",
            request,
            context,
            lambda ok, swapped: pb.CompareAndSetReply(success=ok, swapped=swapped),
        )


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir")
    args = parser.parse_args()
    with open("config.conf") as file:
        cluster = {
            int(i): f"{host}:{port}"
            for i, host, port in (line.split() for line in file if line.strip())
        }
    node = Node(args.id, cluster, args.data_dir or f"data/{args.id}")
    server = grpc.server(ThreadPoolExecutor(64))
    rpc.add_RaftServicer_to_server(Service(node), server)
    server.add_insecure_port(cluster[args.id])
    server.start()
    say(f"The server starts at {cluster[args.id]}")
    say(f"I am a follower. Term: {node.term}")
    try:
        node.run()
    except KeyboardInterrupt:
        os._exit(0)


if __name__ == "__main__":
    main()
