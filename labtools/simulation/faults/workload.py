"""When the clients of a run write and read: at random times, and where a bug would show."""

from collections import deque
from functools import partial

from labtools.rules.raft_entries import Append
from labtools.simulation.cluster.clients import KEYS, REQUEST, Clients, Write
from labtools.simulation.faults.mix import Mix
from labtools.simulation.world.chance import Fault, Faults

_RESEND_DELAYS = 0.001, 0.02, 0.2, 0.6  # s


class Workload:
    """Is told what happens in a run, and answers with requests."""

    def __init__(
        self,
        faults: Faults,
        mix: Mix,
        lab: str,
        lanes: list[str],
        clients: Clients,
    ) -> None:
        self._faults = faults
        self._mix = mix
        self._lab = lab
        self._lanes = lanes
        self._clients = clients
        self._deposed = ""  # the leader before this one
        self._latest_writes: deque[Write] = deque(maxlen=3)
        self._states: dict[str, tuple[int, int, int]] = {}  # what each server has last been told
        self._write_indexes: set[int] = set()  # at which any leader has sent a client's write

    def begin(self) -> None:
        """Scatter requests over the time of faults."""
        self._faults.scatter("request", self._mix.requests, self._mix.seconds, self._request)

    def see_leader(self, leader: str, deposed: str, term: int, most_writes: int) -> None:
        """Take a new leader. Old writes test its sessions; new ones give it something to lose."""
        self._deposed = deposed
        self._clients.leader = leader
        if self._lab == "6" or not self._mix.attack:
            return
        for number, write in enumerate(self._latest_writes):
            self._resend(write, f"{term} {number}")
        for number in range(most_writes):
            if fault := self._faults.draw(
                0.75, REQUEST, "first write", term, number, place="first write"
            ):
                self._write(fault, leader, retries=self._lab == "6c")
        if self._lab == "6c" and (
            fault := self._faults.draw(0.5, REQUEST, "first read", term, place="first read")
        ):
            self._clients.read(fault, leader)

    def see_claim(self, lane: str, append: Append) -> None:
        """Take a server that has sent or accepted a request, and read there if that has news.

        Only writes are news. A server may put each read into its log, and would get ever more.
        """
        self._write_indexes.update(entry.index for entry in append.entries if entry.write)
        if lane == append.call.sender:
            return
        state = (
            append.term,
            self._writes_up_to(append.last_index),
            self._writes_up_to(append.commit),
        )
        if self._states.get(lane) == state:
            return
        self._states[lane] = state
        self._probe(lane)

    def _writes_up_to(self, last_index: int) -> int:
        return sum(index <= last_index for index in self._write_indexes)

    def see_write(self, key: str, lane: str) -> None:
        """Take a write whose client has learned of its success from this server."""
        self._probe(lane)
        occasion, _ = self._faults.occasion("written")
        if not self._deposed or self._lab != "6c":
            return
        if fault := self._faults.draw(0.7, REQUEST, occasion, place="deposed"):
            self._clients.read(fault, self._deposed, key)

    def _probe(self, lane: str) -> None:
        if not self._mix.probe:
            return
        occasion, _ = self._faults.occasion(f"probe {lane}")
        for key in KEYS:
            if fault := self._faults.draw(self._mix.probe, REQUEST, occasion, key, place="probe"):
                self._clients.read(fault, lane, key)

    def _request(self, number: int) -> None:
        chance = self._faults.chance
        leader = self._clients.leader
        lane = chance.pick([leader, *self._lanes], "lane", number)
        kind = chance.number("kind of request", number)
        if self._lab != "6" and kind > 0.4:
            lane = chance.pick((lane, leader), "writes", number)
            for place in range(chance.pick((1, self._mix.burst), "writes at once", number)):
                if fault := self._faults.draw(1, REQUEST, number, place, place="write"):
                    self._write(fault, lane, retries=True)
        elif fault := self._faults.draw(1, REQUEST, number, place="read"):
            if self._lab == "6" or kind < 0.05:
                self._clients.ask_for_leader(fault, lane)
            else:
                self._clients.read(fault, lane)

    def _write(self, fault: Fault, lane: str, retries: bool) -> None:
        # As a fault of its own, a large value stays in a finding only if that needs it.
        large = self._faults.draw(
            self._mix.large_value, REQUEST, "large", fault.name, place="large"
        )
        if write := self._clients.write(fault, lane, retries, is_large=large is not None):
            self._latest_writes.append(write)
            delay = fault.chance.pick(_RESEND_DELAYS, "resend")
            self._faults.after(delay, partial(self._resend, write, fault.name))

    def _resend(self, write: Write, key: str) -> None:
        if fault := self._faults.draw(self._mix.resend, REQUEST, "resend", key, place="resend"):
            self._clients.resend(fault, write)
