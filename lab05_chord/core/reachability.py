"""The registry's test whether a newcomer and the members of the ring can call each other.

That the registry reaches two nodes does not show that they reach each other. A firewall may stand
between them, or one has the address 127.0.0.1 and the other is on another machine. Such a newcomer
would own keys that it can never serve. So the registry lets each of the two call the other.

Only a node that the registry reaches meanwhile counts against the newcomer. A member that has just
died must not keep it out, nor a plain node, which lacks the RPC `probe`.
"""

from collections.abc import Iterable

from .chord import Node, View
from .host import Host, try_call
from .messages import CALL_TIMEOUT, Probe

_CUT_TIMEOUT = 6.0  # s for which all calls from one node to another must fail
_RETRY_INTERVAL = 0.5  # s between two of these calls
_ADVICE = "give each node an address that all others can reach; on several machines, not 127.0.0.1"


class Reachability:
    """Tests the newcomer at an address with each member once."""

    def __init__(self, host: Host, address: str) -> None:
        self._host = host
        self._newcomer = Node(-1, address)
        self._tested: set[Node] = set()

    async def why_cut_off(self, ring: int, members: Iterable[Node]) -> str:
        """Return why the newcomer cannot work with these members, or "" if it can."""
        newcomer = self._newcomer
        reasons = {}  # by (caller, target)
        for member in self._worth_testing(members):
            if member not in self._tested:
                self._tested.add(member)
                name = f"node {member.id} at {member.address}"
                reasons[newcomer, member] = f"this node cannot reach {name}"
                reasons[member, newcomer] = f"{name} cannot reach this node at {newcomer.address}"
        tests = [_is_cut(self._host, ring, caller, target) for caller, target in reasons]
        are_cut = await self._host.gather(*tests)
        for reason, is_cut in zip(reasons.values(), are_cut, strict=True):
            if is_cut:
                return f"{reason}: {_ADVICE}"
        return ""

    def _worth_testing(self, members: Iterable[Node]) -> list[Node]:
        """Return all members on other machines, and one of those on the newcomer's machine."""
        near: list[Node] = []
        far: list[Node] = []
        for member in members:
            if _machine(member) != _machine(self._newcomer):
                far.append(member)
            elif member.address != self._newcomer.address:  # else the newcomer replaces it
                near.append(member)
        return far + near[:1]


def _machine(node: Node) -> str:
    return node.address.rpartition(":")[0]


async def _is_cut(host: Host, ring: int, caller: Node, target: Node) -> bool:
    """Tell whether one node keeps failing to reach another, although both answer the registry."""
    deadline = host.now() + _CUT_TIMEOUT
    while host.now() < deadline:
        indirect, direct = await host.gather(
            try_call(host, caller, "probe", Probe(target.address, ring), 2 * CALL_TIMEOUT),
            try_call(host, target, "install", View(ring=ring)),
        )
        if indirect is None or direct is None:
            return False
        # On the caller's machine, another process may have this address.
        if indirect.accepted and indirect.process == direct.process:
            return False
        await host.sleep(_RETRY_INTERVAL)
    return True
