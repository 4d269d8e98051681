"""A node of the ring: stores a part of all keys and finds the others.

    python3 Node.py 127.0.0.1:5000 127.0.0.1:5001

The first address is the registry's, the second the one on which this node listens and by which
the others reach it. If the others need another address, give it with --announce.
"""

import argparse
import asyncio
import gc
import ipaddress
import logging
import os
import socket
from collections.abc import Callable
from functools import partial

import cli.delay
import network.rpc  # noqa: F401  (it must come before anything that imports gRPC)
from chord_client.batches import is_streamed, serve_batches
from core.lookup import Path
from core.member import Member
from core.messages import WRITES, Kind, Operation, Status
from core.transfer import in_slices
from network.codec import protobuf, services, to_message
from network.connections import BUSY
from network.rpc import grpc
from serving import joining
from serving.overload import Admission
from serving.runtime import AsyncioHost, handler, listen

REGISTRY_TIMEOUT = 2.5  # s for the registry to listen
LEAVE_SILENCE = 0.8  # s of leaving without a word
MAX_SHOWN = 100  # characters of a key in a reason; gRPC takes few KB, and a character may need 12
LAST_ANSWERS = 0.2  # s for what clients are still waiting for
MAX_OPERATIONS = 10_000  # of clients, waiting or in flight; it bounds a node's memory
_CLIENT_WAIT = 4.0  # s for a turn; of a client's 10 s, that leaves enough to outlast a death
_HOP_WAIT = 0.8  # s for a turn; of a hop's 2 s, that leaves enough for the replicas
_STREAM = "/chord.BatchService/batch"  # nodes and libraries use it for their small calls

log = logging.getLogger(__name__)


def rpc_of(rule: Callable):
    """Return the gRPC method that carries out a rule of Member."""
    return handler(lambda servicer, value: rule(servicer.member, value))


def _path(context, method: str) -> str:
    """Return the path of the RPC by which a call of a method has come."""
    return _STREAM if is_streamed(context) else f"/chord.NodeService/{method}"


