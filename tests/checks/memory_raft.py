"""A server for the scenarios of labs 6 and 6b that runs in memory and in virtual time.

It is the core of the full lab 6, perhaps with an edit of its text as a bug.
"""

import collections
import functools
import math
import random
import sys
import types
from concurrent.futures import Future
from unittest import mock

from labtools.author import Failed, Spoiled
from labtools.catalog import ROOT
from labtools.checks.lab06.driver import subject
from labtools.checks.lab06.driver.link import Answer, PeerCall
from labtools.checks.lab06.driver.wire import Dialect
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06b.driver.wire import LogWire
from labtools.harness.steps import Steps
from labtools.records.trace import Trace
from labtools.rules.specs import lab6 as spec
from labtools.rules.specs.lab6 import ME, Entry
from tests.lab06.core import protocol
from tests.support.harness import load

UNEDITED = "protocol", "commands", "ordered", "contract"
CALL = 0.0005  # s that a call takes


def core(*edits):
    """Return the class Raft, with edits (old, new) of whichever file has the old text."""
    modules = {}
    whole = ""
    unedited = {f"core.{name}": load(ROOT / f"lab06_raft/core/{name}.py") for name in UNEDITED}
    with mock.patch.dict(sys.modules, unedited):
        for name in ("log", "state_machine", "replica", "snapshots", "leader", "timer", "raft"):
            text = (ROOT / f"lab06_raft/core/{name}.py").read_text("utf-8")
            whole += text
            for old, new in edits:
                text = text.replace(old, new)
            module = types.ModuleType(f"core.{name}")
            module.__package__ = "core"
            modules[name] = module
            sys.modules[module.__name__] = module
            exec(text, vars(module))
    assert all(whole.count(old) == 1 for old, _ in edits)
    return modules["raft"].Raft


class MemoryLink:
    rpcs = {"GetLeader"}

    def __init__(self, kind, scene, size):
        self.time = 1.0
        self.inbox = collections.deque()
        self.writes = {}
        self.wakes = 0.0
        self.raft = kind(ME, range(size), lambda: scene.random.uniform(0.15, 0.3), self.time)
        self.passed_on = []
        self.failing = set()
        scene.tried.append("start")

    def now(self):
        return self.time

    def measure_delay(self):
        return lambda: 0.0

    def has_ended(self):
        return getattr(self.raft, "has_crashed", False)

    def last_words(self):
        return "it has ended"

    def records_of(self, answer):
        return []

    def begin(self, step, timeout):
        future = Future()
        began = self.time

        def end(**fields):
            future.set_result(Answer(began, self.time, **fields))

        self._pass(CALL)
        if self.time < self.wakes:
            end(error="suspended", is_late=True)
        elif isinstance(step, spec.Request):
            term, result, *_ = self._reply(step)
            end(term=term, result=result)
        else:
            self._command(end, step.rpc, *step.values)
        self._flush()
        return future

    def _reply(self, step):
        if isinstance(step, spec.RequestVote):
            request = protocol.RequestVoteRequest(*vars(step).values())
            return self.raft.request_vote(request, self.time)
        entries = tuple(protocol.Entry(*entry) for entry in step.entries)
        fields = step.term, step.sender, step.previous, step.previous_term, entries, step.commit
        return self.raft.append_entries(protocol.AppendEntriesRequest(*fields), self.time)

    def _command(self, end, rpc, *values):
        if rpc == "Suspend":
            self.wakes = self.time + values[0]
            self.raft.restart_timer(self.wakes)
        elif rpc == "SetVal" and self.raft.leadership:
            leadership = self.raft.leadership
            self.writes[end] = leadership.propose(protocol.Entry(0, *values))
            leadership.replicate()
        elif rpc == "SetVal":
            self.passed_on.append((self.raft.leader_id, values[0].encode()))
            end(result=False)
        elif rpc == "GetVal":
            end(value=self.raft.values.get(*values))
        else:
            end(leader=self.raft.known_leader())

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
            request = self._request(call.request)
            self.inbox.append(PeerCall(self.time, math.inf, call.peer, request, self._ending(call)))
        for end, place in list(self.writes.items()):
            result = raft.replica.outcome(place)
            if result is not None:
                del self.writes[end]
                end(result=result)

    def _request(self, request):
        if isinstance(request, protocol.RequestVoteRequest):
            return spec.RequestVote(*request[:4])
        entries = tuple(Entry(*entry[:3]) for entry in request.entries)
        return spec.AppendEntries(*request[:4], entries, request.leader_commit)

    def _ending(self, call):
        def end(reply):
            self.time += CALL / 10
            if not reply or self.time < self.wakes:
                self.raft.call_lost(call)
            elif isinstance(call.request, protocol.RequestVoteRequest):
                self.raft.request_vote_reply(call, protocol.RequestVoteReply(*reply[:2]), self.time)
            else:
                answer = protocol.AppendEntriesReply(*reply[:2], reply.length + 1)
                self.raft.append_entries_reply(call, answer, self.time)
            self._flush()

        return end


def empty_scene(seed=0):
    """Return as much of a scene as a walk uses."""
    return types.SimpleNamespace(
        random=random.Random(seed),
        trace=Trace(),
        tried=[],
        steps=Steps(print, lambda: None),
        is_attached=False,
        milestone=0,
        _is_dropped=lambda check: False,
        _missed=set(),
        allow=lambda seconds: seconds,
        time_limit=240,
        expects_failure=False,
        programs=[],
        is_in_doubt=False,
        counts=collections.Counter(),
        stop_programs=lambda: None,
        _on_row_failure=lambda failure: None,
        with_exceptions=lambda seen: seen,
    )


def failure_of(scenario, kind, seed=0, link=MemoryLink, remarks=None):
    """Run a scenario with a server of this class; return its failure, or None.

    The scenario's remarks are appended to the list `remarks`.
    """
    scene = empty_scene(seed)
    if remarks is None:
        remarks = []
    scene.remark = remarks.append
    scene.known = functools.cache(lambda factory: factory())
    scene.rubric = []
    scene.waives = lambda _: False
    scene.note_step = lambda step, each_time: scene.tried.append(step)
    scene.known(Habits).asks_for_votes = True
    scene.known(Dialect).wire = LogWire(scene.known(Dialect).wire, None)
    with mock.patch.object(subject, "Link", functools.partial(link, kind)):
        for tries_left in reversed(range(5)):
            try:
                return scenario(scene)
            except Failed as failed:
                if not (tries_left and isinstance(failed, Spoiled)):
                    return failed
