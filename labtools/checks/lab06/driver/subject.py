"""The server under test, as a scenario sees it.

A method whose name begins with `judge` is a deciding step: the specification says what is
allowed, and no other check excuses a failure. The other methods set a scenario up. They ask only
whether their state was reached. A server that never stands or leads has earned nothing for the
rules of these roles, so `stand` and `lead` have only the `excuses` that a scenario gives them.
"""

import contextlib
import math
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import partial
from typing import NoReturn

from labtools.author import Failed, RowsPicture, Scene, Spoiled, Unsafe, setting_up
from labtools.checks.lab06.driver.delays import LONG, NOTABLE, Delay, wait_with_extensions
from labtools.checks.lab06.driver.link import Answer, Link, PeerCall, Reply
from labtools.checks.lab06.driver.peers import Peers
from labtools.checks.lab06.driver.wire import Command, Step, rpc_of
from labtools.checks.lab06.programs.added_rpcs import awaiting_an_election
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06.programs.invariants import TWO_LEADERS
from labtools.checks.lab06.programs.server import CALL_TIME, times_of
from labtools.rules.specs.lab6 import (
    CANDIDATE,
    LEADER,
    ME,
    AppendEntries,
    Request,
    RequestVote,
    Server,
)

# The checks that are about the steps of a set-up.
ADOPTS = "higher_term_of_a_leader_is_adopted"
RESETS = "heartbeats_reset_the_timer"
STANDS = "candidate_asks_every_peer"
STANDS_AGAIN = "minority_elects_no_leader"
LEADS = "five_servers_need_three"
VOTES = "one_vote_in_a_term"
STEPS_DOWN = "leader_steps_down_for_a_higher_term"
ELECTIONS = "elections_keep_their_rules"  # In lab 6b, this one check stands for all of them.

GET_LEADER = Command("GetLeader")
IN_FLIGHT = 0.15  # s in which a call that was made has arrived
REPLY_TIME = 0.03  # s that a reply needs to arrive before the deadline of its call
BLOCKS = "does it hold its lock during a call, call its peers in turn, or run out of threads?"
_BLOCKED = 0.1  # s without a reply, after which the server may be waiting for its own calls
_SURELY_BLOCKED = 0.4  # s; the same while a test case holds a reply back, which it needs later
_MOST_ELECTIONS = 3  # for one victory, since a busy machine can make the votes late


def servers(ids: Collection[int]) -> str:
    """Return "server 0", or "servers 0, 2"."""
    return f"{'server' if len(ids) == 1 else 'servers'} {', '.join(map(str, ids))}"


