"""A server with a log, as a scenario sees it. As in lab 6, `judge` begins a deciding step."""

import math
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import Future
from dataclasses import replace

from labtools.author import Failed, RowsPicture, Scene, Unobservable, setting_up
from labtools.checks.lab06.driver.link import Answer, PeerCall, Reply
from labtools.checks.lab06.driver.subject import BLOCKS, Subject, servers
from labtools.checks.lab06.driver.wire import Command, Dialect, Step
from labtools.checks.lab06b.driver.logs import FakeLeader, log_in, picture_of, shared, text_of
from labtools.checks.lab06b.driver.store import APPLY_TIME, DIVERGENCE, LOSS
from labtools.checks.lab06b.driver.wire import LogHabits, LogWire
from labtools.rules.specs import lab6b as spec
from labtools.rules.specs.lab6 import LEADER, AppendEntries, Entry, Request, RequestVote

# The checks that are about the steps of a set-up.
APPLIES = "followers_apply_in_order"
CONFLICTS = "conflicting_entries_are_replaced"
FAILOVER = "leader_is_elected_and_replaced"
MAJORITY = "majority_is_enough"

OUTAGE = 2.6  # s; most servers let a write wait for less
_WRITE_TIME = 60.0  # s; the task lets a write wait without a limit
_MOST_STATES = 200  # possible states; each write that it has not sent yet multiplies them
_CRASH = "a crash that takes confirmed entries with it"


