"""Lab 6's node without network, disk or timer: the test decides what its peers answer."""

import asyncio

from labtools.catalog import ROOT
from tests.support.harness import load

core = load(ROOT / "lab06_raft/serving/node.py")
memory_guard = load(ROOT / "lab06_raft/core/memory_guard.py")
waiting = load(ROOT / "lab06_raft/serving/waiting.py")
protocol = load(ROOT / "lab06_raft/core/protocol.py")
replica = load(ROOT / "lab06_raft/core/replica.py")


class Silent:
    """A peer that answers no call: the replies come from the test."""

    def __init__(self):
        self.asked = []

    async def ask(self, request, headers):
        self.asked.append(request)
        await asyncio.get_running_loop().create_future()


class Driven(core.Node):
    """Server 0 of three; the replies of its peers come from the test."""

    def __init__(self, save=lambda unsaved: None, executor=None, **limits):
        limits = replica.Limits(**limits)
        raft = core.Raft(0, range(3), lambda: 0.2, 0.0, limits=limits)
        self.said = []
        guard = memory_guard.MemoryGuard(raft, lambda: 1, print)
        addresses = dict.fromkeys(range(3), "nowhere:1")
        super().__init__(raft, addresses, save, executor, self._note, guard)
        raft.wins_as_caretaker = False  # The test gives the votes to the core itself.
        self.peers = {1: Silent(), 2: Silent()}

    def _note(self, before, after) -> None:
        self.said.append(after)

    def _arm_timer(self) -> None:
        """Arm no timer: the test calls `tick`."""

    async def commit(self, key: str):
        """Set a key as a client's command does; return what Node.submit() returns."""
        return await self.submit([protocol.Entry(key=key, value="1")], waiting.COMMIT_TIMEOUT)

    def lead(self) -> None:
        """Win the next election, with the vote of server 1."""
        self.step(self.raft.tick, self.raft.deadline)
        self.vote()
        self.acknowledge_all()

    def vote(self) -> None:
        log, term = self.raft.log, self.raft.current_term
        request = protocol.RequestVoteRequest(term, 0, log.last_index, log.last_term)
        reply = protocol.RequestVoteReply(term, True)
        self.step(self.raft.request_vote_reply, protocol.Call(1, request), reply, self.loop.time())
        assert self.raft.role is core.Role.LEADER

    def acknowledge_all(self) -> None:
        """Let server 1 acknowledge the whole log, which commits it."""
        self.hear(self.raft.log.last_index)

    def acknowledge_first(self) -> None:
        """Let server 1 answer that it has the no-op and the first command."""
        self.hear(2)

    def hear(self, index: int) -> None:
        raft, log = self.raft, self.raft.log
        entries = tuple(log.entries[: index - log.snapshot_index])
        copy = protocol.AppendEntriesRequest(
            raft.current_term, 0, log.snapshot_index, 0, entries, raft.commit_index
        )
        reply = protocol.AppendEntriesReply(raft.current_term, True)
        call = protocol.Call(1, copy, raft.leadership.round)
        self.step(raft.append_entries_reply, call, reply, self.loop.time())

    def depose(self) -> None:
        """Receive entries from a leader of the next term: a no-op after the committed entries."""
        raft, index = self.raft, self.raft.commit_index
        no_op = protocol.Entry(raft.current_term + 1)
        request = protocol.AppendEntriesRequest(
            raft.current_term + 1, 1, index, raft.log.term(index), (no_op,), index + 1
        )
        self.step(raft.append_entries, request, self.loop.time())

    @property
    def keys(self) -> list[str]:
        return [entry.key for entry in self.raft.log.entries if entry.key]

    @property
    def sent(self) -> list[str]:
        """The keys whose commands have been sent."""
        released = self.raft.leadership.released_index - self.raft.log.snapshot_index
        return [entry.key for entry in self.raft.log.entries[:released] if entry.key]


async def until(fact) -> None:
    async def look() -> None:
        while not fact():
            await asyncio.sleep(0)

    await asyncio.wait_for(look(), 5)