class Subject:
    """A new server with the id ME, in a cluster of this size whose other servers are fake."""

    possible: tuple[Server, ...]  # the states that it may have; they agree on role and term
    is_spent = False  # Its state is unknown, so the next row of a table needs a new server.

    def __init__(self, scene: Scene, size: int = 3) -> None:
        self.scene = scene
        self.habits = scene.known(Habits)
        self.times = times_of(scene)
        size = min(size, self.habits.largest)
        self.others = tuple(i for i in range(size) if i != ME)
        self.possible = (Server(size),)
        self.link = Link(scene, size)
        refusal = None if self.habits.counts_refusals else False
        self.peers = Peers(self.link, refusal, self._on_call)
        self.delay_since_start = self.measure_delay()
        self._stood: set[int] = set()  # terms of the elections for which the scenario has waited
        self._sends_false_as_a_vote = self.habits.counts_only_refusals
        scene.tried[-1] += f", in a cluster of {size} whose other servers are fake"

    @property
    def state(self) -> Server:
        return self.possible[0]

    def _become(self, states: Iterable[Server]) -> None:
        self.possible = tuple(dict.fromkeys(states)) or self.possible

    def _on_call(self, call: PeerCall, reply: Reply | None) -> None:
        """Update the possible states for a call of the server, or for a peer's reply to it."""
        # An election for which no step has waited is left to `check_timer`.
        if reply and (reply.term <= self.state.term or reply.term == self.peers.later_term):
            self._become(
                state.reply(call.peer, call.request, reply.term, reply.result)
                for state in self.possible
            )

    # The report

    def note(self, step: str) -> None:
        self.scene.note_step(step, each_time=True)

    def saw(self, effect: str) -> None:
        """Add to the latest step what has come of it."""
        self.scene.tried[-1] += f" -> {effect}"

    def words(self, step: Step) -> str:
        if isinstance(step, Command):
            return f"{step.rpc}({', '.join(map(str, step.values))})"
        role = "candidate" if isinstance(step, RequestVote) else "leader"
        return f"{rpc_of(step)}(term {step.term}, {role} {step.sender})"

    def summary(self) -> str:
        return f"a {self.state.role} of term {self.state.term}"

    def picture(self) -> RowsPicture | None:
        return None

    def wrong(self, expected: str, seen: str, harm: str = "", certain: bool = True) -> Failed:
        """Return the failure of a deciding step. One with a `harm` caps the lab."""
        steps = self.scene.tried
        kind = Unsafe if harm else Failed
        failed = kind(expected, seen, "", certain, picture=self.picture(), steps=steps, harm=harm)
        failed.may_be_late = not certain
        return failed

    def missed(self, expected: str, seen: str) -> Failed:
        """Return the failure of a long wait. It is tried again only if the machine has stalled."""
        failed = self.wrong(expected, seen, certain=False)
        failed.certain = not self.peers.has_stalled
        return failed

    def about(self, answer: Answer, failed: Failed) -> Failed:
        """Let a failure end with the step of an answer, and show the lines of its handler."""
        failed.steps = failed.steps[: answer.step]
        failed.evidence = [*self.link.records_of(answer)]
        return failed

    def about_call(self, call: PeerCall, failed: Failed) -> Failed:
        """Let a failure end with one of the server's own calls, and show the lines that made it."""
        self.note(f"it has sent {self.words(call.request)} to server {call.peer}")
        failed.steps = list(self.scene.tried)
        failed.evidence = [call.record] if call.record else []
        return failed

    def require(self, fact: object, expected: str, seen: str, harm: str = "") -> None:
        if not fact:
            raise self.wrong(expected, seen, harm)

    def start_over(self) -> NoReturn:
        """Let the scenario begin again, since the server's timer has run out in it."""
        expected = "no election while requests come"
        seen = "its timer runs out between two steps"
        with setting_up(RESETS, ELECTIONS):
            raise Spoiled(expected, seen, steps=self.scene.tried)

    # Time

    @property
    def soon(self) -> float:
        """As `Times.soon`, for its own timer. That may draw twice what the gate has measured."""
        return max(self.times.soon, 2.5 * self.habits.timeout)

    def wait(self, fact: Callable[[], object], seconds: float) -> bool:
        """Let the peers answer until a fact holds; tell whether it does in time."""
        holds = self.peers.serve(fact, seconds)
        if self.link.has_ended():
            raise self._crash()
        return holds

    def _crash(self) -> Failed:
        return self.wrong("the server keeps running", self.link.last_words())

    def pause(self, seconds: float) -> None:
        self.wait(lambda: False, seconds)

    def measure_delay(self) -> Delay:
        """Begin to measure how long a busy machine holds up the server or the grader."""
        began = self.link.now()
        of_the_server = self.link.measure_delay()
        return lambda: max(of_the_server(), self.peers.stalled_since(began))

    def watch(self, seconds: float, until: Callable[[], object] = lambda: False) -> bool:
        """Do as `wait`, but longer under load. It is for waits that can run out in a pass."""
        wait = partial(self.wait, until)
        return wait_with_extensions(self.scene, wait, seconds, self.measure_delay())

    def doubt_if_delayed(self, delay: Delay) -> None:
        """Doubt a pass whose situation has not come about, if load can be the cause."""
        self.scene.is_in_doubt |= delay() > NOTABLE

    def doubt_late_replies(self, calls: Iterable[PeerCall], delay: Delay) -> None:
        """Doubt a pass if the replies to these calls, sent just now, may be late through load."""
        deadline = min((call.deadline for call in calls), default=math.inf)
        time_left = deadline - self.link.now()
        lost = delay()
        # The replies may be held up as long as the steps before. Those may have lost twice what
        # was measured, since the delays of different threads add up.
        self.scene.is_in_doubt |= lost > NOTABLE and -2 * lost < time_left < lost

    def doubt_later_term(self, answer: Answer) -> None:
        """Doubt a pass if an election may have made a request stale, so that it shows nothing."""
        if (answer.term or 0) > self.state.term:
            self.doubt_if_delayed(self.delay_since_start)

    # Requests to the server

    def next_term(self) -> int:
        """Return a new term. It skips one, whose election the server may have just begun."""
        if self.scene.is_attached:  # It may have held many elections since the last step.
            self.pause(0)
        return max(self.peers.term, self.state.term) + 2

    def ballot(self, term: int, candidate: int) -> RequestVote:
        """Return the request of a candidate that has the empty entry of each earlier leader."""
        led = {call.request.term for call in self.peers.beats if call.request.term < term}
        return RequestVote(term, candidate, len(led), max(led, default=0))

    def heartbeat(self, term: int, leader: int) -> AppendEntries:
        return AppendEntries(term, leader)

    @property
    def requests(self) -> list[Callable[[int, int], Request]]:
        return [self.ballot, self.heartbeat]

    def call(self, step: Step, timeout: float = CALL_TIME) -> Answer:
        """Make a call that the report does not list, whatever comes of it."""
        if not isinstance(step, Command):
            self.peers.term = max(self.peers.term, step.term)
        pending = self.link.begin(step, timeout)
        seconds = _SURELY_BLOCKED if self.peers.delayed else _BLOCKED
        while not self.wait(pending.done, seconds):
            self.peers.drop()
        answer = pending.result()
        if not isinstance(step, Command):
            allowed = list(self._allowed(step))
            fitting = [after for _, result, after in allowed if result == answer.result]
            self._become(fitting or (after for _, _, after in allowed))
        return answer

    def _allowed(self, request: Request) -> Iterator[tuple[str, bool, Server]]:
        for state in self.possible:
            yield from state.answer(request)

    def ask(self, step: Step) -> Answer:
        """Make a call, whatever comes of it."""
        self.note(self.words(step))
        answer = self.call(step)
        if answer.error:
            self.saw("no answer")
        elif step == GET_LEADER:
            self.saw("no server" if answer.leader is None else f"server {answer.leader}")
        else:
            self.saw(f"(term {answer.term}, {answer.result})")
        return answer._replace(step=len(self.scene.tried))

    def send(self, request: Request) -> Answer:
        """Send a request that gives the server its term. Nothing excuses a failure of the first."""
        excuse = STEPS_DOWN if self.state.role == LEADER else ADOPTS
        excuses = (excuse, ELECTIONS) if self.state.term else ()
        with setting_up(*excuses):
            return self.judge_adoption(request)

    def elect(self, candidate: int) -> None:
        """Let it vote for a candidate of a new term."""
        with setting_up(VOTES, ELECTIONS):
            self.judge(self.ballot(self.next_term(), candidate))

    def follow(self) -> Answer:
        """Let server 0 win the next term; return the answer to its first heartbeat."""
        self.dismiss()
        term = self.next_term()
        self.ask(self.ballot(term, 0))
        return self.ask(self.heartbeat(term, 0))

    def check_timer(self, answer: Answer, is_wrong: bool = False) -> None:
        """Raise Spoiled if the server has begun an election of its own before this answer."""

        def is_earlier(call: PeerCall) -> bool:
            if answer.term:
                return call.request.term <= answer.term
            return call.time < answer.ended + self.times.often

        def has_stood() -> bool:
            terms = {call.request.term for call in self.peers.ballots if is_earlier(call)}
            return any(term >= self.state.term for term in terms - self._stood)

        if self.wait(has_stood, IN_FLIGHT if is_wrong else 0):
            self.start_over()
        self.doubt_later_term(answer)  # The calls of its election may still be in flight.

    def require_answer(self, step: Step, answer: Answer) -> None:
        if answer.error:
            fail = self.missed if answer.is_late else self.wrong
            raise fail(f"an answer to {self.words(step)}", answer.error)

    def judge(self, request: Request, harm: str = "") -> Answer:
        """Judge the result of a request. `harm` is what the other result would permit."""
        allowed = list(self._allowed(request))
        answer = self.ask(request)
        is_right = not answer.error and any(result == answer.result for _, result, _ in allowed)
        self.check_timer(answer, is_wrong=not is_right)
        why, result, _ = allowed[0]
        expected = f"{rpc_of(request)} returns {result}: {why}"
        if answer.error:
            fail = self.missed if answer.is_late else self.wrong
            raise fail(expected, answer.error)
        if is_right:
            return answer
        # An election that the grader has missed can explain a refusal, but never a True.
        if result and ((answer.term or 0) > self.state.term or self.peers.has_stalled):
            raise self.wrong(expected, "it returns False", certain=False)
        raise self.wrong(expected, f"it returns {answer.result}", harm)

    def judge_adoption(self, request: Request) -> Answer:
        """Judge whether the server takes the higher term of a request."""
        answer = self.ask(request)
        again = answer
        if (answer.term or 0) < request.term:  # It may tell the term from before the request.
            self.require_answer(request, answer)
            again = self.call(request)
        self.check_timer(again)
        has_term = again.term >= request.term if again.term else answer.result
        expected = f"the server takes the term {request.term}"
        self.require(has_term, expected, f"its next reply has the term {again.term}")
        return answer

    def judge_leader(self) -> None:
        """Judge the reply of GetLeader."""
        why, known = self.state.get_leader()
        answer = self.ask(GET_LEADER)
        if answer.error or answer.leader != known:
            self.check_timer(answer._replace(term=None), is_wrong=True)
            leader = "no server" if known is None else f"the id and the address of server {known}"
            named = "no server" if answer.leader is None else f"server {answer.leader}"
            expected = f"GetLeader returns {leader}: {why}"
            seen = answer.error or f"it names {named}"
            is_certain = not (answer.leader == ME or self.peers.has_stalled)
            raise self.wrong(expected, seen, certain=is_certain)

    # Its own elections

    def dismiss(self) -> None:
        """Refuse its calls for votes from now on. Some servers do nothing else while one waits."""
        self.peers.undecided_from = math.inf
        self.pause(0)

    def next_election(self, seconds: float, keep: bool = False) -> PeerCall | None:
        """Return the first call of its next election, if that comes in time. Its calls wait.

        Args:
            keep: those of its last election go on waiting too.
        """
        peers = self.peers
        least = max(self.state.term, self.peers.decided) + 1
        peers.undecided_from = min(peers.undecided_from, least) if keep else least

        def first() -> PeerCall | None:
            return next((call for call in peers.ballots if call.request.term >= least), None)

        self.note("nothing comes")
        self.watch(seconds, until=first)
        if call := first():
            self.saw(f"it sends {self.words(call.request)}")
            self._stood.add(call.request.term)
            self._become(state.stand(call.request.term) for state in self.possible)
        return call

    def judge_election(self, when: str = "when its timer runs out") -> PeerCall:
        """Judge that the server begins an election; return the first call of that."""
        # A server that has stood in the gate needs no reply that the peers cannot give.
        has_stood = self.habits.asks_for_votes
        with contextlib.nullcontext() if has_stood else awaiting_an_election(self.scene):
            if call := self.next_election(self.scene.allow(self.habits.patience)):
                return call
            expected = f"it sends RequestVote for a new term {when}"
            raise self.missed(expected, f"none in {self.habits.patience:.1f} s")

    def stand(self, *excuses: str) -> int:
        """Wait until it is a candidate whose election has just begun; return the term."""
        for _ in range(_MOST_ELECTIONS):
            is_again = self.state.role == CANDIDATE
            with setting_up(STANDS_AGAIN, ELECTIONS) if is_again else setting_up(*excuses):
                election = self.judge_election()
                if election.time > self.link.now() - self.times.shortest / 2:
                    break
        return self.state.term

    def vote(
        self,
        term: int,
        granted: Collection[int] = (),
        refused: Collection[int] = (),
        lost: Collection[int] = (),
    ) -> None:
        """Answer its calls for the votes of a term. The other peers stay silent."""
        parts = []
        # A server that counts only False as a vote gets False, so that it can be tested as leader.
        consent = not self._sends_false_as_a_vote
        for ids, result in (granted, consent), (refused, False), (lost, None):
            self.peers.votes |= {(term, peer): result for peer in ids}
            if ids:
                outcome = "an error" if result is None else result
                parts.append(f"{outcome} from {servers(ids)}")
        self.note(f"its RequestVote of term {term} gets {'; '.join(parts)}")
        self.pause(0)

    def refuse(self, peers: Collection[int] = ()) -> None:
        """Keep the votes of these peers from the candidate, by default those of all."""
        if self.peers.refusal is None:
            self.vote(self.state.term, lost=peers or self.others)
        else:
            self.vote(self.state.term, refused=peers or self.others)
        self.pause(0.02)  # Some vote for themselves by a call, after that to server 0.

    def leads(self, term: int) -> bool:
        """Tell whether it sends heartbeats of this term or a later one before its next election."""

        def beat() -> PeerCall | None:
            return next((call for call in self.peers.beats if call.request.term >= term), None)

        latest = self.state.term
        is_unanimous = all(self.peers.votes.get((latest, peer)) for peer in self.others)
        seconds = self.habits.patience if is_unanimous else self.soon
        self.watch(seconds, until=lambda: beat() or self.peers.term > latest)
        if call := beat():
            self.saw(f"it sends {self.words(call.request)}")
        return bool(call)

    def judge_defeat(self, term: int) -> None:
        """Judge that the answers to its calls of this term make no leader."""
        delay = self.measure_delay()
        if self.state.role == CANDIDATE:
            self._doubt_late_votes()
        if self.leads(term) and self.state.role != LEADER:
            state = self.state
            if state.term == term:
                why = f"it has {len(state.votes)} of {state.size} votes"
            else:
                why = f"the votes are for term {term}, which is over"
            raise self.wrong(f"it does not lead: {why}", "it sends heartbeats", TWO_LEADERS)
        # After a long delay, its calls may have timed out before it has read the replies.
        self.scene.is_in_doubt |= self.peers.was_late or delay() > LONG

    def _doubt_late_votes(self) -> None:
        """Doubt a defeat if its timer may end the election before it has counted the votes."""
        now = self.link.now()
        calls = self.peers.ballots_of(self.state.term)
        began = min((call.time for call in calls), default=now)
        # A call that comes during a stall gets the time of the stall's end.
        age = max(now - began, self.peers.stalled_since(began - self.times.often))
        delay = self.measure_delay()
        self.watch(self.times.often)
        self.scene.is_in_doubt |= age + delay() > self.times.shortest - self.times.often

    def judge_victory(
        self,
        granted: Collection[int],
        refused: Collection[int] = (),
        lost: Collection[int] = (),
        excuses: Collection[str] = (),
    ) -> None:
        """Judge that these answers make it the leader."""
        for _ in range(_MOST_ELECTIONS):
            term = self.stand(*excuses)
            self.vote(term, granted, refused, lost)
            if self.leads(term):
                self.peers.undecided_from = math.inf
                self._become(
                    state if state.role == LEADER else state.lead() for state in self.possible
                )
                return
            if self.peers.term == term:
                break
        if self._sends_false_as_a_vote:  # Only real votes may demand a victory.
            self._sends_false_as_a_vote = False
            self.follow()
            self.judge_victory(granted, refused, lost, excuses)
            return
        silent = sorted(set(self.others) - {*granted, *refused, *lost})
        hint = f" without a reply from {servers(silent)}: {BLOCKS}" if silent else ""
        expected = f"with {len(granted) + 1} of {self.state.size} votes it leads"
        raise self.missed(expected, f"it sends no heartbeat{hint}")

    def lead(self, *excuses: str) -> int:
        """Let all peers elect the server; return the term."""
        with setting_up(*excuses):
            self.judge_victory(self.others, excuses=excuses)
        return self.state.term

    def outdate(self) -> int:
        """Answer its calls with a term that its own elections do not reach soon; return that."""
        term = self.next_term() + 10
        self.peers.later_term = term
        self.note(f"its calls get the reply (term {term}, False)")
        with setting_up():
            if not self.wait(lambda: self.state.term == term, self.habits.patience):
                raise self.missed("it calls its peers", "it has stopped")
        return term
