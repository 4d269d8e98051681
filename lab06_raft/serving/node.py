"""Connects the core with the network, the clock and the disk.

All steps run one after the other in the thread of asyncio's event loop, so nothing is locked. A
step changes the core, then saves the change, announces it, and sends calls and replies. A save runs
in a thread of its own, one at a time. Announcements, replies and the calls for votes wait for it;
the event loop and a leader's calls do not.
"""

import asyncio
import math
import os
import sqlite3
import sys
import traceback
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Executor
from functools import cache, partial
from typing import Any, NamedTuple, NoReturn

import cli.tasks
from core.commands import AnyEntry, CommandFailed
from core.disk_guard import OtherCluster, OtherHistory
from core.guard import Guard
from core.protocol import (
    Call,
    Headers,
    InstallSnapshotReply,
    Place,
    Reply,
    Request,
    RequestVoteReply,
    RequestVoteRequest,
    Unsaved,
    versions_from_text,
    versions_to_text,
)
from core.raft import Raft, Role
from core.timer import HEARTBEAT_INTERVAL, STALL_TIMEOUT
from core.versions import Versions
from disk.storage import StorageError
from network.link import CallFailed, Failure
from network.peer_checks import PeerChecks
from network.peers import Peer
from network.setups import Setups

from .waiting import Waiting

# s by which timers may be late without overload. Other systems have coarser timers than Linux.
_USUAL_LATENESS = 0.005 if sys.platform == "linux" else STALL_TIMEOUT
LONGEST_SAVE = 5.0  # s; a leader whose disk hangs for longer makes way for another
MAX_TERM_STEP = 2**32  # more elections than any server can have missed
_OTHER_CLUSTER = (
    "ignoring calls from a server that has the files of another cluster. Either that cluster's"
    " config.conf names this server, or the servers have files from different runs of recover.py;"
    ' see "One good directory" in docs/labs/raft.md'
)
_OTHER_HISTORY = (
    "the leader, server {}, lacks entries that count as committed here; perhaps a majority has"
    ' forgotten them. The files are kept: see "Two histories" in docs/labs/raft.md'
)
_COMMAND_FAILED = (
    "{}. The command is committed, so no server can get past it: mend its `apply` in"
    " core/commands.py, and restart all servers, also those that still run"
)


def _exit(reason: str) -> NoReturn:
    os._exit(cli.complain(reason))


def _call_core(action: Callable, *args: object) -> Any:
    """Call a method of the core that may commit entries; end the process if a command raises."""
    try:
        return action(*args)
    except CommandFailed as failure:
        traceback.print_exception(failure.__cause__)
        _exit(_COMMAND_FAILED.format(failure))


class Announced(NamedTuple):
    """The part of a server's state that is announced."""

    role: Role | None
    term: int
    voted_for: int | None

    @property
    def leads(self) -> bool:
        return self.role is not None and self.role.leads


