"""All that the rules need of the world: time, randomness, calls and tasks.

The scripts give them the AsyncioHost of serving/runtime.py. The tests give them a simulation in
virtual time.
"""

from collections.abc import Awaitable
from typing import Any, Protocol

from .chord import Node, View
from .messages import CALL_TIMEOUT, Unreachable, WrongNode


class Host(Protocol):
    """The world of one node, or of the registry.

    Between two awaits no other rule runs, so the rules need no locks. A rule that changes records
    or views is never cancelled: it runs to its end, unless its process dies.
    """

    def now(self) -> float:
        """Return the time in seconds; it goes on while the machine sleeps, and never back."""

    def draw(self, low: int, high: int) -> int:
        """Return a random integer, both ends included."""

    def draw_identity(self) -> int:
        """Return a positive integer of 62 bits that no other process draws."""

    async def sleep(self, seconds: float) -> None:
        """Let others run."""

    async def call(self, address: str, method: str, request: Any, timeout: float) -> Any:
        """Call a method of chord.proto; raise Unreachable after `timeout` seconds without a reply.

        A call may get more time, as long as the peer answers other calls.
        """

    def reconnect(self, address: str) -> None:
        """Let further calls to an address use new connections, and look its name up again."""

    async def can_connect(self, address: str, timeout: float) -> bool:
        """Tell whether a server takes a new connection in time, however slow it is to reply."""

    async def gather[T](self, *awaitables: Awaitable[T]) -> list[T]:
        """Await all at the same time; if some fail, raise what one of them raised."""

    def spawn(self, awaitable: Awaitable[object]) -> None:
        """Run beside everything else; report any exception but Unreachable."""

    def share[T](self, work: Awaitable[T]) -> Awaitable[T]:
        """Begin work after all that is ready to run now; any number of rules may await its result.

        It runs to its end, even if those that await it are cancelled.
        """

    def joined(self, id: int, view: View) -> None:
        """Take note that this node has got its place in the ring."""


async def call_node(
    host: Host, node: Node, method: str, request: Any, timeout: float = CALL_TIMEOUT
) -> Any:
    """Call a node; raise Unreachable if the reply comes from another node.

    When containers swap their IP addresses, a connection under one's name leads to the other.
    An overloaded node's refusal names no sender: it has no effect, whichever node has sent it.
    """
    reply = await host.call(node.address, method, request, timeout)
    if reply.sender not in ("", node.address):
        host.reconnect(node.address)
        raise WrongNode(node.address)
    return reply


async def try_call(
    host: Host, node: Node, method: str, request: Any, timeout: float = CALL_TIMEOUT
) -> Any:
    """Call a node; return None if it cannot be reached."""
    try:
        return await call_node(host, node, method, request, timeout)
    except Unreachable:
        return None
