"""The network between the servers: it delays, loses and repeats calls, and cuts servers off."""

import zlib
from dataclasses import dataclass, field
from functools import partial

from labtools.common.words import listed
from labtools.records.batch import CLIENT
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call, display_name
from labtools.simulation.faults.mix import Mix
from labtools.simulation.world.chance import Fault, Faults
from labtools.simulation.world.network import Packet
from labtools.simulation.world.world import World

NETWORK = "network"
_LATENCY = 0.0002  # s at least
_SPREAD = 0.0008  # s that a packet may take longer without a fault
_UNTIL_RESET = 0.005, 0.3, 1.0  # s until a sender learns that its connection is broken
_LAGS = 0.06, 0.12, 0.2, 0.4  # s; longer than the time between two heartbeats
_LONGEST_HOLD = 1.5  # s


@dataclass(eq=False)
class Cut:
    """No call between servers gets from one side to the other."""

    lanes: list[str]
    others: list[str]
    fault: Fault

    @property
    def name(self) -> str:
        return f"the cut that separates {listed(self.lanes)} from {listed(self.others)}"

    def separates(self, one: str, other: str) -> bool:
        if one in self.lanes:
            return other in self.others
        return one in self.others and other in self.lanes


@dataclass(eq=False)
class _Hold:
    """Packets that wait for a request like the first one's: a rival's, or its sender's next."""

    fault: Fault
    first: Call
    is_for_rival: bool
    packets: list[tuple[Packet, float]] = field(default_factory=list)  # each with its latency

    def awaits(self, request: Call) -> bool:
        if request.name != self.first.name:
            return False
        if self.is_for_rival:
            return request.sender != self.first.sender and request.term >= self.first.term
        return request.sender == self.first.sender and request.term > self.first.term