class LogSubject(Subject):
    """A new server of lab 6b, with its clients, and with `leader`, the latest fake one."""

    possible: tuple[spec.Server, ...]

    def __init__(self, scene: Scene, size: int = 3) -> None:
        super().__init__(scene, size)
        self.possible = (spec.Server(len(self.others) + 1, index_first=True),)
        self.log_habits = scene.known(LogHabits)
        self.leader = FakeLeader(0, 2, (), 0)
        self.writes: dict[Entry, Future[Answer]] = {}
        self._mismatched: list[PeerCall] = []  # its requests that do not match its log
        self._offered: set[tuple[int, str]] = set()  # (peer, value), in calls that got a reply
        self._has_sent_twice = False
        self._numbers = iter(scene.random.sample(range(100, 900), 800))

    @property
    def state(self) -> spec.Server:
        """The first of the possible states in which it has appended most of the writes."""
        return min(self.possible, key=lambda state: len(state.writes))

    def new_entry(self, term: int, key: str = "") -> Entry:
        """Return an entry with a value that no other has, and by default with such a key too."""
        number = next(self._numbers)
        return Entry(term, key or f"x{number}", f"5{number}")

    def _need_entries(self) -> None:
        if self.log_habits.unreadable:
            raise Unobservable(self.log_habits.unreadable)
        with setting_up():
            is_known = isinstance(self.scene.known(Dialect).wire, LogWire)
            self.require(is_known, "a leader sends an entry for a write", "it has sent none")

    # The report

    def words(self, step: Step) -> str:
        words = super().words(step)
        return words if isinstance(step, Command) else f"{words[:-1]}, {log_in(step)})"

    def summary(self) -> str:
        index, term = self.state.end
        log = f"last entry {index} of term {term}"
        return f"{super().summary()} ({log}, commit {self.state.commit})"

    def picture(self) -> RowsPicture | None:
        return picture_of(self.state, self.leader)

    def missed(self, expected: str, seen: str) -> Failed:
        failed = super().missed(expected, seen)
        # Under load two calls with one entry overlap, and some leaders then skip the next entry.
        failed.certain &= not self._has_sent_twice
        return failed

    def _crash(self) -> Failed:
        has_confirmed = self.state.commit or self.agreed
        failed = super()._crash()
        harm = _CRASH if has_confirmed and "NotImplementedError" not in failed.seen else ""
        return self.wrong(failed.expected, failed.seen, harm)

    # Reads

    def read(self, key: str, timeout: float = APPLY_TIME) -> Answer:
        """Call GetVal; the report lists only the last of several calls in a row."""
        step = Command("GetVal", (key,))
        if self.scene.tried[-1].startswith(self.words(step)):
            self.scene.tried.pop()
        self.note(self.words(step))
        answer = self.call(step, timeout)
        value = "False" if answer.value is None else f"True, {answer.value!r}"
        self.saw("no answer" if answer.error else value)
        return answer

    def judge_value(self, key: str, harm: str = DIVERGENCE) -> str | None:
        """Judge that GetVal returns no value that the store cannot have now; return the value."""
        answer = self.read(key)
        value = answer.value or None  # How it tells that it has none is for another check.
        allowed = [outcome for state in self.possible for outcome in state.get_val(key)]
        values = dict.fromkeys(stored or "False" for stored, _ in allowed)
        if (value or "False") not in values:
            self.require_answer(Command("GetVal", (key,)), answer)
            why = f"the log is committed up to index {self.state.commit}"
            if self.state.applied:
                why += f", and applied up to {self.state.applied}"
            expected = f"GetVal({key}) returns {' or '.join(values)}: {why}"
            raise self.wrong(expected, f"it returns {value or False}", harm)
        self._become(after for stored, after in allowed if stored == value)
        return value

    def judge_applied(self, entry: Entry, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Judge that the store comes to have the value of a committed entry."""
        deadline = self.link.now() + APPLY_TIME
        while True:
            answer = self.read(entry.key)
            if answer.value == entry.value:
                return
            if self.link.now() > deadline:
                expected = f"GetVal({entry.key}) returns the committed {entry.value} within 3 s"
                raise self.missed(expected, answer.error or f"it returns {answer.value or False}")
            self.pause(self.times.often)
            meanwhile()

    # As a follower

    def _allowed(self, request: Request) -> Iterator[tuple[str, bool, spec.Server]]:
        """Also tolerate the shortcuts that the task does not mention, and that lose no entry."""
        for state in self.possible:
            for why, result, after in state.answer(request):
                yield why, result, after
                if (
                    not isinstance(request, AppendEntries)
                    or not state.term <= request.term == self.leader.term
                ):
                    continue
                # It may commit past this request, as far as its entries are indeed the leader's.
                same = shared(after.log, self.leader.log)
                commit = min(request.commit, same)
                if commit > after.commit:
                    yield why, result, replace(after, commit=commit)
                if same < request.previous <= len(state.log):  # That entry is a dead leader's.
                    yield why, result, replace(after, log=after.log[: request.previous - 1])
                if request.term == state.term and request.last < same:  # It was overtaken.
                    yield why, False, after

    def ballot(self, term: int, candidate: int) -> RequestVote:
        """Return the request of a candidate that has all entries of the server."""
        return RequestVote(term, candidate, *max(state.end for state in self.possible))

    def heartbeat(self, term: int, leader: int) -> AppendEntries:
        return AppendEntries(term, leader, *self.state.end, commit=self.state.commit)

    def new_leader(
        self, entries: int = 0, keeps: int | None = None, are_old: bool = False
    ) -> FakeLeader:
        """Let a peer lead the next term, with the server's log or its first `keeps` entries.

        So many `entries` follow: of its own term, or else of the earliest that they can have.
        """
        self._need_entries()
        self.dismiss()
        peer = 2 if self.leader.id == 0 else 0
        log = self.state.log[:keeps]
        self.leader = FakeLeader(self.next_term(), peer, log, self.state.commit)
        earliest = log[-1].term if log else 1
        terms = set(range(earliest, self.leader.term + 1))
        terms -= {entry.term for entry in self.state.log[len(log) :]}
        term = min(terms) if are_old else self.leader.term
        self.leader.log += tuple(self.new_entry(term) for _ in range(entries))
        if keeps is None:
            self.ask(self.ballot(self.leader.term, peer))
        return self.leader

    def append(self, count: int = 1, key: str = "") -> None:
        """Add writes to the log of the fake leader alone."""
        self.leader.log += tuple(self.new_entry(self.leader.term, key) for _ in range(count))

    @property
    def agreed(self) -> int:
        """The index up to which it has the fake leader's log."""
        return min(shared(state.log, self.leader.log) for state in self.possible)

    def judge_entries(self) -> None:
        """Judge that it takes what it lacks of the fake leader's log, one entry at a time."""
        for after in range(self.agreed, len(self.leader.log)):
            self.judge(self.leader.request(after, 1))

    def judge_piece(self, after: int, count: int) -> Failed | None:
        """Judge that it takes a piece of the fake leader's log, at the latest with all before it.

        Return the failure of a wrong refusal. A real leader would go back after that (R8), so a
        check of R9 can still see what the server does with the entries.
        """
        request = self.leader.request(after, count)
        allowed = list(self._allowed(request))
        may_refuse = any(not result for _, result, _ in allowed)
        if may_refuse or not after or not self.log_habits.sends_batches:
            self.judge(request)
            return None
        answer = self.ask(request)
        self.check_timer(answer)
        self.require_answer(request, answer)
        if answer.result:
            return None
        why, _, _ = allowed[0]
        refusal = self.wrong(f"AppendEntries returns True: {why}", "it returns False")
        self.judge(self.leader.request(0, request.last))
        return refusal

    def take(self, count: int, *excuses: str, key: str = "") -> None:
        """Give it the fake leader's log, with so many new writes."""
        self.append(count, key)
        with setting_up(*excuses):
            self.judge_entries()

    def fill(self, length: int, *excuses: str) -> None:
        """Let new leaders give it two entries each, until its log is so long."""
        while len(self.state.log) < length or not self.leader.term:
            lacking = length - len(self.state.log)
            self.new_leader()
            self.take(min(lacking, 2), *excuses)

    def judge_store(self) -> None:
        """Let the fake leader commit its log; judge that the store comes to have all of it."""
        leader = self.leader
        start = max(self.state.applied - 1, 0)
        keys = [entry.key for entry in leader.log[start:] if entry.key]
        leader.commit = len(leader.log)
        beat = leader.request(leader.commit)
        self.judge(beat)
        try:
            self.judge_applied(leader.log[-1], meanwhile=lambda: self.call(beat))
        finally:  # A wrong value tells more than a missing one.
            for key in dict.fromkeys(reversed(keys)):
                self.judge_value(key)

    def commit(self, *excuses: str) -> None:
        """Let the fake leader commit its log, and wait until the server has applied it."""
        with setting_up(*excuses):
            self.judge_store()

    def judge_unapplied(self, beat: AppendEntries, harm: str) -> None:
        """Judge that a repeated request makes it apply no entry that is not committed."""
        for _ in range(4):  # Some apply their entries only every 100 ms.
            self.pause(self.times.often)
            self.call(beat)
        for entry in self.state.log[self.state.commit :]:
            self.judge_value(entry.key, harm)

    # As the leader

    @property
    def write_timeout(self) -> float:
        """The seconds for a write to be sent or committed, at the pace that the gate has seen."""
        return self.scene.allow(max(APPLY_TIME, 4 * self.log_habits.round))

    def _on_call(self, call: PeerCall, reply: Reply | None) -> None:
        super()._on_call(call, reply)
        self._add_unseen_entries()
        request = call.request
        if not isinstance(request, AppendEntries) or request.term != self.state.term:
            return
        if reply:
            offered = {(call.peer, entry.value) for entry in request.entries if entry.key}
            self._has_sent_twice |= not offered.isdisjoint(self._offered)
            self._offered |= offered
        elif fitting := [state for state in self.possible if state.may_send(request)]:
            self._become(fitting)
        elif self.state.role == LEADER:
            self._mismatched.append(call)
            self._guess_the_order()

    def _guess_the_order(self) -> None:
        likeliest = self.state.log  # Its requests will not tell the order of its writes.
        self._become(state for state in self.possible if state.log == likeliest)

    def _add_unseen_entries(self) -> None:
        if len(self.possible) > _MOST_STATES:
            self._guess_the_order()
        count = 0
        while count < len(self.possible):
            count = len(self.possible)
            appended = [after for state in self.possible for after in state.appends()]
            self._become([*self.possible, *appended])

    def lead(self, *excuses: str, lacking: int = 0) -> int:
        """Let all peers elect the server, though each lacks so many of its entries."""
        log = self.state.log[: len(self.state.log) - lacking]
        if not self.log_habits.unreadable:
            self.peers.logs = dict.fromkeys(self.others, log)
        if lacking:
            self.note(f"its peers have its log only up to index {len(log)}")
        return super().lead(*excuses)

    def reach(self, peers: Collection[int], is_silent: bool = False) -> None:
        """Let its AppendEntries reach only these peers. The others are down, or else silent."""
        rest = [peer for peer in self.others if peer not in peers]
        self.peers.down = () if is_silent else rest
        self.peers.silent = rest if is_silent else ()
        if rest:
            fate = "get no reply" if is_silent else "fail"
            self.note(f"its AppendEntries to {servers(rest)} {fate}")
        else:
            self.note("all peers answer again")
        self.pause(0.02)  # The replies so far arrive before the next step.

    def reconnect(self) -> None:
        """Let all peers answer again. If the leader has stopped calling one, elect it anew."""
        self.reach(self.others)
        since = len(self.peers.beats)

        def calls_all() -> bool:
            return {call.peer for call in self.peers.beats[since:]} == set(self.others)

        if not self.wait(calls_all, max(self.soon, 2 * self.log_habits.round)):
            self.ask(RequestVote(self.next_term(), 0))
            super().lead()
            self.begin_write()  # Only an entry of its new term can commit the older ones.

    def begin_write(self, key: str = "", value: str = "") -> Entry:
        """Call SetVal, and go on. `writes` has its answer."""
        self.log_habits.need_writes()
        term = self.state.term
        entry = Entry(term, key, value) if value else self.new_entry(term, key)
        step = Command("SetVal", (entry.key, entry.value))
        self.note(f"{self.words(step)} begins")
        self._become(replace(state, writes=state.writes | {entry}) for state in self.possible)
        self._add_unseen_entries()
        self.writes[entry] = self.link.begin(step, _WRITE_TIME)
        return entry

    def answer_to(self, write: Entry, seconds: float) -> Answer | None:
        """Return the answer to a write, if it comes in time."""
        if not self.watch(seconds, until=self.writes[write].done):
            return None
        answer = self.writes[write].result()
        end = "fails" if answer.error else f"returns {answer.result}"
        self.note(f"SetVal({write.key}, {write.value}) {end}")
        return answer._replace(step=len(self.scene.tried))

    def judge_true(self, write: Entry) -> None:
        """Judge that SetVal returns True for a write that a majority takes."""
        answer = self.answer_to(write, self.write_timeout)
        expected = "SetVal returns True when a majority has its entry"
        if not answer:
            self.note(f"SetVal({write.key}, {write.value}) has not returned")
            raise self.missed(expected, "it still waits")
        if not answer.result:
            raise self.about(answer, self.missed(expected, answer.error or "it returns False"))

    def judge_not_true(self, answer: Answer | None, expected: str) -> None:
        """Judge that a write which is not committed has not returned True."""
        if answer and answer.result:
            raise self.about(answer, self.wrong(expected, "it returns True", LOSS))

    def missed_in_its_requests(self, expected: str, verb: str = "sends") -> Failed:
        """Return the failure of a wait for a request, which shows the last one that it has sent."""
        last = self._calls()[-1]
        return self.about_call(last, self.missed(expected, f"it {verb} {self.words(last.request)}"))

    def _calls(self) -> list[PeerCall]:
        return [call for call in self.peers.beats if call.request.term == self.state.term]

    def sent(self) -> list[AppendEntries]:
        """Return its requests of this term."""
        requests = (call.request for call in self._calls())
        return [request for request in requests if isinstance(request, AppendEntries)]

    def index_of(self, write: Entry) -> int:
        """Return the index at which it has first sent a write in this term, or else 0."""
        for request in self.sent():
            for index, entry in enumerate(request.entries, request.previous + 1):
                if entry.value == write.value:
                    return index
        return 0

    def judge_sent(self, write: Entry) -> None:
        """Judge that the entry of a write goes to each peer that answers."""
        self._need_entries()
        pending = self.writes[write]
        absent = {*self.peers.down, *self.peers.silent}
        reached = [peer for peer in self.others if peer not in absent]

        def lacking() -> list[int]:
            return [peer for peer in reached if (peer, write.value) not in self._offered]

        def error() -> str:
            return pending.result().error if pending.done() else ""

        def has_failed_unsent() -> bool:
            return bool(error()) and not self.index_of(write)

        self.wait(lambda: not lacking() or has_failed_unsent(), self.write_timeout)
        if lacking():
            seen = f"it does not: {BLOCKS}" if self.peers.silent else error() or "it does not"
            raise self.missed(f"it sends {text_of(write)} to {servers(lacking())}", seen)
        self.note(f"it sends {text_of(write)} to {servers(reached)}")

    def has_announced(self, write: Entry) -> bool:
        """Tell whether it has sent a commit index that covers a write."""
        index = self.index_of(write)
        return index > 0 and any(request.commit >= index for request in self.sent())

    def judge_commit(self, write: Entry) -> None:
        """Judge that a write is sent, and then committed: as its store or its requests show."""
        self.judge_sent(write)
        deadline = self.link.now() + self.write_timeout
        read = Command("GetVal", (write.key,))
        with self.scene.steps.polling(f"wait until {text_of(write)} is committed"):
            while not self.wait(lambda: self.has_announced(write), self.times.often / 2):
                if self.call(read, APPLY_TIME).value == write.value:
                    return
                if self.link.now() > deadline:
                    count = self.state.size - len({*self.peers.down, *self.peers.silent})
                    why = f"{count} of {self.state.size} servers have it"
                    seen = "neither its store nor its commit index shows that"
                    raise self.missed(f"{text_of(write)} is committed: {why}", seen)

    def write(self) -> Entry:
        """Make an ordinary write, without which a check earns nothing."""
        self.pause(0.01)  # No reply is in flight when the entry is appended.
        with setting_up():
            write = self.begin_write()
            self.judge_commit(write)
        if not any(Entry(write.term) in request.entries for request in self.sent()):
            # It would have sent an empty entry by now, so only a wrong index has suggested one.
            log = tuple(entry for entry in self.state.log if entry != Entry(write.term))
            self._become(replace(state, log=log, writes=frozenset()) for state in self.possible)
        return write

    def judge_requests(self) -> None:
        """Judge that each of its requests so far has had a piece of its log."""
        if self._mismatched:
            expected = "a request has entries of its log, and the index and term of the one before"
            call = self._mismatched[0]
            failed = self.wrong(expected, f"it sends {self.words(call.request)}", certain=False)
            raise self.about_call(call, failed)

    def judge_counting(self) -> None:
        """Judge that it counts entries alike as a leader and as a follower; the gate has tried."""
        wire = self.scene.known(Dialect).wire
        if isinstance(wire, LogWire) and wire.empty_heartbeat != wire.empty_at_follower:
            index, term = wire.empty_heartbeat
            expected = "the previous index and term of its first entry are 0 and 0"
            seen = f"it sends {index} and {term}, which the steps show as 0; its followers need 0"
            raise self.wrong(expected, seen)

    def judge_uncommitted(self, entry: Entry, why: str) -> None:
        """Judge that neither its store nor its next requests show an entry as committed."""
        self.watch(max(2 * self.log_habits.round, 0.15))
        # Some leaders ask a majority before they answer, so this read may never return.
        answer = self.read(entry.key, timeout=0.5)
        if answer.error and self.call(RequestVote(0, 0), timeout=0.5).error:
            self.pause(APPLY_TIME)  # A server that has crashed first waits for its threads.
        states = [state for state in self.possible if entry in state.log]
        index = max((state.log.index(entry) + 1 for state in states), default=math.inf)
        if not self._mismatched and any(entry in state.log[: state.commit] for state in states):
            return
        expected = f"{text_of(entry)} is not committed: {why}"
        self.require(answer.value != entry.value, expected, "its store has the value", LOSS)
        for call in self._calls():
            if isinstance(call.request, AppendEntries) and call.request.commit >= index:
                failed = self.wrong(expected, f"it sends {self.words(call.request)}", LOSS)
                raise self.about_call(call, failed)
        self.scene.is_in_doubt |= self.peers.was_late
