"""Lab 6c with asyncio. The disk is a sqlite3 database, and a read is an entry of the log."""

import argparse
import asyncio
import contextlib
import functools
import random
import sqlite3
from pathlib import Path

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as rpc

print = functools.partial(print, flush=True)
OPTIONS = [
    ("grpc.initial_reconnect_backoff_ms", 50),
    ("grpc.min_reconnect_backoff_ms", 50),
    ("grpc.max_reconnect_backoff_ms", 100),
]


class Disk:
    """The log lives in the database only."""

    def __init__(self, folder: Path):
        folder.mkdir(parents=True, exist_ok=True)
        self.db = sqlite3.connect(folder / "raft.db")
        self.db.execute("PRAGMA journal_mode=WAL")
        self.db.execute("PRAGMA synchronous=FULL")
        with self.db:
            self.db.execute(
                "CREATE TABLE IF NOT EXISTS meta"
                " (id INTEGER PRIMARY KEY, term INTEGER, vote INTEGER)"
            )
            self.db.execute(
                "CREATE TABLE IF NOT EXISTS log (idx INTEGER PRIMARY KEY, term INTEGER, body BLOB)"
            )
            self.db.execute("INSERT OR IGNORE INTO meta VALUES (0, 0, NULL)")
            self.db.execute("INSERT OR IGNORE INTO log VALUES (0, 0, x'')")

    def meta(self):
        return self.db.execute("SELECT term, vote FROM meta").fetchone()

    def set_meta(self, term, vote):
        with self.db:
            self.db.execute("UPDATE meta SET term = ?, vote = ?", (term, vote))

    def last(self):
        """The term and the index of the last entry."""
        return self.db.execute("SELECT term, idx FROM log ORDER BY idx DESC LIMIT 1").fetchone()

    def term_at(self, index):
        row = self.db.execute("SELECT term FROM log WHERE idx = ?", (index,)).fetchone()
        return row[0] if row else None

    def entries(self, first, count):
        rows = self.db.execute(
            "SELECT body FROM log WHERE idx >= ? ORDER BY idx LIMIT ?", (first, count)
        )
        return [pb.Entry.FromString(body) for (body,) in rows]

    def replace_from(self, first, entries):
        with self.db:
            self.db.execute("DELETE FROM log WHERE idx >= ?", (first,))
            self.db.executemany(
                "INSERT INTO log VALUES (?, ?, ?)",
                [(i, e.term, e.SerializeToString()) for i, e in enumerate(entries, first)],
            )


