"""The registry's test whether a newcomer and the members of the ring can call each other.

That the registry reaches two nodes does not show that they reach each other. A firewall may stand
between them, or one has the address 127.0.0.1 and the other is on another machine. Such a newcomer
would own keys that it can never serve. So the registry lets each of the two call the other.

Only a node that the registry reaches meanwhile counts against the newcomer. A member that has just
died must not keep it out, nor one of an earlier release, which lacks the RPC `probe`.
"""

from collections.abc import Iterable

from chord import Node, View
from host import Host, try_call
from messages import CALL_TIMEOUT, Probe

_CUT_TIMEOUT = 6.0  # s for which all calls from one node to another must fail
_RETRY_INTERVAL = 0.5  # s between two of these calls
_ADVICE = "give each node an address that all others can reach; on several machines, not 127.0.0.1"


async def why_cut_off(host: Host, ring: int, address: str, members: Iterable[Node]) -> str:
    """Return why the newcomer at an address cannot work with these members, or "" if it can."""
    newcomer = Node(-1, address)
    reasons = {}  # by (caller, target)
    for member in _worth_testing(newcomer, members):
        name = f"node {member.id} at {member.address}"
        reasons[newcomer, member] = f"this node cannot reach {name}"
        reasons[member, newcomer] = f"{name} cannot reach this node at {address}"
    are_cut = await host.gather(*(_is_cut(host, ring, *link) for link in reasons))
    for reason, is_cut in zip(reasons.values(), are_cut, strict=True):
        if is_cut:
            return f"{reason}: {_ADVICE}"
    return ""


def _worth_testing(newcomer: Node, members: Iterable[Node]) -> list[Node]:
    """Return all members on other machines, and one that stands for the newcomer's machine."""
    near, far = [], []
    for member in members:
        if _machine(member) != _machine(newcomer):
            far.append(member)
        elif member.address != newcomer.address:  # else the newcomer replaces it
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
