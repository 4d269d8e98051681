"""A cluster of lab 6c whose calls a test makes up, and that the rules judge one by one."""

import functools
import shutil
import tempfile
from pathlib import Path

from google.protobuf import message_factory

from labtools.catalog import plain_folder
from labtools.harness.protos import Services
from labtools.records.batch import CLIENT, Batch
from labtools.records.calls import Call
from labtools.rules.raft import Judge
from labtools.rules.task import task_of
from tests.support.edits import change

TICK = 0.001  # s between two events


@functools.cache
def methods_with(*edits):
    with tempfile.TemporaryDirectory() as folder:
        proto = Path(shutil.copyfile(plain_folder("6c") / "raft.proto", Path(folder, "raft.proto")))
        for old, new in edits:
            change(proto, old, new)
        return Services(Path(folder)).methods


class Cluster:
    """An edit is an old and a new text of the .proto file."""

    def __init__(self, size=3, *edits, is_exact=True):
        methods = methods_with(*edits)
        self.judge = Judge(task_of(methods, [])._replace(lab="6c"), size, is_exact)
        self.now = 0.0
        self.violations = []
        self._methods = {method.name: method for method in methods}

    def _tick(self):
        self.now += TICK
        return self.now

    def begin(self, name, sender, receiver, is_lost=False, **fields):
        method = self._methods[name]
        call = Call(method, began=self._tick(), receiver=f"server {receiver}")
        call.sender = sender if sender == CLIENT else f"server {sender}"
        call.requests.append(message_factory.GetMessageClass(method.input_type)(**fields))
        self.violations += self.judge.read(Batch([], [call], []))
        if is_lost:
            return self.end(call)
        call.delivered = self._tick()
        return call

    def end(self, call):
        call.done = True
        self.violations += self.judge.read(Batch([], [], [call]))
        return call

    def answer(self, call, **fields):
        call.replies.append(message_factory.GetMessageClass(call.method.output_type)(**fields))
        call.answered = self._tick()
        self.end(call)
        call.returned = self._tick()
        return call

    def restart(self, server):
        self.judge.restart(f"server {server}", self._tick())

    def ask_for_vote(self, candidate, voter, term, end=(0, 0), **fields):
        fields["last_log_index"], fields["last_log_term"] = end
        return self.begin("RequestVote", candidate, voter, term=term, **fields)

    def vote(self, candidate, voter, term, end=(0, 0)):
        return self.answer(self.ask_for_vote(candidate, voter, term, end), term=term, result=True)

    def elect(self, candidate, voters, term, end=(0, 0)):
        for voter in voters:
            self.vote(candidate, voter, term, end)

    def send(self, leader, follower, term, after=(0, 0), commit=0, **fields):
        fields["prev_log_index"], fields["prev_log_term"] = after
        fields["leader_commit"] = commit
        return self.begin("AppendEntries", leader, follower, term=term, **fields)

    def append(self, leader, follower, term, **fields):
        return self.answer(self.send(leader, follower, term, **fields), term=term, success=True)

    def write(self, server, key, value):
        """Let a leader of term 1 commit a write with the next server."""
        call = self.begin("SetVal", CLIENT, server, key=key, value=value)
        self.append(server, server + 1, 1, entries=[{"term": 1, "key": key, "value": value}])
        return self.answer(call, success=True)

    def found(self):
        """Return the fields of the first violation."""
        violation = self.violations[0]
        assert violation.call in violation.evidence
        return violation.lab, violation.requirement, violation.server, violation.call