class Raft(rpc.RaftServicer):
    def __init__(self, me, cluster, disk):
        self.me, self.cluster, self.disk = me, cluster, disk
        self.peers = {
            i: rpc.RaftStub(grpc.aio.insecure_channel(a, OPTIONS))
            for i, a in cluster.items()
            if i != me
        }
        self.term, self.voted_for = disk.meta()
        self.role, self.leader = "follower", None
        self.commit_index = 0
        self.data, self.clients, self.waiters = {}, {}, {}
        self.next_index, self.match_index, self.news = {}, {}, {}
        self.timeout = random.uniform(0.15, 0.3)
        self.timer = None
        self.tasks, self.role_tasks = set(), set()
        self.awake = asyncio.Event()
        self.awake.set()

    def spawn(self, coroutine, group):
        task = asyncio.create_task(coroutine)
        group.add(task)
        task.add_done_callback(group.discard)
        return task

    async def wait_until_awake(self):
        while not self.awake.is_set():
            await self.awake.wait()

    async def call(self, method, request, timeout):
        """The reply, or None. A suspended server neither sends nor acts on a reply."""
        await self.wait_until_awake()
        try:
            reply = await method(request, timeout=timeout)
        except grpc.aio.AioRpcError:
            return None
        await self.wait_until_awake()
        return reply

    def is_majority(self, count):
        return 2 * count > len(self.cluster)

    def set_role(self, role):
        self.role = role
        for task in self.role_tasks - {asyncio.current_task()}:
            task.cancel()
        print(f"I am a {role}. Term: {self.term}")

    def restart_timer(self):
        if self.timer:
            self.timer.cancel()
        if self.role != "leader" and self.awake.is_set():
            self.timer = asyncio.get_running_loop().call_later(self.timeout, self.on_timeout)

    def observe(self, term):
        if term > self.term:
            was = self.role
            self.term, self.voted_for, self.leader = term, None, None
            self.disk.set_meta(self.term, self.voted_for)
            self.set_role("follower")
            if was != "follower":
                self.restart_timer()

    def on_timeout(self):
        if self.role == "candidate":
            self.timeout = random.uniform(0.15, 0.3)
            self.set_role("follower")
        else:
            print("The leader is dead")
            self.term, self.voted_for, self.leader = self.term + 1, self.me, None
            self.disk.set_meta(self.term, self.voted_for)
            self.set_role("candidate")
            print(f"Voted for node {self.me}")
            self.spawn(self.election(self.term), self.role_tasks)
        self.restart_timer()

    async def election(self, term):
        last_term, last_index = self.disk.last()
        request = pb.RequestVoteRequest(
            term=term, candidate_id=self.me, last_log_index=last_index, last_log_term=last_term
        )
        voters = [self.me]

        def tally():
            if (self.role, self.term) == ("candidate", term) and self.is_majority(len(voters)):
                self.lead()

        async def ask(peer):
            reply = await self.call(self.peers[peer].RequestVote, request, 1)
            if reply is not None:
                self.observe(reply.term)
                if reply.result:
                    voters.append(peer)
                    tally()

        for peer in self.peers:
            self.spawn(ask(peer), self.tasks)
        tally()

    def lead(self):
        print("Votes received")
        self.set_role("leader")
        self.leader = self.me
        self.restart_timer()
        self.next_index = dict.fromkeys(self.peers, self.disk.last()[1] + 1)
        self.match_index = dict.fromkeys(self.peers, 0)
        self.news = {peer: asyncio.Event() for peer in self.peers}
        self.append(pb.Entry())
        self.advance()
        for peer in self.peers:
            self.spawn(self.keep_in_touch(peer, self.term), self.role_tasks)

    async def keep_in_touch(self, peer, term):
        news = self.news[peer]
        while self.term == term:
            news.clear()
            self.spawn(self.send_entries(peer, term), self.tasks)
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(news.wait(), 0.05)
            await self.wait_until_awake()

    async def send_entries(self, peer, term):
        await self.wait_until_awake()
        if self.term != term:
            return
        previous = self.next_index[peer] - 1
        entries = self.disk.entries(previous + 1, 20)
        request = pb.AppendEntriesRequest(
            term=term,
            leader_id=self.me,
            prev_log_index=previous,
            prev_log_term=self.disk.term_at(previous),
            entries=entries,
            leader_commit=self.commit_index,
        )
        reply = await self.call(self.peers[peer].AppendEntries, request, 1)
        if reply is None:
            return
        self.observe(reply.term)
        if self.term != term:
            return
        if reply.success:
            self.match_index[peer] = max(self.match_index[peer], previous + len(entries))
            if previous + len(entries) >= self.next_index[peer]:
                self.next_index[peer] = previous + len(entries) + 1
                if self.next_index[peer] <= self.disk.last()[1]:
                    self.news[peer].set()
            self.advance()
        elif self.next_index[peer] == previous + 1 and previous > 0:
            self.next_index[peer] = previous
            self.news[peer].set()

    def append(self, entry):
        entry.term = self.term
        index = self.disk.last()[1] + 1
        self.disk.replace_from(index, [entry])
        for news in self.news.values():
            news.set()
        return index

    def advance(self):
        for index in range(self.disk.last()[1], self.commit_index, -1):
            if self.disk.term_at(index) != self.term:
                break
            if self.is_majority(1 + sum(match >= index for match in self.match_index.values())):
                self.commit(index)
                break

    def commit(self, index):
        for entry in self.disk.entries(self.commit_index + 1, max(0, index - self.commit_index)):
            self.commit_index += 1
            result = self.apply(entry)
            waiter = self.waiters.pop((self.commit_index, entry.term), None)
            if waiter and not waiter.done():
                waiter.set_result(result)

    def apply(self, entry):
        if not entry.key:
            return True
        known = self.clients.get(entry.client_id)
        if known and entry.sequence <= known[0]:
            return known[1]
        swapped = True
        if entry.compares:
            swapped = self.data.get(entry.key) == (
                entry.expected if entry.HasField("expected") else None
            )
        if swapped:
            if entry.deletes:
                self.data.pop(entry.key, None)
            else:
                self.data[entry.key] = entry.value
        if entry.client_id:
            self.clients[entry.client_id] = (entry.sequence, swapped)
        return swapped

    async def propose(self, entry):
        """The entry's result, or None if it was not committed in time."""
        place = (self.append(entry), self.term)
        waiter = self.waiters[place] = asyncio.get_running_loop().create_future()
        self.advance()
        try:
            return await asyncio.wait_for(waiter, 1.5)
        except asyncio.TimeoutError:
            return None
        finally:
            self.waiters.pop(place, None)

    async def RequestVote(self, request, context):
        await self.wait_until_awake()
        self.observe(request.term)
        granted = (
            request.term == self.term
            and self.voted_for in (None, request.candidate_id)
            and (request.last_log_term, request.last_log_index) >= self.disk.last()
        )
        if granted:
            self.voted_for = request.candidate_id
            self.disk.set_meta(self.term, self.voted_for)
            print(f"Voted for node {self.voted_for}")
            self.restart_timer()
        return pb.RequestVoteReply(term=self.term, result=granted)

    async def AppendEntries(self, request, context):
        await self.wait_until_awake()
        self.observe(request.term)
        if request.term < self.term:
            return pb.AppendEntriesReply(term=self.term, success=False)
        if self.role != "follower":
            self.set_role("follower")
        self.leader = request.leader_id
        self.restart_timer()
        if self.disk.term_at(request.prev_log_index) != request.prev_log_term:
            return pb.AppendEntriesReply(term=self.term, success=False)
        for offset, entry in enumerate(request.entries):
            index = request.prev_log_index + 1 + offset
            if self.disk.term_at(index) != entry.term:
                self.disk.replace_from(index, request.entries[offset:])
                break
        self.commit(min(request.leader_commit, request.prev_log_index + len(request.entries)))
        return pb.AppendEntriesReply(term=self.term, success=True)

    async def GetLeader(self, request, context):
        await self.wait_until_awake()
        print("Command from client: getleader")
        who = self.leader if self.leader is not None else self.voted_for
        if who is None:
            return pb.GetLeaderReply()
        print(who, self.cluster[who])
        return pb.GetLeaderReply(leader_id=who, address=self.cluster[who])

    async def Suspend(self, request, context):
        await self.wait_until_awake()
        print(f"Command from client: suspend {request.period}")
        print(f"Sleeping for {request.period} seconds")
        self.awake.clear()
        self.restart_timer()
        asyncio.get_running_loop().call_later(request.period, self.wake)
        return pb.SuspendReply()

    def wake(self):
        self.awake.set()
        self.restart_timer()

    async def SetVal(self, request, context):
        await self.wait_until_awake()
        if self.role == "leader":
            result = await self.propose(
                pb.Entry(
                    key=request.key,
                    value=request.value,
                    client_id=request.client_id,
                    sequence=request.sequence,
                )
            )
            return pb.SetValReply(success=result is not None)
        if self.leader is None:
            return pb.SetValReply()
        return await self.call(self.peers[self.leader].SetVal, request, 2) or pb.SetValReply()

    async def CompareAndSet(self, request, context):
        await self.wait_until_awake()
        if self.role != "leader":
            return pb.CompareAndSetReply()
        result = await self.propose(
            pb.Entry(
                key=request.key,
                value=request.value,
                client_id=request.client_id,
                sequence=request.sequence,
                compares=True,
                expected=request.expected if request.HasField("expected") else None,
                deletes=not request.HasField("value"),
            )
        )
        return pb.CompareAndSetReply(success=result is not None, swapped=bool(result))

    async def GetVal(self, request, context):
        await self.wait_until_awake()
        confirmed = self.role == "leader" and await self.propose(pb.Entry()) is not None
        return pb.GetValReply(
            success=request.key in self.data,
            value=self.data.get(request.key, ""),
            confirmed=confirmed,
        )


async def serve(me, folder):
    lines = [line.split() for line in Path("config.conf").read_text().splitlines() if line.strip()]
    cluster = {int(i): f"{host}:{port}" for i, host, port in lines}
    raft = Raft(me, cluster, Disk(folder))
    server = grpc.aio.server()
    rpc.add_RaftServicer_to_server(raft, server)
    server.add_insecure_port(cluster[me])
    await server.start()
    print(f"The server starts at {cluster[me]}")
    print(f"I am a follower. Term: {raft.term}")
    raft.restart_timer()
    try:
        await server.wait_for_termination()
    finally:
        await server.stop(0)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir", type=Path)
    args = parser.parse_args()
    with contextlib.suppress(KeyboardInterrupt, asyncio.CancelledError):
        asyncio.run(serve(args.id, args.data_dir or Path("data", str(args.id))))
