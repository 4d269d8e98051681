"""Lab 6b: record what a leader sends, and send it to an empty follower with chosen changes."""

import copy

from google.protobuf.message import Message

from labtools.author import Scene, require
from labtools.compat.raft.store import Store
from labtools.grading.checks.lab06.programs.server import described
from labtools.records.messages import show
from labtools.rules.messages import agrees, numbers, renumber
from labtools.rules.task import APPEND

TERM, PREVIOUS_TERM, COMMIT = 0, 3, 4  # places among the numbers of an AppendEntries


class Replay:
    """A follower that has two entries, and has not been told that they are committed."""

    def __init__(self, scene: Scene) -> None:
        self.scene, store = scene, Store.small(scene)
        self.keys = [store.begin()[0], store.begin()[0]]  # so that each entry travels alone
        store.await_heartbeat(self.keys[-1])
        cluster, follower = store.cluster, store.followers[0]
        calls = cluster.link(store.leader, follower).calls
        self.method = described(scene, APPEND)
        beats = [it for it in cluster.sent(APPEND) if it.receiver == follower]
        accepted = sorted((it.call for it in beats if agrees(it.call.reply)), key=lambda c: c.began)
        self.requests = [call.requests[0] for call in accepted]
        is_whole = accepted and len(numbers(self.requests[0])) > COMMIT
        require(is_whole, "AppendEntries has its six fields, and succeeds", show(calls[-1].request))
        cluster.kill(*cluster.others())
        cluster.start(follower)
        self.server, self._term = cluster.servers[follower], store.term + 100
        scene.note_step("send it the same AppendEntries again, without their commit index")
        for request in self.requests:
            self.send(request)

    def send(self, request: Message, changes: dict[int, int] | None = None) -> bool:
        """Send a request with other numbers at these places; return its success."""
        self._term += 10  # ahead of the follower's own elections
        changes = {TERM: self._term, COMMIT: numbers(self.requests[0])[COMMIT], **(changes or {})}
        request = copy.deepcopy(request)
        renumber(request, changes)
        return agrees(self.server.send(APPEND, request))