class Node:
    """One server without its RPC methods.

    Args:
        raft: the core. addresses: "host:port" of each server, by id.
        save: writes a change to the disk. executor: runs it; None if it takes no time.
        announce: is called with the state before and after each step that has changed it.
        guard: decides which messages the core gets, see core/guard.py.
    """

    def __init__(
        self,
        raft: Raft,
        addresses: Mapping[int, str],
        save: Callable[[Unsaved], None],
        executor: Executor | None,
        announce: Callable[[Announced, Announced], None],
        guard: Guard,
    ):
        self.loop = asyncio.get_running_loop()
        self.raft = raft
        self.suspended = False
        setups = Setups(raft, guard, cli.complain, _exit)
        self.checks = PeerChecks(raft, addresses, setups, lambda: self.suspended)
        self.peers = {peer: Peer(link, raft.timer) for peer, link in self.checks.links.items()}
        self.waiting = Waiting(raft, self.step)
        self.versions = Versions(raft)
        self.watchers: tuple = ()  # see reports.py
        self.guard = guard
        self._warn = cache(cli.complain)  # Each warning is printed once.
        self._has_had_leader = False
        self._save = save
        self._executor = executor
        self._announce = announce
        self._tasks: set[asyncio.Task] = set()
        self._wake_up: asyncio.TimerHandle | None = None
        self._is_saving = False
        self._save_began = self._save_ended = 0.0
        # What waits for the save under way, and what waits for the one that follows it; in order.
        self._after_save: dict[Callable, None] = {}
        self._after_next: dict[Callable, None] = {}

    def start(self) -> None:
        """Apply what is known to be committed, announce the first state, and let the timer run."""
        _call_core(self.guard.start)
        state = self._announced()
        self._announce(state._replace(role=None), state)
        self.raft.restart_timer(self.loop.time())
        self._arm_timer()
        self.checks.tick()

    def step(self, action: Callable, *args):
        """Call a method of the core; save and announce the change, and make the core's calls."""
        before = self._announced()
        result = _call_core(action, *args)
        self._begin_save()
        if (after := self._announced()) != before:
            self._when_saved(partial(self._announce, before, after))
        for call in self.raft.take_outbox():
            if isinstance(call.request, RequestVoteRequest):
                self._when_saved(partial(self._ask_for_vote, call))
            else:
                self._make(call)
        self.waiting.settle()
        self.raft.compact()
        self._arm_timer()
        for watcher in self.watchers:
            watcher.look()
        return result

    async def submit(self, commands: Sequence[AnyEntry], timeout: float) -> Place | None:
        """Commit a client's commands as the leader, and return the place of the last one.

        No other entry comes between them, so the last is in no log without the others. Return None
        if it is lost, if it takes longer than `timeout` seconds, or if too many commands wait.
        """
        outcome = self.step(self._propose, commands)
        return await self.waiting.within(outcome, timeout) if outcome else None

    def _propose(self, commands: Sequence[AnyEntry]) -> asyncio.Future | None:
        leadership = self.raft.leadership
        place = leadership.propose(*commands) if leadership else None
        return self.waiting.add_write(place) if place else None

    async def answer(
        self, receive: Callable, request: Request, headers: Headers, sender: bytes = b""
    ) -> Reply | None:
        """Return the core's reply to a peer's request, once all that it relies on is on disk.

        Return None if the guard does not admit the request. `sender` is that field of the message.
        """
        call = Call(self.raft.node_id, request)  # as its sender has made it
        self._tell_watchers(True, call)
        now = self.loop.time()
        # A step of its own: if it drops the log, waiting commands must not meet the new entries.
        try:
            self.step(self.guard.reconcile_request, request, headers, now)
        except OtherHistory as error:
            self._exit_or_warn(error, request, sender)
            return None
        if not self.guard.admits_request(request, headers):
            self.step(self.guard.turn_away, request, headers, now)
            return None
        reply = self.step(self._take_request, receive, request, headers, now)
        await self.saved()
        self._tell_watchers(False, call, reply)
        return reply

    def _take_request(
        self, receive: Callable, request: Request, headers: Headers, now: float
    ) -> Reply:
        reply = receive(request, now)
        self.guard.note_answered(request, headers, now)
        return reply

    def _exit_or_warn(self, error: OtherHistory, request: Request, sender: bytes) -> None:
        """End the process if a request that would harm the data directory is from its leader."""
        is_other_cluster = isinstance(error, OtherCluster)
        if isinstance(request, RequestVoteRequest) or (is_other_cluster and self._has_had_leader):
            self._warn(_OTHER_CLUSTER)
        elif self.checks.trust.is_checked(request.leader_id, sender):
            _exit(_OTHER_HISTORY.format(request.leader_id))
        # Else the sender is a stranger, or its check has not ended yet. The checks warn of it.

    def headers(self, request: Request | None = None) -> Headers:
        """Return what goes with a request of this server, or with any reply."""
        versions = versions_to_text(self.versions.known())
        older = versions_to_text(self.versions.older_followers())
        return self.guard.headers(request)._replace(versions=versions, older=older)

    async def saved(self) -> None:
        """Wait until all changes so far are on disk."""
        if self._is_saving:
            saved = asyncio.Event()
            self._when_saved(saved.set)
            try:
                await saved.wait()
            finally:  # a disk may hang for days, and its peers give up each call after a moment
                self._after_save.pop(saved.set, None)
                self._after_next.pop(saved.set, None)

    def _tell_watchers(self, received: bool, call: Call, reply=None) -> None:
        for watcher in self.watchers:
            watcher.note(received, call, reply)

    def is_plausible(self, term: int) -> bool:
        """Tell whether elections can have reached a term."""
        return term <= self.raft.current_term + MAX_TERM_STEP

    def _announced(self) -> Announced:
        return Announced(self.raft.role, self.raft.current_term, self.raft.voted_for)

    # The disk

    def _is_unsaved(self, is_idle: bool = False) -> bool:
        return self.raft.is_unsaved or self.guard.is_unsaved(is_idle)

    def _begin_save(self, is_idle: bool = False) -> None:
        """Save what has changed; if a save is under way, the next one follows it."""
        if self._is_saving or not self._is_unsaved(is_idle):
            return
        unsaved = self.guard.add_record(self.raft.take_unsaved())
        if self._executor is None:
            self._save(unsaved)
            _call_core(self.raft.mark_saved, unsaved)
        else:
            self._is_saving = True
            self._save_began = self.loop.time()
            saved = self.loop.run_in_executor(self._executor, self._save, unsaved)
            saved.add_done_callback(partial(self._end_save, unsaved))

    def _end_save(self, unsaved: Unsaved, saved: asyncio.Future) -> None:
        if error := saved.exception():
            self._fail(error)
        self._is_saving = False
        self._save_ended = self.loop.time()
        released, self._after_save, self._after_next = self._after_save, self._after_next, {}
        self.step(self.raft.mark_saved, unsaved)
        for effect in released:
            effect()

    def _fail(self, error: BaseException) -> None:
        # The vote or entry is in memory but not on disk: after a restart it would be forgotten.
        if not isinstance(error, OSError | sqlite3.OperationalError | StorageError):
            traceback.print_exception(error)  # not the disk's fault, but the program's
        _exit(f"cannot save: {error}")

    def _when_saved(self, effect: Callable) -> None:
        """Call `effect` when all changes so far are on disk."""
        if not self._is_saving:
            effect()
        elif self._is_unsaved():
            self._after_next[effect] = None
        else:
            self._after_save[effect] = None

    # Time

    @property
    def _deadline(self) -> float:
        """When the core has to act. During a save, a candidate could not save its own vote."""
        if self._is_saving and not self.raft.role.leads:
            return math.inf
        return self.raft.deadline

    def _arm_timer(self) -> None:
        """Plan the next wake-up: at the core's deadline, or after 50 ms, to notice a stall."""
        deadline = self._deadline
        if self._wake_up and self._wake_up.when() > deadline:
            self._disarm_timer()
        if not self._wake_up and not self.suspended:
            now = self.loop.time()
            when = max(now, min(deadline, now + HEARTBEAT_INTERVAL))  # earlier would be a stall
            self._wake_up = self.loop.call_at(when, self._on_timer)

    def _disarm_timer(self) -> None:
        if self._wake_up:
            self._wake_up.cancel()
            self._wake_up = None

    def _on_timer(self) -> None:
        """Do what is due."""
        now = self.loop.time()
        late = now - self._wake_up.when()
        self._wake_up = None
        self.raft.timer.note_lateness(late, _USUAL_LATENESS, now)
        if late > STALL_TIMEOUT:
            self._save_began += late  # the disk could not report either
        self._has_had_leader |= self.raft.leader_id is not None
        self.checks.tick()
        hangs = self._is_saving and now - self._save_began > LONGEST_SAVE
        if hangs and self.raft.leadership and self.peers:  # alone, none could take over
            self.step(self.raft.resign, now)
        elif now >= self._deadline:
            self.step(self._tick, now)
        else:
            self._arm_timer()
        self._begin_save(is_idle=now - self._save_ended > HEARTBEAT_INTERVAL)

    def _tick(self, now: float) -> None:
        if self.checks.trust.should_stand_back():
            self.raft.resign(now)
            self.raft.restart_timer(now)
        else:
            self.guard.tick(now, self.checks.living_peers())

    def suspend(self, period: float) -> None:
        """Send nothing, receive nothing and let no timer run, for `period` seconds."""
        self._set_suspended(True)
        self._disarm_timer()
        self.waiting.give_up()
        self.loop.call_later(period, self._resume)

    def _resume(self) -> None:
        self.raft.restart_timer(self.loop.time())
        self._set_suspended(False)
        self._arm_timer()

    def _set_suspended(self, suspended: bool) -> None:
        self.suspended = suspended
        for watcher in self.watchers:
            watcher.look()

    # Calls to the peers: each in a task of its own, so that none waits for another

    def _ask_for_vote(self, call: Call) -> None:
        """Ask when the own vote is on disk; only then the time for an answer begins."""
        if self.raft.role is Role.CANDIDATE and not call.request.is_question:
            self.raft.restart_timer(self.loop.time())
        self._make(call)

    def _make(self, call: Call) -> None:
        if self.suspended:
            return self.raft.call_lost(call)
        self._tell_watchers(False, call)
        task = self.loop.create_task(self._ask(call, self.headers(call.request)))
        self._tasks.add(task)  # the loop holds its tasks weakly
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(cli.tasks.report_crash)

    async def _ask(self, call: Call, own_headers: Headers) -> None:
        """Make a call, and give its reply to the core."""
        try:
            reply, headers = await self.peers[call.peer].ask(call.request, own_headers)
        except CallFailed as error:
            self._note_lost(call, is_refused=error.failure is Failure.REFUSED)
            return
        if self.suspended or not self.is_plausible(reply.term):
            self._note_lost(call, is_refused=False)
            return
        self._tell_watchers(True, call, reply)
        self.step(self._take_reply, call, reply, headers, self.loop.time())

    def _note_lost(self, call: Call, is_refused: bool) -> None:
        self.raft.call_lost(call)
        if not self.suspended:
            self.step(self._take_failure, call, is_refused, self.loop.time())

    def _take_failure(self, call: Call, is_refused: bool, now: float) -> None:
        self.guard.note_failure(call, is_refused)
        self.guard.begin_writing_if_safe(now)

    def _take_reply(self, call: Call, reply: Reply, headers: Headers, now: float) -> None:
        raft = self.raft
        self.guard.reconcile_reply(call, reply, headers, now)
        if not self.guard.admits_reply(call, headers):
            raft.call_lost(call)
        elif isinstance(reply, RequestVoteReply):
            raft.request_vote_reply(call, reply, now)
            self.guard.begin_writing_if_safe(now)
        else:
            self.versions.learn_from_follower(call.peer, versions_from_text(headers.versions))
            is_piece = isinstance(reply, InstallSnapshotReply)
            receive = raft.install_snapshot_reply if is_piece else raft.append_entries_reply
            receive(call, reply, now)
