"""Labs 6 and 6b: a cluster under test, with a relay on each link between two servers.

Each server has a config.conf of its own, in which the addresses of its peers are relays. So a
leader is known by its heartbeats, whatever it prints. Servers that ignore config.conf cannot be
relayed; they are judged by the states that they print.
"""

import itertools
import time
from collections import Counter
from collections.abc import Callable

from labtools.author import (
    Call,
    Failed,
    Fault,
    GrpcRelay,
    Program,
    Scene,
    Unobservable,
    failure,
    wait,
)
from labtools.checks.lab06.programs.added_rpcs import Greetings, awaiting_an_election
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06.programs.invariants import one_leader
from labtools.checks.lab06.programs.runs import Announced, Formed, Killed
from labtools.checks.lab06.programs.server import (
    Server,
    choose_ports,
    described,
    offered,
    patience,
    times_of,
)
from labtools.checks.lab06.programs.settings import Settings
from labtools.raft_cluster import RaftCluster
from labtools.rules.messages import agrees, stated_term
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.requests import Sent, number_of, sent
from labtools.rules.task import APPEND, VOTE

_ELECTIONS = 5  # for a favoured candidate, whose votes a busy machine can make late
_PRE_VOTES = 3  # that a voter must refuse; at first it may still believe in the last leader


def _refusers(asked: list[Sent]) -> set[int]:
    answered = (request for request in asked if request.call.returned)
    return {request.receiver for request in answered if not agrees(request.call.reply)}


def _has_met_a_later_term(request: Sent) -> bool:
    term_of_reply = stated_term(request.call.reply) or 0
    return term_of_reply > request.term


