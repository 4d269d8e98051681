"""Lab 6c, a linearizable store, with asyncio and grpc.aio: python3 server.py ID --data-dir DIR

The log is that of replication.py. This file adds the disk, retries and confirmed reads. The state
changes in memory first, and each message that tells of it waits for `save`.
"""

import argparse
import asyncio
import contextlib
import json
import os
from functools import partial
from pathlib import Path

import election
import raft_pb2 as pb
import replication
from google.protobuf import json_format

READ_TIMEOUT = 1.5  # s that a read waits for a majority


def sync_folder(folder):
    """Make the names in a folder survive a power cut. Windows cannot do that."""
    if os.name == "posix":
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def replace_file(path, data):
    """Write a file so that a crash or a power cut leaves it whole: the old one or the new one."""
    draft = path.with_suffix(".new")
    with draft.open("wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    draft.replace(path)
    sync_folder(path.parent)


class Server(replication.Server):
    def __init__(self, folder, my_id, addresses):
        super().__init__(my_id, addresses)
        self.sessions = {}  # by client: its last sequence and result
        self.file = folder / "state.json"
        # After a kill the file may be only in the system's cache, so it counts as not saved.
        self.saved_version = None
        self.next_save = None  # the task that will write the file next, until it begins
        self.file_lock = asyncio.Lock()
        self.answer_lock = asyncio.Lock()
        if self.file.exists():
            self.load()

    # The disk

    def load(self):
        self.current_term, self.voted_for, entries = json.loads(self.file.read_bytes())
        self.log = [json_format.ParseDict(entry, pb.Entry()) for entry in entries]

    def version(self):
        # The index and the term of its last entry identify a whole log (Raft paper, §5.3).
        return self.current_term, self.voted_for, self.last_index, self.log[-1].term

    async def save(self):
        if self.version() == self.saved_version:
            return
        if self.next_save is None:
            self.next_save = self.spawn(self.write_file())
        # A cancelled caller must not cancel the write: others wait for it, and its thread goes on.
        await asyncio.shield(self.next_save)

    async def write_file(self):
        async with self.file_lock:
            self.next_save = None  # A change after this point needs another write.
            version = self.version()
            if version == self.saved_version:
                return
            entries = [json_format.MessageToDict(entry) for entry in self.log]
            data = json.dumps([self.current_term, self.voted_for, entries]).encode()
            await asyncio.to_thread(replace_file, self.file, data)
            self.saved_version = version

    # Replies that tell of the term, the vote or the log

    async def RequestVote(self, request, context):
        return await self.answer_and_save(super().RequestVote, request, context)

    async def AppendEntries(self, request, context):
        return await self.answer_and_save(super().AppendEntries, request, context)

    async def GetLeader(self, request, context):
        return await self.answer_and_save(super().GetLeader, request, context)

    async def answer_and_save(self, handler, request, context):
        # With the lock, no other request replaces the entries that this reply is about to confirm.
        async with self.answer_lock:
            reply = await handler(request, context)
            await self.save()
        await self.refuse_if_suspended(context)
        return reply

    # Writes

    async def CompareAndSet(self, request, context):
        await self.refuse_if_suspended(context)
        if self.state != "leader":
            return pb.CompareAndSetReply(success=False)
        entry = self.entry_for(request)
        entry.compares = True
        entry.deletes = not request.HasField("value")
        if request.HasField("expected"):
            entry.expected = request.expected
        swapped = await self.write(entry)
        await self.refuse_if_suspended(context)
        return pb.CompareAndSetReply(success=swapped is not None, swapped=swapped)

    def entry_for(self, request):
        entry = super().entry_for(request)
        entry.client_id = request.client_id
        entry.sequence = request.sequence
        return entry

    def apply(self, entry):
        """Execute an entry unless it is a duplicate; return its first result, if that is known."""
        if entry.client_id in self.sessions:
            last_sequence, last_result = self.sessions[entry.client_id]
            if entry.sequence == last_sequence:
                return last_result
            if entry.sequence < last_sequence:
                return None
        result = self.execute(entry)
        if entry.client_id:
            self.sessions[entry.client_id] = (entry.sequence, result)
        return result

    def execute(self, entry):
        """Change the store; return False if a comparison forbids that."""
        expected = entry.expected if entry.HasField("expected") else None
        if entry.compares and self.values.get(entry.key) != expected:
            return False
        if entry.deletes:
            self.values.pop(entry.key, None)
        elif entry.key:
            self.values[entry.key] = entry.value
        return True

    # Reads

    async def GetVal(self, request, context):
        await self.refuse_if_suspended(context)
        is_confirmed = self.state == "leader" and await self.confirm()
        reply = await super().GetVal(request, context)
        reply.confirmed = is_confirmed
        return reply

    async def confirm(self):
        """Wait until the store has all that was committed before now; return whether it does."""
        term = self.current_term
        supporters = {self.id}
        # This heartbeat follows index 0, so it fits every log and changes none.
        heartbeat = pb.AppendEntriesRequest(term=term, leader_id=self.id)

        async def probe(peer):
            reply = await self.ask(self.peers[peer].AppendEntries, heartbeat)
            if reply is not None:
                supporters.add(peer)
                self.progress.set()

        def is_fresh():
            has_committed = self.log[self.commit_index].term == term
            return has_committed and len(supporters) >= self.majority

        for peer in self.peers:
            self.spawn(probe(peer))
        return await self.wait_until(is_fresh, READ_TIMEOUT)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir", type=Path, metavar="DIR", help="default: data/ID")
    arguments = parser.parse_args()
    folder = arguments.data_dir or Path("data", str(arguments.id))
    folder.mkdir(parents=True, exist_ok=True)
    for parent in folder.parents:  # A power cut must not take a new folder away.
        with contextlib.suppress(OSError):  # A folder of the system may refuse, but it is not new.
            sync_folder(parent)
    election.main(partial(Server, folder), arguments.id)


if __name__ == "__main__":
    main()
