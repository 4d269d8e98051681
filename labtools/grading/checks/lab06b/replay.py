"""Lab 6b: record what a leader sends, and send it to an empty follower with chosen changes."""

import copy

import grpc
from google.protobuf.message import Message

from labtools.author import Failed, Scene, pass_time, require
from labtools.grading.checks.lab06.messages import agrees, numbers, renumber
from labtools.grading.checks.lab06.server import APPEND, described
from labtools.grading.checks.lab06b.store import Store, pair
from labtools.grading.harness.protos import show, status_of

TERM, PREVIOUS_TERM, COMMIT = 0, 3, 4  # places among the numbers of an AppendEntries


class Replay:
    """A follower that has two entries, and has not been told that they are committed."""

    def __init__(self, scene: Scene) -> None:
        self.scene, store = scene, Store(scene)
        self.keys = []
        for _ in range(2):
            key, value = store.set(*pair(scene))
            self.keys.append(key)
            store.spread(key, value)  # so that each entry travels alone
        pass_time(0.15)  # and a heartbeat comes last
        store.await_entry(self.keys[-1])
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
        try:
            return agrees(self.server.caller.send(self.method, request))
        except grpc.RpcError as error:
            raise Failed("an answer to AppendEntries", status_of(error), self.server.lane) from None
