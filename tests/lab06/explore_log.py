"""Every order of events in which three servers of lab 6 replicate commands in two terms.

A world is the state of the whole cluster: the states of the three servers, the number of commands
given so far, and the set of all messages ever sent. A message of this set may arrive at any time,
again, or never. The first world is the one in which server 0 has just become the leader of term 1;
explore_raft.py has the elections before.

Whatever can follow from a set of messages can follow from a larger one, too. So
  * of worlds with equal states, only those count whose sets are part of no other one's;
  * an event that changes no state, but only sends messages, happens at once;
  * a message that can have no effect any more is dropped.

Reads, snapshots and restarts are left to the simulations. A save takes no time. Each call counts as
lost as soon as it is made, so a leader may repeat it at any time.
"""

import math
import pickle
from collections import deque
from collections.abc import Callable, Iterator
from functools import cache
from itertools import permutations

from tests.lab06.bitsets import bits, union
from tests.lab06.core import protocol, raft
from tests.lab06.explored import Step, reports, timeout
from tests.lab06.log_properties import LogViolation, Server, check_pair

TIMER, COMMAND = "timer", "command"
METHODS = {"RequestVoteRequest": "request_vote", "AppendEntriesRequest": "append_entries"}


class Exploration:
    """All worlds that three servers can reach.

    Args:
        server_class: the core. last_term: elections end with it. commands: how many are given.
    """

    def __init__(self, server_class=raft.Raft, last_term=2, commands=2):
        self.last_term, self.commands = last_term, commands
        self.servers: list[Server] = []  # by the number of the state
        self.states: dict[tuple, int] = {}
        self.messages: list[tuple] = []  # by number: (target, call, reply or None)
        self.numbers: dict[tuple, int] = {}
        self.inboxes = [0, 0, 0]  # for each server the set of all messages to it
        self._step, self._effects = cache(self._step), cache(self._effects)
        self.beginning: list[tuple] = []  # the events of the first election, as (place, event)
        self.origins: dict[tuple, tuple] = {}  # world -> (world before, place, event)
        self.world: tuple = ()  # the one that is visited now
        self.first = tuple(
            self._state(server_class(member, range(3), timeout, 0.0)) for member in range(3)
        )
        self.checked: set[tuple[int, int]] = set()  # pairs of states that may exist together
        self.truncations = 0  # steps that drop entries
        self.worlds: dict[tuple, list[int]] = {}  # (states, commands given) -> the largest sets

    def run(self) -> int:
        """Visit all worlds; return how many there are, or raise LogViolation."""
        self._visit(deque.pop)  # depth first, which takes less than half the time
        return sum(map(len, self.worlds.values()))

    def counterexample(self) -> tuple[list[Step], str]:
        """Return a few events that lead to a violation, and its message; ([], "") if none do."""
        try:
            self._visit(deque.popleft)
        except LogViolation as violation:
            return self._replay(self.world), violation.args[0]
        return [], ""

    def _visit(self, take: Callable) -> None:
        todo = deque([(*self._begin(), None)])
        while todo:
            states, sent, origin = take(todo)
            sent = self._with_answers(states, sent)
            if self._is_new(states, sent):
                self.world = states, sent
                self.origins[self.world] = origin
                self._check(states[:3])
                todo += self._after(states, sent)

    def _begin(self) -> tuple[tuple, int]:
        """Return the world in which server 0 leads the first term, with the vote of server 1."""
        states, sent = list(self.first), 0
        for place in (0, 1, 0):
            for event in [*bits(sent & self.inboxes[place])] or [TIMER]:
                states[place], more = self._step(states[place], event)
                self.beginning.append((place, event))
                sent |= more
        return (*states, 0), sent

    def _is_new(self, states: tuple, sent: int) -> bool:
        known = self.worlds.get(states, [])
        if any(sent | larger == larger for larger in known):
            return False
        self.worlds[states] = [*(less for less in known if less | sent != sent), sent]
        return True

    def _with_answers(self, states: tuple, sent: int) -> int:
        """Add what servers can send without a change of state; drop what has no effect any more."""
        while True:
            answers = dead = 0
            for state, inbox in zip(states, self.inboxes, strict=False):
                effects = self._effects(state, sent & inbox)
                answers |= effects[0]
                dead |= effects[2]
            if answers | sent == sent:
                return sent ^ dead
            sent |= answers

    def _after(self, states: tuple, sent: int) -> Iterator[tuple]:
        *servers, given = states
        for place, state in enumerate(servers):
            moves = [
                (step, event, given)
                for step, event in self._effects(state, sent & self.inboxes[place])[1].items()
            ]
            if given < self.commands and self.servers[state].leads:
                event = COMMAND, given
                moves.append((self._step(state, event), event, given + 1))
            for (after, more), event, count in moves:
                states_after = *servers[:place], after, *servers[place + 1 :], count
                yield states_after, sent | more, (states, sent, place, event)

    def _effects(self, state: int, inbox: int) -> tuple[int, dict, int]:
        """Return what the messages in an inbox, and the timer, do to a server in this state.

        Returns:
            what it sends without a change of state; the changes, as {(state after, sent): event};
            and the messages that have no effect any more.
        """
        steps = {event: self._step(state, event) for event in (TIMER, *bits(inbox))}
        answers = union(sent for after, sent in steps.values() if after == state)
        changes = {step: event for event, step in steps.items() if step[0] != state}
        dead = sum(1 << number for number in bits(inbox) if self._is_dead(state, number))
        return answers, changes, dead

    def _is_dead(self, state: int, number: int) -> bool:
        """Tell whether a message that does nothing now will never have an effect again.

        A reply counts only as long as the candidacy or leadership that has asked. In the last term
        three kinds of requests have no effect: those of earlier terms, those for a vote that is
        given already, and those with entries that the log has already.
        """
        if self._step(state, number)[0] != state:
            return False
        core, (_, call, reply) = self.servers[state].core, self.messages[number]
        own, term = core.current_term, call.request.term
        is_vote = isinstance(call.request, raft.RequestVoteRequest)
        if reply:
            waits = core.role is raft.Role.CANDIDATE if is_vote else core.leadership
            return reply.term <= own and not (waits and own == term)
        if own < self.last_term:
            return False
        return own > term or (core.voted_for is not None if is_vote else self._has_all(core, call))

    def _has_all(self, core, call) -> bool:
        last = call.request.prev_log_index + len(call.request.entries)
        last_term = (call.request.entries or [None])[-1]
        last_term = last_term.term if last_term else call.request.prev_log_term
        return not core.leadership and core.log.holds(last, last_term)

    # The way to a world

    def _replay(self, world: tuple) -> list[Step]:
        """Return the events that lead to a world, without those that it does not need."""
        moves = []
        while origin := self.origins[world]:
            *world, place, event = origin
            world = tuple(world)
            moves.append((place, event))
        states, sent, taken = list(self.first), 0, []

        def take(place: int, event) -> None:
            nonlocal sent
            before = states[place]
            states[place], more = self._step(before, event)
            taken.append((place, event, before, states[place], more & ~sent))
            sent |= more

        for place, event in [*self.beginning, *moves[::-1]]:
            if len(taken) >= len(self.beginning):
                while any(self._answer(states, sent, take)):
                    pass
            take(place, event)
        return self._steps(taken)

    def _answer(self, states: list[int], sent: int, take: Callable) -> Iterator[bool]:
        """Take one event at a server that only makes it send more, if there is one."""
        for place, state in enumerate(states):
            for event in (TIMER, *bits(sent & self.inboxes[place])):
                after, more = self._step(state, event)
                if after == state and more & ~sent:
                    take(place, event)
                    yield True
                    return

    def _steps(self, taken: list[tuple]) -> list[Step]:
        needed, steps = 0, []
        for place, event, before, after, more in reversed(taken):
            if before != after or more & needed:
                needed |= 1 << event if isinstance(event, int) else 0
                received = self.messages[event] if isinstance(event, int) else None
                sent = [self.messages[number] for number in bits(more)]
                steps.append(Step(place, received, self.servers[after].core, sent))
        return steps[::-1]

    # One server, one event

    def _step(self, state: int, event) -> tuple[int, int]:
        core = pickle.loads(self.servers[state].copy)
        sent = self._act(core, event)
        if core.is_unsaved:
            core.mark_saved(core.take_unsaved())
        for call in core.take_outbox():
            sent |= self._send(call.peer, call._replace(round=0), None)
            core.call_lost(call)
        after, before = self._state(core), self.servers[state].log
        self.truncations += self.servers[after].log[: len(before)] != before
        return after, sent

    def _act(self, core, event) -> int:
        if event == TIMER:
            starts = core.role is raft.Role.FOLLOWER and core.current_term < self.last_term
            if starts or core.role is not raft.Role.FOLLOWER:
                core.tick(math.inf)
        elif isinstance(event, tuple):
            core.leadership.propose(protocol.Entry(key=f"command {event[1]}", value=""))
            core.leadership.replicate()
        else:
            target, call, reply = self.messages[event]
            method = getattr(
                core, METHODS[type(call.request).__name__] + ("_reply" if reply else "")
            )
            if reply:
                method(call, reply, 0)
            else:
                reply = method(call.request, 0)
                return self._send(reports.sender(call.request), _summary(call, reply), reply)
        return 0

    def _send(self, target: int, call, reply) -> int:
        message = (target, call, reply)
        if message not in self.numbers:
            self.numbers[message] = len(self.messages)
            self.messages.append(message)
            self.inboxes[target] |= 1 << self.numbers[message]
        return 1 << self.numbers[message]

    def _state(self, core) -> int:
        """Return the number of a core's state, without what no event can reveal."""
        core.leader_id, core.timer.ends_at = None, 0.0
        if core.role is not raft.Role.CANDIDATE:
            core.votes = set()
        followers = ()
        if core.leadership:
            core.leadership.round = 0
            for follower in core.leadership.followers.values():
                follower.answered_round = 0
            followers = tuple(
                (follower.next_index, follower.match_index)
                for follower in core.leadership.followers.values()
            )
        key = (core.node_id, core.role, core.current_term, core.voted_for, frozenset(core.votes))
        key += (tuple(core.log.entries), core.commit_index, followers)
        if key not in self.states:
            self.states[key] = len(self.servers)
            self.servers.append(Server(core))
        return self.states[key]

    # The properties

    def _check(self, states: tuple) -> None:
        for pair in permutations(states, 2):
            if pair not in self.checked:
                check_pair(*(self.servers[state] for state in pair))
                self.checked.add(pair)


def _summary(call, reply):
    """Return the call with only what its sender needs when it gets this reply."""
    request = call.request
    if not isinstance(reply, raft.AppendEntriesReply):
        return call
    match_index = request.prev_log_index + len(request.entries) if reply.success else 0
    return call._replace(
        request=request._replace(
            prev_log_index=match_index, prev_log_term=0, entries=(), leader_commit=0
        )
    )
