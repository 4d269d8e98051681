"""The registry: gives nodes their ids and knows which are in the ring.

    python3 Registry.py 127.0.0.1:5000 5        (or only the port: 127.0.0.1 is meant)

The second argument is m: ids are the integers 0 to 2**m - 1.
"""

import argparse
import asyncio
import logging
import os
import random

import cli
from core.chord import LARGEST_M
from core.membership import Membership
from network.codec import protobuf, services, to_message
from serving.joining import assigned
from serving.runtime import AsyncioHost, handler, listen

TICK = 0.1  # s
parse_m = cli.number(1, LARGEST_M, "a number of bits")
SEED = 0  # so that the ids of a ring are the same in every run

log = logging.getLogger(__name__)


class Servicer(services.RegistryServiceServicer):
    """Each RPC calls a method of Membership. These methods are the *rules* of the registry."""

    def __init__(self, host: AsyncioHost, membership: Membership):
        self.host = host
        self.membership = membership
        self.told: set[str] = set()  # why nodes could not restore their ring

    @handler
    async def register(self, registration):
        """Give a node its id, or -1."""
        return await self.host.finish(self._register(registration))

    async def _register(self, registration):
        # As a part of the rule, so that the lines stand in the order of joining.
        reply = await self.membership.register(registration)
        if reply.view and not registration.prepare:
            cli.say(assigned(reply.id, reply.view))
            log.info("node %d joins, epoch %d", reply.id, reply.view.epoch)
        return reply

    @handler
    def deregister(self, departure):
        """Let a node go."""
        reply = self.membership.deregister(departure)
        if reply.success:  # else it asks again, from the view that it gets
            cli.say(reply.message, "stderr")
        log.info("node %d asks to leave: %s", departure.id, reply.message)
        return reply

    @handler
    def populate_finger_table(self, heartbeat):
        """Tell a node its predecessor and its fingers; take it as a sign of life."""
        return self.membership.populate_finger_table(heartbeat)

    @handler
    def restore(self, view):
        """Learn the ring from its nodes."""
        before = self.membership.view
        reply = self.membership.restore(view)
        if reply.message not in self.told and not reply.success:
            self.told.add(reply.message)
            cli.say(reply.message, "stderr")
        if self.membership.view is not before:
            count = len(self.membership.view.members)
            cli.say(
                "learned of a running ring from its nodes, and manages it from now on;"
                f" number of nodes: {count}",
                "stderr",
            )
        return reply

    async def get_chord_info(self, request, context):
        """List the nodes in order of joining, and those that are about to join."""
        view, joining = self.membership.view, self.membership.joining()
        return protobuf.Nodes(
            nodes=map(to_message, view.members),
            epoch=view.epoch,
            m=view.m,
            joining=map(to_message, joining),
            listening=not self.membership.open,
            left=map(to_message, self.membership.left),
        )


async def drop_the_silent(host: AsyncioHost, membership: Membership) -> None:
    """Let the registry notice that time passes."""
    while True:
        for node in membership.tick():
            log.info("node %d is dropped", node.id)
            is_uncallable = node in membership.call_checks.uncallable
            reason = "cannot be called" if is_uncallable else "is silent"
            address = cli.printable(node.address)
            cli.say(
                f"node {node.id} at {address} {reason}, so it is dropped from the ring. If it has"
                " died, start it again; otherwise it rejoins by itself once it can be reached",
                "stderr",
            )
        await host.sleep(TICK)


async def serve(args: argparse.Namespace) -> int:
    """Run the registry until a signal ends the process; return 1 if it cannot listen."""
    try:
        server, port = listen(*args.address)
    except OSError as error:
        return cli.complain(str(error))
    host = AsyncioHost()
    membership = Membership(host, args.m)
    services.add_RegistryServiceServicer_to_server(Servicer(host, membership), server)
    await server.start()
    host.spawn(drop_the_silent(host, membership))
    cli.show(f"Registry listens on {cli.join_address(args.address[0], port)}")
    await server.wait_for_termination()
    return 0


def parse_endpoint(text: str) -> tuple[str, int]:
    """Return (host, port) of "host:port", or of a port alone."""
    return cli.parse_address(text) if ":" in text else ("127.0.0.1", cli.parse_port(text))


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Run the registry of a Chord ring.", "127.0.0.1:5000 5")
    parser.add_argument(
        "address", type=parse_endpoint, metavar="ip:port", help="where to listen; port 0: any"
    )
    parser.add_argument("m", type=parse_m, help=f"number of bits of an id, 1 to {LARGEST_M}")
    cli.add_verbose(parser, "each node that joins, leaves or is dropped")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    cli.start_log(args.verbose)
    cli.on_stop(lambda: os._exit(0))  # at once: asyncio would first cancel each open call
    random.seed(SEED)
    return asyncio.run(serve(args))


if __name__ == "__main__":
    cli.run(main)