class Links:
    def __init__(self, world: World, faults: Faults, mix: Mix, lanes: list[str]) -> None:
        self.silent = ""  # the server that answers no peer, even when the faults are over
        self._lanes = lanes
        self._world = world
        self._faults = faults
        self._mix = mix
        self._longest_delay = faults.stretched(mix.longest_delay)
        self._salt = zlib.crc32(faults.chance.digest("latency"))
        self.cuts: list[Cut] = []
        self._lags: dict[str, float] = {}  # by follower and term
        self._holds: dict[str, _Hold] = {}
        self._decided: set[str] = set()  # the keys of packets that are held, or never will be
        self._first_candidates: dict[int, str] = {}  # by term
        self._highest_term = 0  # that has had a leader

    def cut(self, fault: Fault, lanes: list[str], when: str = "") -> Cut:
        companions = "".join(f", together with {lane}" for lane in lanes[1:])
        fault.text = f"{lanes[0]} is cut off {when}".strip() + companions
        self.cuts.append(Cut(lanes, [lane for lane in self._lanes if lane not in lanes], fault))
        return self.cuts[-1]

    def cut_link(self, fault: Fault, first: str, second: str) -> Cut:
        fault.text = f"the link between {first} and {second} is cut"
        self.cuts.append(Cut([first], [second], fault))
        return self.cuts[-1]

    def silence(self, fault: Fault, lane: str) -> None:
        """Let calls to a server go unanswered from now on, as when its machine hangs."""
        fault.text = f"{lane} falls silent: calls to it get neither a reply nor an error"
        self.silent = lane

    def isolates(self, lane: str) -> bool:
        return any(lane in cut.lanes for cut in self.cuts)

    def heal(self, cut: Cut) -> None:
        if cut in self.cuts:
            self.cuts.remove(cut)
            cut.fault.text += f", until {self._world.scheduler.now:.3f} s"

    def heal_all(self) -> None:
        for cut in list(self.cuts):
            self.heal(cut)

    def carry(self, packet: Packet, call: Call) -> bool:
        """Send a packet on its way; return False if it is lost."""
        is_reply = packet.outcome is not None
        link = f"{call.sender} {call.receiver} {call.name} {is_reply} {call.is_copy}"
        occasion, _ = self._faults.occasion(link)
        # Every packet needs this, and a checksum is cheaper than a draw.
        latency = _LATENCY + _SPREAD * zlib.crc32(occasion.encode(), self._salt) / 2**32
        if call.name == APPEND:
            self._highest_term = max(self._highest_term, call.term)
        if self._holds and not is_reply:
            self._release_for(call)
        is_spared = call.sender == call.receiver or call.name == "Suspend" or call.error
        if self.silent in (call.sender, call.receiver) and call.sender != CLIENT:
            # Its own calls fail, or else their threads would pile up for nothing.
            if call.sender == self.silent:
                self._world.network.drop(packet, _UNTIL_RESET[1])
            return False
        if is_spared or call.is_copy or self._faults.are_over:
            self._world.network.deliver(packet, latency)
        elif self._is_cut(call) or self._loses(call, is_reply, occasion):
            until_reset = self._faults.chance.pick(_UNTIL_RESET, occasion, "lost")
            self._world.network.drop(packet, self._faults.stretched(until_reset))
            return False
        elif hold := self._hold_for(call, is_reply):
            hold.packets.append((packet, latency))
        else:
            self._world.network.deliver(packet, latency + self._delay(call, is_reply, occasion))
            if not is_reply:
                self._repeat(packet, call, occasion)
        return True

    def _is_cut(self, call: Call) -> bool:
        return any(cut.separates(call.sender, call.receiver) for cut in self.cuts)

    def _loses(self, call: Call, is_reply: bool, occasion: str) -> bool:
        probability = self._mix.loss
        if is_reply and call.sender == CLIENT and not call.name.startswith("Get"):
            probability = max(probability, self._mix.lost_answer)
        if fault := self._faults.draw(
            probability, NETWORK, "loss", occasion, place=f"lost {call.name}"
        ):
            fault.text = f"{_packet_in_words(call, is_reply)} is lost"
        return fault is not None

    def _delay(self, call: Call, is_reply: bool, occasion: str) -> float:
        if is_reply and call.name == APPEND and (lag := self._lag_of(call)):
            return lag
        if not (
            fault := self._faults.draw(
                self._mix.delay, NETWORK, "delay", occasion, place=f"late {call.name}"
            )
        ):
            return 0.0
        delay = fault.chance.between(0.1, 1) * self._longest_delay
        fault.text = (
            f"{_packet_in_words(call, is_reply)} is delayed until {fault.time + delay:.3f} s"
        )
        return delay

    def _lag_of(self, append: Call) -> float:
        """Return how late all replies of this follower to this leader are."""
        key = f"slow {append.receiver} {append.term}"
        if key not in self._lags:
            self._lags[key] = 0.0
            if fault := self._faults.draw(
                self._mix.slow_follower, NETWORK, key, place="slow follower"
            ):
                self._lags[key] = self._faults.stretched(fault.chance.pick(_LAGS, "lag"))
                fault.text = (
                    f"each reply of {append.receiver} to {append.sender} in term {append.term}"
                    f" takes {self._lags[key] * 1000:.0f} ms"
                )
        return self._lags[key]

    def _repeat(self, request: Packet, call: Call, occasion: str) -> None:
        if fault := self._faults.draw(
            self._mix.repeat, NETWORK, "repeat", occasion, place=f"repeated {call.name}"
        ):
            delay = fault.chance.pick((0, 0.1, 1), "when") * self._longest_delay
            fault.text = (
                f"{_packet_in_words(call, False)} comes again at {fault.time + delay:.3f} s"
            )
            self._world.network.repeat(request, delay)

    # Blind delays rarely end at just the wrong moment, so some packets wait for it.

    def _hold_for(self, call: Call, is_reply: bool) -> _Hold | None:
        if call.name != VOTE and not (call.name == APPEND and is_reply and self._mix.stale_reply):
            return None
        # To hold the replies of all followers would only stop the leader.
        follower = call.receiver if call.name == APPEND else ""
        key = f"{call.sender} {call.term} {call.name} {is_reply} {follower}"
        if key not in self._decided:
            self._decided.add(key)
            hold = self._stale_reply(call, key) if is_reply else self._split_vote(call, key)
            if hold:
                self._holds[key] = hold
                self._faults.after(_LONGEST_HOLD, partial(self._release, key))
        return self._holds.get(key)

    def _split_vote(self, call: Call, key: str) -> _Hold | None:
        first_candidate = self._first_candidates.setdefault(call.term, call.sender)
        if first_candidate != call.sender:
            return None
        if not (fault := self._faults.draw(self._mix.split_vote, NETWORK, key, place="split vote")):
            return None
        fault.text = f"{call.sender} asks for votes in term {call.term}; its requests are delayed"
        return _Hold(fault, call, is_for_rival=True)

    def _stale_reply(self, call: Call, key: str) -> _Hold | None:
        probability = self._mix.stale_reply if call.name == APPEND else self._mix.stale_vote
        if not (fault := self._faults.draw(probability, NETWORK, key, place=f"stale {call.name}")):
            return None
        follower = f" of {call.receiver}" if call.name == APPEND else ""
        asked = f"{call.method.name} of {call.sender} in term {call.term}"
        fault.text = f"the replies{follower} to {asked} are delayed"
        return _Hold(fault, call, is_for_rival=False)

    def _release_for(self, request: Call) -> None:
        for key, hold in list(self._holds.items()):
            if hold.awaits(request):
                self._release(key)
            elif self._may_mislead(hold, request):
                self._world.scheduler.after(2 * (_LATENCY + _SPREAD), partial(self._release, key))

    def _may_mislead(self, hold: _Hold, request: Call) -> bool:
        """Tell whether old replies could make a deposed leader confirm this read."""
        leader = hold.first.sender
        is_read = request.name == "GetVal" and request.receiver == leader
        is_deposed = self._highest_term > hold.first.term
        return is_read and is_deposed and hold.first.name == APPEND

    def _release(self, key: str) -> None:
        if hold := self._holds.pop(key, None):
            hold.fault.text += f" until {self._world.scheduler.now:.3f} s"
            for packet, latency in hold.packets:
                self._world.network.deliver(packet, latency)


def _packet_in_words(call: Call, is_reply: bool) -> str:
    if is_reply:
        return f"the reply of {call.receiver} to {call.method.name} of {display_name(call.sender)}"
    return f"{call.method.name} from {display_name(call.sender)} to {call.receiver}"
