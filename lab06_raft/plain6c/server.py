"""A server of a store that programs can rely on (Raft paper, §8): python3 server.py ID

Term, vote and log are on disk before any message tells of them, so a restart breaks no promise.
Each server remembers the last write of each client, so a retry is applied once. A leader confirms
a read only when it has heard from a majority again, so that read is fresh.

The log is that of lab 6b: replication.py is that lab's server.py.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
"""

import argparse
import json
import os
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import election
import raft_pb2 as pb
import replication
from google.protobuf import json_format
from grpc import ServicerContext as Context

COMMIT_TIMEOUT = 2  # s that a write waits for a majority
READ_TIMEOUT = 1  # s that a read waits for one


def replace_file(path: Path, data: bytes) -> None:
    """Write a file so that a crash or a power cut leaves it whole: the old one or the new one."""
    draft = path.with_suffix(".new")
    with draft.open("wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    draft.replace(path)
    if os.name == "posix":  # The new name is part of the folder, which Windows cannot sync.
        folder = os.open(path.parent, os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)


def optional(message: Any, field: str) -> str | None:
    """Return an optional field, or None if it is not set. Protobuf itself would return ""."""
    return getattr(message, field) if message.HasField(field) else None


class Server(replication.Server):
    def __init__(self, folder: Path, my_id: int, addresses: dict[int, str]) -> None:
        super().__init__(my_id, addresses)
        self.file = folder / "state.json"
        self.saved: object = None  # tells whether the state has changed since the last save
        self.sessions: dict[int, tuple[int, bool]] = {}  # by client: its last sequence and result
        self.results: dict[int, bool | None] = {}  # by index: what `apply` has returned
        if self.file.exists():
            self.load()

    # The disk

    def load(self) -> None:
        # Milestone 1: read term, vote and log from self.file (R5).
        self.current_term, self.voted_for, entries = json.loads(self.file.read_bytes())
        self.log = [json_format.ParseDict(entry, pb.Entry()) for entry in entries]
        # End.

    def save(self) -> None:
        """Bring the disk up to date, in a form that `load` reads (milestone 1).

        A conflict can change the log and leave its length as it was (R3, R5):
        >>> from tempfile import TemporaryDirectory
        >>> with TemporaryDirectory() as folder:
        ...     server = Server(Path(folder), 0, {0: "nowhere"})
        ...     server.current_term, server.voted_for = 3, 0
        ...     for term in 2, 3:
        ...         server.log[1:] = [pb.Entry(term=term, key="x", value="1")]
        ...         server.save()
        ...     restarted = Server(Path(folder), 0, {0: "nowhere"})
        >>> restarted.current_term, restarted.voted_for, [entry.term for entry in restarted.log[1:]]
        (3, 0, [3])
        >>> restarted.values  # It does not know whether the entry is committed.
        {}
        """
        began = time.monotonic()
        # Milestone 1: if term, vote or log have changed, write them; see json_format (R2 to R4).
        # The index and the term of its last entry identify a whole log (§5.3).
        state = self.current_term, self.voted_for, len(self.log), self.log[-1].term
        if state != self.saved:
            entries = [json_format.MessageToDict(entry) for entry in self.log]
            replace_file(self.file, json.dumps([*state[:2], entries]).encode())
            self.saved = state
        # End.
        self.deadline += time.monotonic() - began  # A slow disk must not use the timeout up.

    def RequestVote(self, request: pb.RequestVoteRequest, context: Context) -> pb.RequestVoteReply:
        # Milestone 1: answer as in lab 6b, but save before the reply leaves (R2).
        with self.lock:
            ballot = super().RequestVote(request, context)
            self.save()
            return ballot
        # End.

    def AppendEntries(
        self, request: pb.AppendEntriesRequest, context: Context
    ) -> pb.AppendEntriesReply:
        # Milestone 1: answer as in lab 6b, but save before the reply leaves (R2, R3).
        with self.lock:
            receipt = super().AppendEntries(request, context)
            self.save()
            return receipt
        # End.

    def ask(self, method: Callable[..., Any], request: Any, then: Callable[[Any], None]) -> None:
        # Milestone 1: a request tells of this server's state too (R2).
        self.save()
        # End.
        super().ask(method, request, then)

    def commit_what_a_majority_has(self) -> None:
        # Milestone 1: the leader is about to count its own copy (R4).
        self.save()
        # End.
        super().commit_what_a_majority_has()

    # Writes

    def SetVal(self, request: pb.SetValRequest, context: Context) -> pb.SetValReply:
        with self.lock:
            if self.state == "leader":
                return pb.SetValReply(success=bool(self.write(request, context)))
        return super().SetVal(request, context)

    def append(self, key: str, value: str) -> bool:
        """Refuse a SetVal during which this server was elected: its entry would lack the client."""
        return False

    def CompareAndSet(
        self, request: pb.CompareAndSetRequest, context: Context
    ) -> pb.CompareAndSetReply:
        # Milestone 2: self.write it with the further fields of its entry, and reply (R6).
        expected, deletes = optional(request, "expected"), not request.HasField("value")
        swapped = self.write(request, context, compares=True, expected=expected, deletes=deletes)
        return pb.CompareAndSetReply(success=swapped is not None, swapped=swapped)
        # End.

    def write(self, request: Any, context: Context, **fields: object) -> bool | None:
        """Put a client's request into the log; return its result, or None if that is unknown."""
        entry = pb.Entry(key=request.key, value=request.value, **fields)
        entry.client_id, entry.sequence = request.client_id, request.sequence
        with self.lock:
            self.refuse_if_suspended(context)
            if self.state != "leader":
                return None
            # Milestone 1: as `append` in your lab 6b, but return the entry's self.results.
            index, entry.term = len(self.log), self.current_term
            self.log.append(entry)
            self.commit_what_a_majority_has()
            is_applied = self.committed.wait_for(lambda: index in self.results, COMMIT_TIMEOUT)
            self.refuse_if_suspended(context)
            is_ours = is_applied and self.log[index].term == entry.term
            return self.results[index] if is_ours else None
            # End.

    def commit(self, index: int) -> None:
        # Milestone 1: as in your lab 6b, but self.apply each entry, and fill self.results.
        while self.commit_index < index:
            self.commit_index += 1
            self.results[self.commit_index] = self.apply(self.log[self.commit_index])
        self.committed.notify_all()
        # End.

    def apply(self, entry: pb.Entry) -> bool | None:
        """Execute an entry unless it is a duplicate; return its first result, if that is known.

        In milestone 2, a retry gets the first result, and undoes no other client's write (R8):
        >>> server = Server(Path("nowhere"), 0, {0: "nowhere"})
        >>> write = pb.Entry(key="x", value="1", client_id=7, sequence=1)
        >>> server.apply(write), server.apply(pb.Entry(key="x", value="2")), server.apply(write)
        (True, True, True)
        >>> server.values
        {'x': '2'}
        """
        # Milestone 2: consult and update self.sessions, if the entry has a client (R8, R9).
        if entry.client_id:
            sequence, result = self.sessions.get(entry.client_id, (0, False))
            if entry.sequence <= sequence:
                return result if entry.sequence == sequence else None
            result = self.execute(entry)
            self.sessions[entry.client_id] = entry.sequence, result
            return result
        # End. Starter: pass
        return self.execute(entry)

    def execute(self, entry: pb.Entry) -> bool:
        """Change the store; return False if a comparison forbids that (milestone 2).

        To expect the empty string is not the same as to expect no value (R6):
        >>> server = Server(Path("nowhere"), 0, {0: "nowhere"})
        >>> server.execute(pb.Entry(key="x", value="1", compares=True, expected="")), server.values
        (False, {})
        >>> server.execute(pb.Entry(key="x", value="", compares=True)), server.values
        (True, {'x': ''})
        >>> deletion = pb.Entry(key="x", compares=True, expected="", deletes=True)
        >>> server.execute(deletion), server.values
        (True, {})
        """
        # Milestone 2: compare, and delete, if the entry says so (R6, R7).
        if entry.compares and self.values.get(entry.key) != optional(entry, "expected"):
            return False
        if entry.deletes:
            self.values.pop(entry.key, None)
            return True
        # End. Starter: pass
        if entry.key:
            self.values[entry.key] = entry.value
        return True

    # Reads

    def GetVal(self, request: pb.GetValRequest, context: Context) -> pb.GetValReply:
        with self.lock:
            self.refuse_if_suspended(context)
            confirmed = self.state == "leader" and self.confirm()
            reply = super().GetVal(request, context)
            reply.confirmed = confirmed
            return reply

    def confirm(self) -> bool:
        """Wait until the store has all that was committed before now; return whether it does."""
        # Milestone 3: hear from a majority anew, and await a commit of this term (R10 to R12).
        term, followers = self.current_term, {self.id}

        def count(peer: int, reply: pb.AppendEntriesReply) -> None:
            followers.add(peer)  # `ask` passes a reply on only while the term lasts.
            self.committed.notify_all()

        def is_fresh() -> bool:
            return len(followers) >= self.majority and self.log[self.commit_index].term == term

        # This heartbeat follows index 0, so it fits every log and changes none.
        heartbeat = pb.AppendEntriesRequest(term=term, leader_id=self.id)
        for peer, stub in self.peers.items():
            self.ask(stub.AppendEntries, heartbeat, partial(count, peer))
        return bool(self.committed.wait_for(is_fresh, READ_TIMEOUT))
        # End. Starter: return False


def main() -> None:
    parser = argparse.ArgumentParser(usage="server.py ID [--data-dir DIR]")
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir", type=Path, metavar="DIR", help="default: data/ID")
    args = parser.parse_args()
    folder = args.data_dir or Path("data", str(args.id))
    folder.mkdir(parents=True, exist_ok=True)
    sys.argv[1] = str(args.id)  # election.main looks there, even if --data-dir came first.
    election.main(partial(Server, folder))  # type: ignore[arg-type]  # It serves as the class.


if __name__ == "__main__":
    main()