class Cluster(RaftCluster):
    """The submission's servers."""

    def __init__(self, scene: Scene, size: int = 3) -> None:
        self.relayed = not scene.known(Habits).fixed_port
        ports = choose_ports(scene, size)
        self.servers: dict[int, Server] = {}  # that run
        self._filter: Fault | None = None
        scene.note_step(f"write {scene.known(Settings).config} with the ports {ports}")
        names = offered(scene)
        scene.history.add(Formed(size, names))
        super().__init__(scene, size, names.get, start=Cluster._run_server, ports=ports)
        pairs = itertools.permutations(range(size), 2) if self.relayed else ()
        self.links = {(i, j): self.relay(f"server {i}", j) for i, j in pairs}

    def _run_server(self, i: int) -> Program:
        ports = self.ports_for(i) if self.relayed else self.ports
        self.servers[i] = Server(self.scene, i, ports)
        return self.servers[i].program

    def kill(self, *ids: int) -> None:
        for i in ids:
            program = self.servers.pop(i).program
            program.kill()
            if program.ends(1):
                self.scene.history.add(Killed(sender=program.lane))

    def others(self, *ids: int) -> list[int]:
        """Return the ids of all running servers except these."""
        return [other for other in self.servers if other not in ids]

    def _need_relays(self) -> None:
        if not self.relayed:
            raise Unobservable("the servers ignore config.conf, so their calls cannot be relayed")

    def link(self, sender: int, receiver: int) -> GrpcRelay:
        self._need_relays()
        relay: GrpcRelay = self.links[sender, receiver]
        return relay

    # Faults

    def isolate(self, i: int) -> None:
        self._need_relays()
        self.scene.network.isolate(f"server {i}")

    def allow(self, when: Callable[[Sent], object], what: str) -> None:
        """Lose all calls but these, in place of the filter that the last `allow` has set."""
        self._need_relays()

        def is_barred(call: Call) -> bool:
            return not when(sent(number_of(call.sender), number_of(call.receiver), call))

        earlier = self._filter
        self._filter = self.scene.network.lose(is_barred, what)
        if earlier:
            earlier.lift()

    def heal(self) -> None:
        self.scene.network.heal()

    def contest(self, leader: int, term: int) -> None:
        """Make both followers ask their leader for its vote in the same term."""
        self._allow_an_election(
            self.others(leader),
            lambda request: request.receiver == leader or is_pre_vote(request.call),
            f"RequestVote and heartbeats arrive only at server {leader}",
        )
        self._await_candidates(leader, term)

    def split(self, leader: int, term: int) -> None:
        """Make both followers stand in the same term, each on its own side of a partition."""
        self._allow_an_election(
            self.others(leader),
            lambda request: is_pre_vote(request.call),
            "no RequestVote or heartbeat arrives",
        )
        self._await_candidates(leader, term)

    def _allow_an_election(
        self, candidates: list[int], when: Callable[[Sent], bool], what: str
    ) -> None:
        """Do as `allow`, but also let the greetings through that these servers need to stand."""
        greetings = Greetings(self.scene, candidates)
        self.allow(lambda request: when(request) or greetings.includes(request.call), what)

    def _await_candidates(self, leader: int, above: int) -> None:
        """Wait until the followers have stood, or until their pre-votes have kept them from it."""
        ids = self.others(leader)

        def all_stand() -> bool:
            candidates = {i for term, i in self.elections() if term > above}
            others = [i for i in ids if i not in candidates]
            are_held_back = all(self._refused_pre_votes(i, [leader], above) for i in others)
            return bool(candidates.intersection(ids)) and are_held_back

        with awaiting_an_election(self.scene, ids):
            self.until(all_stand, f"the servers {ids} hear no leader, and start an election")

    def favour(self, candidate: int, voters: list[int]) -> int | None:
        """Let only this server be elected, by these; return its term, or None if they refuse.

        Until the next `allow` or `heal`, no other vote arrives, and no heartbeat, not even its own.
        """
        vote = described(self.scene, VOTE)

        def asks_a_voter(request: Sent) -> bool:
            is_to_a_voter = request.sender == candidate and request.receiver in voters
            return is_to_a_voter and (request.call.method is vote or is_pre_vote(request.call))

        self._allow_an_election(
            [candidate],
            asks_a_voter,
            f"only server {candidate} can ask the servers {voters} for votes; no heartbeat arrives",
        )
        for _ in range(_ELECTIONS):
            asked = self._stand_ahead(candidate, voters)
            if beats := self._own(APPEND, candidate, asked[0].term - 1):
                return beats[0].term
            # A voter that has stood in that term or a later one has said nothing about the logs.
            is_contested = any((asked[0].term, voter) in self.elections() for voter in voters)
            is_outdated = any(map(_has_met_a_later_term, asked))
            if not is_contested and not is_outdated and _refusers(asked) >= set(voters):
                return None
        seen = f"it has not in {_ELECTIONS} elections"
        raise Failed(f"server {candidate} gets an answer to RequestVote, and acts on it", seen)

    def _own(self, name: str, sender: int, above: int) -> list[Sent]:
        """Return one server's requests of one kind whose term is above this one."""
        requests = self.sent(name)
        return [
            request for request in requests if request.sender == sender and request.term > above
        ]

    def _stand_ahead(self, candidate: int, voters: list[int]) -> list[Sent]:
        """Put a server's term far ahead of the others; return the requests of its next election.

        If the voters keep refusing its pre-vote, that election never comes: return those requests.
        """
        ahead = max(request.term for request in self.sent(VOTE)) + 20
        server = self.servers[candidate]
        self.until(
            lambda: server.attempt(VOTE, ahead, voters[0]) is not None,  # it may be suspended
            f"{server.lane} answers RequestVote",
        )
        server.attempt(VOTE, ahead, voters[0], 1000, ahead - 1)  # Some ignore an older log's term.

        def ended() -> list[Sent]:
            asked = self._own(VOTE, candidate, ahead)
            if not asked:
                return self._refused_pre_votes(candidate, voters, ahead)
            first = [request for request in asked if request.term == asked[0].term]
            is_over = len(first) < len(asked) or _refusers(first) >= set(voters)
            return first if is_over or self._own(APPEND, candidate, ahead) else []

        with awaiting_an_election(self.scene, [candidate]):
            return self.until(ended, f"{server.lane} stands for election")

    def _refused_pre_votes(self, candidate: int, voters: list[int], above: int) -> list[Sent]:
        """Return a server's pre-votes for later terms, once each voter has refused several."""
        refused = []
        for voter in voters:
            calls = filter(is_pre_vote, self.link(candidate, voter).calls)
            later = [sent(candidate, voter, call) for call in calls if call.returned]
            refusals = [asked for asked in later if asked.term > above and asked.result is False]
            if len(refusals) < _PRE_VOTES:
                return []
            refused += refusals
        return refused

    # What has happened

    def sent(self, name: str, since: float = 0.0) -> list[Sent]:
        described(self.scene, name)  # A check that needs this RPC fails without it.
        return super().sent(name, since)

    def printed(self, state: str) -> set[tuple[int, int]]:
        """Return each (term, server) that was printed with this state."""
        found: set[tuple[int, int]] = set()
        for i, server in self.servers.items():
            found.update((term, i) for printed, term in server.states() if printed == state)
        return found

    def reigns(self, since: float = 0.0) -> set[tuple[int, int]]:
        """Return each (term, leader). Printed lines count only after real elections."""
        if beats := super().reigns(since):
            return beats
        return self.printed("leader") if self.scene.known(Habits).asks_for_votes else set()

    def elections(self) -> set[tuple[int, int]]:
        return super().elections() if self.relayed else self.printed("candidate")

    def voters(self, term: int, candidate: int) -> list[int]:
        """Return the peers that have voted for a candidate."""
        voters = set()
        for request in self.sent(VOTE):
            if request.term == term and request.sender == candidate and agrees(request.call.reply):
                voters.add(request.receiver)
        return sorted(voters)

    def until[T](self, fact: Callable[[], T | None], expected: str, timeout: float = 0.0) -> T:
        programs = [server.program for server in self.servers.values()]
        timeout = timeout or patience(self.scene)
        if found := wait(fact, *programs, timeout=timeout, every=0.02):
            return found
        counts = Counter(call.method.name for link in self.links.values() for call in link.calls)
        calls = ", ".join(f"{count} of {name}" for name, count in counts.items()) or "none"
        seen = f"calls between the servers so far: {calls}" if self.relayed else ""
        raise failure(expected, seen, *programs)

    def _latest(self, among: list[int], above: int) -> tuple[int, int] | None:
        leader, term = self.latest_leader(among) or (0, -1)
        is_over = any(other_term > term and i in among for other_term, i in self.elections())
        return (leader, term) if term > above and not is_over else None

    def leader(
        self, among: list[int] | None = None, above: int = -1, timeout: float = 0.0
    ) -> tuple[int, int]:
        """Wait until one of these servers leads in a term above this one; return (id, term)."""
        among = among or self.others()
        self.scene.note_step("wait for a leader")
        expected = f"one of the servers {among} is elected and sends heartbeats"
        if timeout:
            expected += f" within {timeout:g} s"
        return self.until(lambda: self._latest(among, above), expected, timeout)

    def elects(self, above: int) -> bool:
        """Tell whether a server comes to lead in a term above this one."""
        return bool(wait(lambda: self._latest(self.others(), above), timeout=patience(self.scene)))

    def settled_leader(self) -> tuple[int, int]:
        """Return (id, term) of the leader, if possible after all have answered its heartbeats."""
        if not self.reigns():
            self.leader()
        begun = time.perf_counter()

        def is_heard() -> bool:
            latest = self._latest(self.others(), -1)
            beats = [
                beat for beat in self.sent(APPEND, begun) if (beat.sender, beat.term) == latest
            ]
            heard = Counter(beat.receiver for beat in beats if beat.call.replies)
            return latest is not None and all(heard[i] >= 2 for i in self.others(latest[0]))

        wait(is_heard, timeout=max(2, 4 * times_of(self.scene).heartbeat), every=0.02)
        return self.leader()

    def check_safety(self) -> None:
        """Raise Unsafe if a term has had two leaders, also if only printed lines show that."""
        leaders = set() if self.relayed else self.printed("leader") & self.elections()
        for term, leader in sorted(leaders):
            announced = Announced(term, sender=f"server {leader}")
            self.scene.record(announced, f"has printed that it leads term {term}")
        violation = one_leader(self.scene.history)
        if isinstance(violation, Failed):
            raise violation