class Servicer(services.NodeServiceServicer):
    """Each RPC but get_finger_table and inspect calls a method of Member, a *rule*."""

    def __init__(self, host: AsyncioHost, member: Member, own_address: str = ""):
        self.host = host
        self.member = member
        self.operations = 0  # waiting or in flight
        self._admission = Admission(host, member, own_address)

    # --- for clients ---

    async def save(self, request, context):
        """Store a text under a key that is free."""
        return await self._operate(context, Kind.SAVE, request.key, request.text)

    async def remove(self, request, context):
        """Free a key."""
        return await self._operate(context, Kind.REMOVE, request.key)

    async def find(self, request, context):
        """Tell which node has a key."""
        return await self._operate(context, Kind.FIND, request.key)

    async def get(self, request, context):
        """Tell which node has a key, and the text."""
        return await self._operate(context, Kind.GET, request.key)

    async def _operate(self, context, kind: Kind, key: str, text: str = ""):
        if not key:
            return protobuf.Result(success=False, node_id=-1, message="the key is empty")
        if self.operations >= MAX_OPERATIONS:
            await context.abort(*BUSY)
        path = Path()
        self.operations += 1
        try:
            rule = partial(self.member.operate, kind, key, text, path)
            operation, method = Operation(kind, key, text), _path(context, kind.name.lower())
            outcome = await self._admission.run(operation, rule, _CLIENT_WAIT, method)
        finally:
            self.operations -= 1
        if outcome and outcome.busy:
            await context.abort(*BUSY)
        if outcome is None or outcome.status != Status.DONE:
            shown = key[:MAX_SHOWN]
            reason = f"the owner of {shown} cannot be reached, or cannot reach its replicas"
            if why_outside := self.member.why_outside():
                reason = f"the owner of {shown} cannot be reached, as {why_outside}"
            await context.abort(grpc.StatusCode.UNAVAILABLE, reason)
        id, message = outcome.node.id, ""
        if log.isEnabledFor(logging.INFO):
            log.info("%s: %s %s: %s", context.peer(), kind.name.lower(), key, outcome.success)
        if not outcome.success:
            problem = "is already exist" if kind is Kind.SAVE else "does not exist"
            message = f"{key} {problem} in node {id}"
        return protobuf.Result(
            success=outcome.success,
            node_id=id,
            message=message,
            text=outcome.text,
            path=path.ids,
            remembered=path.remembered,
        )

    async def get_finger_table(self, request, context):
        """Tell this node's id and fingers; outside the ring it has the id -1, and no fingers."""
        if self.member.why_outside():  # No error: clients connect and probe by this call.
            return protobuf.FingerTable(id=-1)
        id, view = self.member.place.id, self.member.place.view
        table = [to_message(node) for node in view.fingers(id)]
        return protobuf.FingerTable(id=id, finger_table=table)

    async def inspect(self, request, context):
        """Tell where this node stands and how many keys it has, or also which it owns."""
        place, store = self.member.place, self.member.store
        id, view = place.id, place.view
        if reason := self.member.why_outside():
            await context.abort(grpc.StatusCode.FAILED_PRECONDITION, reason)
        predecessor = view.predecessor(id)
        state = protobuf.NodeState(
            id=id,
            predecessor=to_message(predecessor),
            epoch=view.epoch,
            finger_table=map(to_message, view.fingers(id)),
            in_sync=place.in_sync,
            leaving=place.told_to_leave,
            lease=place.lease_left(),
            changes=store.count + store.generation,
        )
        if request.with_counts or request.with_keys:  # they take long: all keys are looked at
            records, owned = store.records, store.on(predecessor.id, id)
            own = [key for key, record in owned.items() if record.text is not None]
            count = sum(record.text is not None for record in records.values())
            state.own_keys, state.replicas = len(own), count - len(own)
            state.keys.extend(sorted(own) if request.with_keys else ())
        return state

    # --- for nodes ---

    @handler
    async def route(self, operation):
        """Carry an operation out, or tell where it should go."""
        rule = partial(self.member.route, operation)
        if operation.kind in WRITES and self.member.place.owns(operation.key):
            return await self._admission.run(operation, rule, _HOP_WAIT, _STREAM)
        return await rule()  # It waits for nothing, so it costs no more than a refusal.

    @handler
    async def probe(self, request):
        """Call another node for the registry."""
        # The registry has heard from it. A look-up from the time when it was down may still hang.
        self.host.links.to(request.address).resolver.refresh_now()
        return await self.member.probe(request)

    digest = rpc_of(Member.digest)
    fetch = rpc_of(Member.fetch)
    replicate = rpc_of(Member.replicate)
    install = rpc_of(Member.install)
    grant_lease = rpc_of(Member.grant_lease)


async def join(host: AsyncioHost, member: Member) -> str:
    """Join the ring; return why that is not possible, or ""."""
    # What has delayed the start of this node delays a registry that was started with it.
    return await joining.join(member, host.links, REGISTRY_TIMEOUT + cli.delay.start_delay())


class Heartbeats:
    """Joins, then sends a heartbeat every second; or has a `problem`, and stops the node."""

    def __init__(self, host: AsyncioHost, member: Member, stopping: asyncio.Event):
        self.host, self.member, self.stopping = host, member, stopping
        self.problem = ""

    async def run(self) -> None:
        try:
            self.problem = await join(self.host, self.member)
            if not self.problem:
                await self.member.run()
        except Exception:
            log.exception("joining the ring or sending heartbeats has failed because of a bug")
            self.problem = (
                "this node exits because of the error above, without handing over its keys;"
                " start it again"
            )
        self.stopping.set()


async def leave(host: AsyncioHost, member: Member) -> None:
    """Leave the ring in good order, however long that takes; a later Ctrl-C ends it at once."""

    def end_at_once() -> None:
        if leaving.done():
            return  # the process ends in a moment
        if member.store.records:
            cli.complain(
                f"ended while {unfinished(member)}; this node had not finished leaving the ring,"
                " so its keys survive only if other nodes have copies of them"
            )
        os._exit(1 if member.store.records else 0)

    leaving = asyncio.create_task(member.leave())
    cli.on_stop(partial(asyncio.get_running_loop().call_soon_threadsafe, end_at_once))
    await asyncio.wait([leaving], timeout=LEAVE_SILENCE)
    if not leaving.done():
        cli.complain(f"still {unfinished(member)}; Ctrl-C ends it at once")
    has_heirs = await leaving
    if not has_heirs:
        if keys := await count_keys(host, member):
            cli.complain(
                "this was the last node of the ring, so no node can take over its keys;"
                f" number of keys lost: {keys}"
            )
    elif member.place.registry_lost:
        reason = f"this node cannot deregister, as its ring has no registry at {member.registry}"
        cli.complain(
            f"{reason}; its keys are with its successors. If you still use the ring, start the"
            " registry again"
        )


