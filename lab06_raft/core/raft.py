"""Raft without clock, network, thread or disk: the state of one server and the rules that move it.

A cluster agrees on one log of commands. Time is divided into terms, numbered from 0. A term has at
most one leader, elected by a majority; only the leader adds to the log, and the others copy it.
Section and figure numbers are those of Ongaro and Ousterhout, "In Search of an Understandable
Consensus Algorithm (Extended Version)".

                 timer is up:                  a majority votes for it
                 election of a new term        within the term
    +----------+ -------------> +-----------+ -------------> +--------+
    | FOLLOWER |                | CANDIDATE |                | LEADER |
    +----------+ <------------- +-----------+                +--------+
         ^       timer is up (draws a new timeout), a leader of     |
         |       this term is heard, or a higher term is seen       |
         +----------------------------------------------------------+
                 a higher term is seen

The rules that make it safe:
  * a server votes once per term (`_may_vote`), and only for a log no older than its own
    (`_is_up_to_date`); a vote counts in the election that asked for it (`_vote_counts`);
  * a follower takes entries only where the entry before them matches (`append_entries`);
  * an entry of the leader's own term is committed when a majority has it on disk, and so are then
    all entries before it (leader.py, §5.4.2); a committed entry is never lost, and all servers
    apply it in log order.
They assume that no server forgets its vote or its log. guard.py deals with those that do. It may
keep a winner in a fourth role, as a CARETAKER, which adds nothing to the log (caretaker.py).

How to drive it (serving/node.py does):
  1. Call a receiver when a message arrives, and `tick` at `deadline`. Times are in seconds.
  2. Save what `take_unsaved` returns, then call `mark_saved`.
  3. Send the reply, and make the calls that `take_outbox` returns. All replies and the calls for
     votes wait for the save (Figure 2, "updated on stable storage before responding"). A leader's
     calls need not: its term was on disk before it asked for votes, and it counts its own entries
     only after `mark_saved`. When the calls for votes go out, call `restart_timer` (timer.py).
  4. Call `call_lost` for each call that gets no reply.
"""

import enum
from collections.abc import Callable, Collection

from .leader import Leadership
from .protocol import (
    AppendEntriesReply,
    AppendEntriesRequest,
    Call,
    InstallSnapshotReply,
    InstallSnapshotRequest,
    Place,
    Read,
    RequestVoteReply,
    RequestVoteRequest,
    Saved,
    Snapshot,
    Unsaved,
)
from .replica import DEFAULT_LIMITS, Limits, Replica
from .snapshots import Incoming
from .timer import Timer


