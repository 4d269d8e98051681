"""Tell whether the servers of a run are one cluster: they are distinct, and call only each other.

A run ends at its first finding, so what a server has not done yet is no evidence against it.
"""

import re
from collections import Counter
from dataclasses import dataclass, field

from labtools.common.words import listed
from labtools.simulation.world.process import Process

__all__ = ["Member", "Wiring"]

_ENOUGH_CALLS = 4  # two rounds, after which a server has called each peer that it knows
_LEADS = re.compile(r"(\b(am|is|now|as|bec[ao]m\w+|elected)|->)\W+((a|the|new) )*leader\b", re.I)


@dataclass(eq=False)
class Member:
    """What a run has shown of one server."""

    process: Process
    ports: set[int] = field(default_factory=set)  # on which it has listened
    called: list[int] = field(default_factory=list)  # the port of each of its calls of Raft
    last_line: str = ""
    claim: str = ""  # a printed line that says that it leads
    ending: str = ""  # how its main thread has ended, as the predicate of a sentence
    where: str = ""  # its main thread is

    @property
    def name(self) -> str:
        return self.process.name

    @property
    def has_all_channels(self) -> bool:
        """Whether its channels show its whole list of peers. Some open one only for a call."""
        return not self.called or len(self.called) >= _ENOUGH_CALLS

    def has_channel_to(self, other: Member) -> bool:
        return not other.ports.isdisjoint(self.process.targets)

    @property
    def calls_itself(self) -> bool:
        return not self.ports.isdisjoint(self.called)

    @property
    def has_unused_channel_to_itself(self) -> bool:
        has_called_all = len(self.called) >= _ENOUGH_CALLS
        return has_called_all and self.has_channel_to(self) and not self.calls_itself

    def see_line(self, line: str) -> None:
        self.last_line = line
        if not self.claim and _LEADS.search(line):
            self.claim = line


@dataclass
class Wiring:
    """The servers at the end of a run.

    Args:
        members: those that have been started, of `size` servers, by their ids.
        is_standstill: they have had all their time, and have made no progress.
    """

    members: dict[int, Member]
    size: int
    reads_config: bool
    is_standstill: bool

    def mistake(self) -> list[str]:
        """Return what shows that they are not one cluster, and then sentences with more facts."""
        sign = (
            self._shared_port()
            or self._failed_start()
            or self._calls_to_strangers()
            or self._no_calls()
            or self._itself_as_a_peer()
        )
        return list(filter(None, [sign, self._addresses(), self._guess()])) if sign else []

    @property
    def _listening(self) -> list[Member]:
        return [member for member in self.members.values() if member.ports]

    @property
    def _called(self) -> set[int]:
        return {port for member in self.members.values() for port in member.called}

    @property
    def _targets(self) -> dict[int, str]:
        processes = (member.process for member in self.members.values())
        return {port: target for process in processes for port, target in process.targets.items()}

    def _strangers(self, ports: set[int]) -> list[str]:
        """Return the addresses of those ports on which no server listens."""
        unused = ports.difference(*(member.ports for member in self._listening))
        return [f"`{self._targets[port]}`" for port in sorted(unused)]

    # The signs

    def _shared_port(self) -> str:
        processes = [member.process for member in self.members.values()]
        users = Counter(port for process in processes for port in process.addresses)
        shared = {port for port, count in users.items() if count > 1}
        for port in sorted(shared):
            sharing = [process for process in processes if port in process.addresses]
            # A second port, as for metrics, may be the same in all servers.
            lacks_own_port = any(shared.issuperset(process.addresses) for process in sharing)
            if lacks_own_port or port in self._called:
                names = [process.name for process in sharing]
                return f"{listed(names)} ask for the same port, {port}, but all run on one host"
        return ""

    def _failed_start(self) -> str:
        for member in self.members.values():
            if member.ports:
                continue
            if member.ending:
                return f"{member.name} {member.ending}"
            if self.is_standstill and member.where:
                return f"{member.name} never starts to listen: it stays at {member.where}"
        return ""

    def _calls_to_strangers(self) -> str:
        strangers = self._strangers(self._called)
        late = self.size - len(self._listening)  # Each of these may yet take one of the ports.
        if len(strangers) <= late:
            return ""
        return (
            f"Raft's calls go to {listed(strangers)}, where none of the {self.size} servers listens"
        )

    def _no_calls(self) -> str:
        """A starter and a broken timer make no calls either, so this needs a second sign."""
        if self._called or not self.is_standstill:
            return ""
        claims = [member.claim for member in self.members.values() if member.claim]
        strangers = self._strangers(set(self._targets))
        has_peers = len(strangers) < len(self._targets)
        if claims and not has_peers:
            return f"no server opens a channel to a peer, yet one prints `{claims[0]}`"
        if self.reads_config:
            return ""
        if strangers:
            return (
                f"no server asks for votes, and there are channels to {listed(strangers)},"
                f" where none of the {self.size} servers listens"
            )
        if has_peers:
            return ""
        return (
            "the servers do not listen where config.conf says, and none opens a channel:"
            " either they know no peers, or they begin no election"
        )

    def _itself_as_a_peer(self) -> str:
        """A right server may call itself, but then all do so, and call all the others too."""
        if len(self._listening) < self.size:
            return ""
        # Some programs open a channel to each leader, or to each line of config.conf. Then the
        # channels do not show who the peers are.
        if any(member.has_unused_channel_to_itself for member in self._listening):
            return ""
        left_out = {
            member.name: [other for other in self._listening if not member.has_channel_to(other)]
            for member in self._listening
            if member.has_all_channels
        }
        usual = [member for member in self._listening if left_out.get(member.name) == [member]]
        callers_of_themselves = {member.name for member in self._listening if member.calls_itself}
        for name, others in left_out.items():
            if len(others) == 1 and others[0].name != name:
                return f"{name} has a channel to itself, and none to {others[0].name}"
            if not others and len(usual) == self.size - 1 and name in callers_of_themselves:
                return f"{name} has one peer more than the others: it calls itself"
        return ""

    # What helps to explain them

    def _addresses(self) -> str:
        parts = [
            f"`{address}` ({member.name})"
            for member in self.members.values()
            for address in member.process.addresses.values()
        ]
        return f"The servers have asked to listen on {listed(parts)}."

    def _guess(self) -> str:
        if any(number in member.ports for number, member in self.members.items()):
            return "A guess: the program takes its argument for a port."
        first = self.members.get(0)
        is_first_unknown = first and first.ports.isdisjoint(self._targets)
        if is_first_unknown and len(self._strangers(self._called)) == 1:
            return "A guess: the program counts its ids from 1."
        return ""
