"""Copies of earlier requests, which arrive when their receiver has long gone on.

They ask a server again what it has answered, or what it has missed. After a restart that shows at
once whether it has kept its term and its vote.
"""

from collections import defaultdict
from functools import partial

from labtools.rules.messages import agrees
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call
from labtools.simulation.faults.links import NETWORK
from labtools.simulation.faults.mix import Mix
from labtools.simulation.world.chance import Fault, Faults
from labtools.simulation.world.network import Packet
from labtools.simulation.world.world import World

_RECENT = 12  # requests to a server, among which a copy is chosen
_AFTER_RESTART = 4  # of those, the latest, that may come again when it has restarted
_IN_A_ROW = 3  # copies at most, at other times
_GAP = 0.003  # s between them
_Request = tuple[Packet, Call]


class LateCopies:
    def __init__(self, world: World, faults: Faults, mix: Mix, lanes: list[str]) -> None:
        self._world = world
        self._faults = faults
        self._mix = mix
        self._lanes = lanes
        # By receiver and content, so that equal heartbeats count as one.
        self._requests: dict[str, dict[tuple[str, bytes], _Request]] = defaultdict(dict)
        self._answers: set[tuple[str, int, bool]] = set()  # to AppendEntries: server, term, result

    def begin(self) -> None:
        """Scatter copies over the time of faults."""
        self._faults.scatter("late copy", self._mix.late_copies, self._mix.seconds, self._copy_any)

    def see_request(self, packet: Packet, call: Call) -> None:
        """Take a RequestVote or an AppendEntries that is setting out."""
        if call.sender != call.receiver:
            self._requests[call.receiver].setdefault((call.name, packet.rpc.data), (packet, call))

    def see_reply(self, call: Call) -> None:
        """Take a reply that has set out. A server that follows a leader must not forget its vote.

        That shows only until it has an entry of the term, since it then refuses for its log anyway.
        """
        if call.name != APPEND or not self._mix.split_vote:
            return
        answer = call.receiver, call.term, agrees(call.reply)
        if answer in self._answers:
            return
        self._answers.add(answer)
        self._copy_in_turn(self._refused_votes(call.receiver, call.term), 0.8, answer)

    def see_restart(self, lane: str) -> None:
        """Take a server that listens again."""
        occasion, _ = self._faults.occasion(f"{lane} restarts")
        requests = list(self._requests[lane].values())
        term = max((call.term for _, call in requests), default=0)
        # The entries of the latest leader would make up for those that the server has not saved.
        telling = [
            (packet, call) for packet, call in requests if call.name == VOTE or call.term < term
        ]
        recent = sorted(telling[-_AFTER_RESTART:], key=lambda request: request[1].term)
        # These come first, since a copy of a later term would hide a vote that it has lost.
        rivals = self._refused_votes(lane, term - 1)
        self._copy_in_turn(rivals, 0.9, f"{occasion} rivals")
        self._copy_in_turn(recent, 0.6, occasion, delay=len(rivals) * _GAP)

    def _refused_votes(self, lane: str, term: int) -> list[_Request]:
        """Return the requests of one term for which a server has not given its vote."""
        return [
            (packet, call)
            for packet, call in self._requests[lane].values()
            if call.name == VOTE and call.term == term and not agrees(call.reply)
        ]

    def _copy_any(self, number: int) -> None:
        """Repeat a few requests in a row. One may set a server back, and the next show that."""
        chance = self._faults.chance
        lane = chance.pick(self._lanes, "late copy", number)
        recent = list(self._requests[lane].values())[-_RECENT:]
        if recent:
            first = chance.pick(range(len(recent)), "first copy", number)
            self._copy_in_turn(recent[first : first + _IN_A_ROW], 0.8, number)

    def _copy_in_turn(
        self, requests: list[_Request], probability: float, key: object, delay: float = 0
    ) -> None:
        for place, request in enumerate(requests):
            if fault := self._faults.draw(
                probability, NETWORK, "late copy", key, place, place="late copy"
            ):
                self._world.scheduler.after(
                    delay + place * _GAP, partial(self._copy, fault, *request)
                )

    def _copy(self, fault: Fault, packet: Packet, call: Call) -> None:
        fault.text = (
            f"the network repeats the {call.method.name} that {call.sender} sent to"
            f" {call.receiver} at {call.began:.3f} s"
        )
        self._world.network.repeat(packet, 0)