class Role(enum.Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"
    CARETAKER = "caretaker"  # a winner that sends heartbeats, but takes no commands

    @property
    def leads(self) -> bool:
        """Whether the server has won its term, and so is what the assignment calls a leader."""
        return self in (Role.LEADER, Role.CARETAKER)


class Raft:
    """One server of the cluster.

    Args:
        node_id: its own id. members: the ids of all servers, its own included.
        new_timeout: draws an election timeout, in seconds.
        now: the time at the start. saved: what the disk held. limits: of memory and messages.
    """

    def __init__(
        self,
        node_id: int,
        members: Collection[int],
        new_timeout: Callable[[], float],
        now: float,
        saved: Saved | None = None,
        limits: Limits = DEFAULT_LIMITS,
    ):
        saved = saved or Saved()
        self.node_id = node_id
        self.peers = [member for member in members if member != node_id]
        self.quorum = len(members) // 2 + 1
        # Persistent state on all servers (Figure 2).
        self.current_term = saved.current_term
        self.voted_for = saved.voted_for
        self.replica = Replica(saved, limits)
        self.log = self.replica.log
        # Volatile state. The commit index, which is also the paper's lastApplied, is in `replica`.
        self.role = Role.FOLLOWER
        self.leader_id: int | None = None
        self.leader_role = Role.LEADER  # of that server: LEADER or CARETAKER
        self.votes: set[int] = set()  # of a candidate
        self.leadership: Leadership | None = None  # of a leader
        self.wins_as_caretaker = False  # Then only `begin_writing` makes it a leader.
        self._incoming: Incoming | None = None  # of a follower: the snapshot that is being received
        # For the driver.
        self._outbox: list[Call] = []
        self._taken_state = (self.current_term, self.voted_for)  # by the last `take_unsaved`
        self.timer = Timer(new_timeout, now)

    @property
    def deadline(self) -> float:
        return self.timer.deadline

    @property
    def commit_index(self) -> int:
        return self.replica.commit_index

    @property
    def values(self) -> dict[str, str]:
        return self.replica.machine.values

    # For the driver: what to send, what to save

    def take_outbox(self) -> list[Call]:
        """Return the calls to make now."""
        calls = self._outbox[:]
        self._outbox.clear()
        return calls

    @property
    def is_unsaved(self) -> bool:
        """Tell whether the persistent state has changed since `take_unsaved`.

        A leader's new entries count only once it sends them, so that a batch needs only one save.
        """
        changed = (self.current_term, self.voted_for) != self._taken_state
        last_index = self.leadership.released_index if self.leadership else self.log.last_index
        return changed or self.replica.is_unsaved(last_index)

    def take_unsaved(self) -> Unsaved:
        """Return how the persistent state has changed since the last time."""
        self._taken_state = (self.current_term, self.voted_for)
        return self.replica.take_unsaved(*self._taken_state)

    def mark_saved(self, unsaved: Unsaved) -> None:
        """Note that a change is on disk."""
        if unsaved.entries:
            last_index = unsaved.first_index + len(unsaved.entries) - 1
            self.log.mark_saved(last_index, unsaved.entries[-1].term)
        if self.leadership:
            self.leadership.advance_commit_index()

    # Time

    def tick(self, now: float) -> None:
        """Do what is due: a heartbeat, an election, or the end of one that failed."""
        if now < self.deadline:
            return
        if self.leadership:
            self.leadership.broadcast()
        elif self.role is Role.CARETAKER:
            term = self.current_term
            heartbeat = AppendEntriesRequest(term, self.node_id, 0, 0, (), 0, is_caretaker=True)
            self._outbox += [Call(peer, heartbeat) for peer in self.peers]
        elif self.role is Role.FOLLOWER:
            self._become_candidate(now)
        else:
            self.timer.draw_timeout()
            self._become_follower(now)
        self.restart_timer(now)

    def restart_timer(self, now: float) -> None:
        """Start the election timeout again, or a leader's time to its next heartbeat."""
        if self.leader_id is None:
            round_trip = self._round_trip_to_majority()
        else:
            round_trip = self.timer.round_trip_to(self.leader_id)
        self.timer.restart(now, self.role.leads, round_trip)

    def _round_trip_to_majority(self) -> float:
        return self.timer.round_trip_to_nearest(self.quorum - 1)

    # Receivers of requests

    def request_vote(self, request: RequestVoteRequest, now: float) -> RequestVoteReply:
        """Vote for the candidate or not (Figure 2, RequestVote RPC; §5.2, §5.4.1)."""
        self.observe(request.term, now)
        granted = self._may_vote(request) and self._is_up_to_date(request)
        if granted:
            self.voted_for = request.candidate_id
            self.timer.restart(now, round_trip=request.round_trip)
        return RequestVoteReply(self.current_term, granted)

    def append_entries(self, request: AppendEntriesRequest, now: float) -> AppendEntriesReply:
        """Follow the leader of this term and copy its log (Figure 2, AppendEntries RPC; §5.3)."""
        if not self.follow(request, now):
            return AppendEntriesReply(self.current_term, False)
        prev, prev_term = request.prev_log_index, request.prev_log_term
        if prev > self.commit_index and not self.log.holds(prev, prev_term):
            return AppendEntriesReply(self.current_term, False, self.log.conflict_index(prev))
        self.replica.copy(prev, request.entries)
        last_new_index = request.prev_log_index + len(request.entries)
        self.replica.commit(min(request.leader_commit, last_new_index))
        return AppendEntriesReply(self.current_term, True)

    def install_snapshot(self, request: InstallSnapshotRequest, now: float) -> InstallSnapshotReply:
        """Follow the leader and take a piece of its snapshot (Figure 13)."""
        if not self.follow(request, now):
            return InstallSnapshotReply(self.current_term, 0)
        if request.last_included_index <= self.commit_index:
            return InstallSnapshotReply(self.current_term, 0, True)
        if not self._incoming or not self._incoming.belongs(request):
            self._incoming = Incoming(request)
        incoming = self._incoming
        incoming.take(request)
        if incoming.is_complete:
            self._incoming = None
            self.replica.install(incoming.snapshot)
        return InstallSnapshotReply(self.current_term, incoming.offset, incoming.is_complete)

    def follow(self, request: AppendEntriesRequest | InstallSnapshotRequest, now: float) -> bool:
        """Become the sender's follower, unless its term is over."""
        self.observe(request.term, now)
        if request.term < self.current_term:
            return False
        self._become_follower(now)  # also a leader: a server may have forgotten its vote
        self.leader_id = request.leader_id
        self.leader_role = Role.CARETAKER if request.is_caretaker else Role.LEADER
        self.restart_timer(now)
        return True

    def observe(self, term: int, now: float) -> None:
        """Adopt a higher term: "if RPC request or response contains term T > currentTerm"."""
        if term > self.current_term:
            self.current_term = term
            self.voted_for = self.leader_id = self._incoming = None
            self._become_follower(now)

    # Receivers of replies: role and term may have changed since the call was made

    def request_vote_reply(self, call: Call, reply: RequestVoteReply, now: float) -> None:
        """Count a vote (§5.2)."""
        self.observe(reply.term, now)
        if reply.result and self.role is Role.CANDIDATE and self._vote_counts(call.request):
            self.votes.add(call.peer)
            self._become_leader_if_elected(now)

    def append_entries_reply(self, call: Call, reply: AppendEntriesReply, now: float) -> None:
        """Pass a follower's reply to the leadership that made the call, if it lasts (§5.3)."""
        self.observe(reply.term, now)
        if self._leads_in(call.request.term):
            self.leadership.append_entries_reply(call, reply)

    def install_snapshot_reply(self, call: Call, reply: InstallSnapshotReply, now: float) -> None:
        """Pass a follower's reply to the leadership that made the call, if it lasts (§7)."""
        self.observe(reply.term, now)
        if self._leads_in(call.request.term):
            self.leadership.install_snapshot_reply(call, reply)

    def call_lost(self, call: Call) -> None:
        """Note that a call has got no reply."""
        if self._leads_in(call.request.term):
            self.leadership.call_lost(call)

    def _leads_in(self, term: int) -> bool:
        return self.leadership is not None and self.leadership.term == term

    # Clients; commands go to `leadership`

    def start_read(self, now: float) -> Read:
        """Begin a read on the leader, with a round of heartbeats; new entries go with them."""
        read = self.leadership.start_read()
        self.restart_timer(now)
        return read

    def is_confirmed(self, read: Read) -> bool:
        """Tell whether `values` holds all that was committed before the read began (§8)."""
        return self._leads_in(read.term) and self.leadership.is_confirmed(read)

    def known_leader(self) -> int | None:
        """Return the leader's id; before the election has ended, the id this server voted for."""
        return self.voted_for if self.leader_id is None else self.leader_id

    def learn_commit(self, place: Place) -> None:
        """Commit up to a place that the leader has committed, if the same entry is here."""
        if self.log.holds(*place):
            self.replica.commit(place.index)

    def compact(self) -> None:
        """Shorten a long log (§7). `replica.outcome` no longer knows the commands that go.

        Not during an election: votes would wait for the disk.
        """
        if self.leadership:
            self.leadership.compact()
        elif self.leader_id is not None:
            self.replica.compact(self.commit_index)

    # For a server that has lost its data, see guard.py

    def ask_for_terms(self, peers: list[int]) -> None:
        """Ask for votes in term 0. No peer gives one, but even a plain solution tells its term."""
        question = RequestVoteRequest(0, self.node_id, 0, 0)
        self._outbox += [Call(peer, question) for peer in peers]

    def start_over(self, now: float) -> None:
        """Drop the log and the values, which belong to another history than the cluster's."""
        self.resign(now)
        self._incoming = None
        self.replica.restart(Snapshot(), [])

    # Transitions

    def resign(self, now: float) -> None:
        """Lead no more: the others elect a new leader when they miss the heartbeats."""
        self._become_follower(now)
        self.leader_id = None

    def _become_follower(self, now: float) -> None:
        was_leader = self.role.leads
        self.role, self.leadership = Role.FOLLOWER, None
        if was_leader:  # it had no election timeout; that of the other roles goes on
            self.restart_timer(now)

    def _become_candidate(self, now: float) -> None:
        """Start an election (§5.2)."""
        self.role = Role.CANDIDATE
        self.current_term += 1
        self.voted_for, self.leader_id, self._incoming = self.node_id, None, None
        self.votes = {self.node_id}
        request = RequestVoteRequest(
            self.current_term,
            self.node_id,
            self.log.last_index,
            self.log.last_term,
            self._round_trip_to_majority(),
        )
        self._outbox += [Call(peer, request) for peer in self.peers]
        self._become_leader_if_elected(now)

    def _become_leader_if_elected(self, now: float) -> None:
        if len(self.votes) < self.quorum:
            return
        self.leader_id = self.node_id
        if self.wins_as_caretaker:
            self.role = self.leader_role = Role.CARETAKER
            self.restart_timer(now)
        else:
            self.begin_writing(now)

    def begin_writing(self, now: float) -> None:
        """As the winner of this term, append its no-op, and take commands from now on."""
        self.role = self.leader_role = Role.LEADER
        self.leadership = Leadership(
            self.current_term, self.node_id, self.peers, self.quorum, self.replica, self._outbox
        )
        self.leadership.broadcast()
        self.restart_timer(now)

    # The rules of voting

    def _may_vote(self, request: RequestVoteRequest) -> bool:
        """Once per term (§5.2; the lab's text: "it can vote only once in a single term")."""
        if request.is_question:
            return False
        return request.term == self.current_term and self.voted_for is None

    def _is_up_to_date(self, request: RequestVoteRequest) -> bool:
        """The later last term wins, and only within one term the longer log (§5.4.1)."""
        own = (self.log.last_term, self.log.last_index)
        return (request.last_log_term, request.last_log_index) >= own

    def _vote_counts(self, request: RequestVoteRequest) -> bool:
        """A vote that comes late was given for an older term's election."""
        return request.term == self.current_term
