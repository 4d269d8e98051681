"""A server for the walks of labs 6 and 6b that runs in memory and in virtual time.

It is the core of the full lab 6, perhaps with an edit of its text as a bug.
"""

import collections
import random
import sys
import types
from concurrent.futures import Future
from unittest import mock

from labtools.author import Walk
from labtools.catalog import ROOT
from labtools.grading.checks.lab06 import rules, steps, walks
from labtools.grading.checks.lab06.driver import Driver, NoAnswer, OpenCall
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.steps import Called, Reply
from labtools.grading.checks.lab06b import walks as log_walks
from labtools.grading.checks.lab06b.driver import LogDriver
from labtools.grading.checks.lab06b.spec import Entry
from labtools.grading.checks.lab06b.steps import GetVal, Returned, SetVal
from labtools.grading.common.trace import Trace
from tests.lab06.core import protocol

CALL = 0.0005  # s that a call takes


def core(*edits):
    """Return the class Raft, with edits (old, new) of whichever file has the old text."""
    modules, whole = {}, ""
    with mock.patch.dict(sys.modules, protocol=protocol):
        for name in ("log", "state_machine", "replica", "snapshots", "leader", "raft"):
            text = (ROOT / f"lab06_raft/{name}.py").read_text("utf-8")
            whole += text
            for old, new in edits:
                text = text.replace(old, new)
            modules[name] = sys.modules[name] = types.ModuleType(name)
            exec(text, vars(modules[name]))
    assert all(whole.count(old) == 1 for old, _ in edits)
    return modules["raft"].Raft


class MemoryLink:
    def __init__(self, kind, seed, has_log):
        self.kind, self.rng, self.has_log, self.time = kind, random.Random(seed), has_log, 1.0

    def start(self, size):
        self.raft = self.kind(ME, range(size), lambda: self.rng.uniform(0.15, 0.3), self.time)
        self.inbox, self.writes, self.wakes = collections.deque(), {}, 0.0

    def now(self):
        return self.time

    def has_ended(self):
        return getattr(self.raft, "has_crashed", False)

    def is_unfinished(self):
        return False

    def printed(self):
        return ""

    def call(self, step, timeout):
        self._pass(CALL)
        if self.time < self.wakes:
            raise NoAnswer("suspended", is_late=True)
        try:
            return self._reply(step)
        finally:
            self._flush()

    def _reply(self, step):
        raft = self.raft
        if isinstance(step, steps.GetLeader):
            return raft.known_leader()
        if isinstance(step, GetVal):
            return raft.values.get(step.key)
        if isinstance(step, steps.RequestVote):
            own = raft.log.last_index, raft.log.last_term
            end = (step.last_index, step.last_term) if self.has_log else own
            request = protocol.RequestVoteRequest(step.term, step.sender, *end)
            return Reply(*raft.request_vote(request, self.time))
        entries = tuple(protocol.Entry(*entry) for entry in step.entries)
        fields = step.term, step.sender, step.previous, step.previous_term, entries, step.commit
        return Reply(*raft.append_entries(protocol.AppendEntriesRequest(*fields), self.time)[:2])

    def begin(self, step):
        future = Future()
        future.set_result(self.call(step, 1))
        return future

    def launch(self, step):
        if not isinstance(step, SetVal):
            self.wakes = self.time + step.seconds
            self.raft.restart_timer(self.wakes)
        elif leadership := self.raft.leadership:
            self.writes[step] = leadership.propose(protocol.Command(step.key, step.value))
            leadership.replicate()
            self._flush()
        else:
            self.inbox.append(Returned(self.time, step, False))

    def receive(self, timeout):
        if not self.inbox and timeout:
            self._pass(min(timeout, max(self.raft.deadline - self.time, CALL)))
        return self.inbox.popleft() if self.inbox else None

    def _pass(self, seconds):
        self.time += max(seconds, 1e-6)
        self.raft.tick(self.time)
        self._flush()

    def _flush(self):
        raft = self.raft
        raft.mark_saved(raft.take_unsaved())
        for call in raft.take_outbox():
            self.inbox.append(OpenCall(self._called(call), self._ending(call)))
        for write, place in list(self.writes.items()):
            if (result := raft.replica.outcome(place)) is not None:
                is_stored = raft.values.get(write.key) == write.value
                self.inbox.append(Returned(self.time, write, result, is_stored))
                del self.writes[write]

    def _called(self, call):
        if isinstance(it := call.request, protocol.RequestVoteRequest):
            return Called(self.time, call.peer, steps.RequestVote(*it))
        entries = tuple(Entry(*entry[:3]) for entry in it.entries)
        return Called(self.time, call.peer, steps.AppendEntries(*it[:4], entries, it[5]))

    def _ending(self, call):
        def end(reply, length):
            self.time += CALL / 10
            if not reply or self.time < self.wakes:
                self.raft.call_lost(call)
            elif isinstance(call.request, protocol.RequestVoteRequest):
                self.raft.request_vote_reply(call, protocol.RequestVoteReply(*reply[:2]), self.time)
            else:
                answer = protocol.AppendEntriesReply(*reply[:2], (length or 0) + 1)
                self.raft.append_entries_reply(call, answer, self.time)
            self._flush()
            return True

        return end


def empty_scene(seed=0):
    """Return as much of a scene as a walk uses."""
    return types.SimpleNamespace(
        random=random.Random(seed),
        trace=Trace(),
        tried=[],
        time_limit=240,
        expects_failure=False,
        programs=[],
        is_in_doubt=False,
        counts=collections.Counter(),
        stop_programs=lambda: None,
        with_exceptions=lambda seen: seen,
    )


def walk_elections(kind, seed):
    phases = [*walks.phases(), walks.Phase(3, walks.COMMANDS, [rules.PRINTS])]
    driver = Driver(MemoryLink(kind, seed, has_log=False), patience=4)
    return walks.take(Walk(empty_scene(seed)), driver, walks.elections(driver), phases)


def walk_logs(kind, seed, milestone=4, most=3):
    walk, driver = Walk(empty_scene(seed)), LogDriver(MemoryLink(kind, seed, has_log=True), 4)
    lab = log_walks.replication(driver, most)
    return walks.take(walk, driver, lab, log_walks.phases(milestone))