async def count_keys(host: AsyncioHost, member: Member) -> int:
    """Return how many keys a node holds; others may still send it copies."""
    count = 0
    async for records in in_slices(host, list(member.store.records.values())):
        count += sum(record.text is not None for record in records)
    return count


def unfinished(member: Member) -> str:
    """Return what a leaving node is doing, in words."""
    waiting = sorted(member.transfer.unfinished.items())
    keys = ", ".join(f"{count} left to send to node {id}" for id, count in waiting)
    return f"handing over keys: {keys}" if keys else "waiting for the registry"


async def serve(args: argparse.Namespace) -> int:
    """Join the ring, serve until a signal comes, and leave; return 1 if it cannot listen."""
    name, port = args.address
    try:
        server, bound = listen(name, port)
    except OSError as error:
        return cli.complain(str(error))
    host = AsyncioHost(joined=lambda id, view: cli.say(joining.assigned(id, view)))
    announced, announced_port = args.announce
    ipaddr = f"[{announced}]" if ":" in announced else announced
    member = Member(host, ipaddr, announced_port or bound, cli.join_address(*args.registry))
    member.report = lambda line: cli.complain(cli.printable(line))
    host.view = lambda: member.place.view
    own_address = cli.join_address("127.0.0.1" if is_wildcard(name) else name, bound)
    servicer = Servicer(host, member, own_address)
    services.add_NodeServiceServicer_to_server(servicer, server)
    serve_batches(server, servicer, protobuf.DESCRIPTOR, paced=["route"])
    await server.start()
    if port == 0:
        cli.show(f"Node listens on {cli.join_address(name, bound)}")

    loop, stopping = asyncio.get_running_loop(), asyncio.Event()
    cli.on_stop(lambda: loop.call_soon_threadsafe(stopping.set))
    heartbeats = Heartbeats(host, member, stopping)
    host.spawn(heartbeats.run())
    await stopping.wait()
    if not heartbeats.problem:
        await leave(host, member)
    status = cli.complain(cli.printable(heartbeats.problem)) if heartbeats.problem else 0
    await server.stop(LAST_ANSWERS)
    os._exit(status)  # a normal exit would first cancel each handler, and free each record


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Run a node of a Chord ring.", "127.0.0.1:5000 127.0.0.1:5001")
    parser.add_argument(
        "registry", type=cli.parse_address, metavar="registry-ip:port", help="where it listens"
    )
    parser.add_argument(
        "address", type=cli.parse_address, metavar="ip:port", help="where to listen; port 0: any"
    )
    parser.add_argument(
        "--announce",
        type=cli.parse_address,
        metavar="ip:port",
        help="where others reach this node (default: where it listens); port 0: the port it has",
    )
    cli.add_verbose(parser, "each command, and each call to another node that fails")
    args = parser.parse_args(argv)
    host, port = args.announce = args.announce or args.address
    if is_wildcard(host):
        others = f"other nodes cannot reach {cli.join_address(host, port)}"
        parser.error(
            f"{others}, which is a wildcard address; add --announce ip:port with the address at"
            " which they can reach this node"
        )
    return args


def is_wildcard(host: str) -> bool:
    """Tell whether a host stands for all addresses of a machine, in any notation of it."""
    try:
        found = socket.getaddrinfo(host, None, flags=socket.AI_NUMERICHOST)
    except (OSError, UnicodeError):  # a name
        return False
    numbers = {int(ipaddress.ip_address(address[0])) for *_, address in found}
    return bool(numbers & {0, 0xFFFF_0000_0000})  # 0.0.0.0 and ::, and ::ffff:0.0.0.0


def keep_survivors(phase: str, info: dict) -> None:
    """Let later collections of garbage pass over what a full one has left: mostly records.

    Otherwise each full collection would stop a node for a time that grows with its keys.
    """
    if phase == "stop" and info["generation"] == 2:
        gc.freeze()


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    gc.callbacks.append(keep_survivors)
    cli.start_log(args.verbose)
    cli.on_stop(lambda: os._exit(0))  # Until it joins, a node has nothing to hand over.
    return asyncio.run(serve(args))


if __name__ == "__main__":
    cli.run(main)
