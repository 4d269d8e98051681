"""A node of a Chord ring: python3 Node.py REGISTRY_HOST:PORT HOST:PORT

Nodes and keys have ids on a ring of 2^m numbers. A node owns the arc (predecessor, itself], and
passes any other request to the finger that is closest before the key (Chord paper, Figure 4).

One rule keeps keys safe while nodes come and go: a node answers only for its own arc, and an arc
moves together with its keys, in one call. A stale finger then costs a detour, never a key.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
"""

import logging
import os
import random
import signal
import sys
import threading
import time
import zlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from queue import Empty, SimpleQueue

import chord_pb2 as pb
import chord_pb2_grpc as rpc
import grpc
from grpc import ServicerContext as Context

TIMEOUT = 8  # s for a call, and for all retries of a join or a leave
OPTIONS = [("grpc.max_receive_message_length", -1)]  # An arc may exceed the default of 4 MB.
OPTIONS += [("grpc.so_reuseport", 0)]  # By default a second server would share the port.
OPTIONS += [("grpc.enable_http_proxy", 0)]  # By default gRPC sends every call to $http_proxy.


def between(k: int, a: int, b: int) -> bool:
    """Tell whether k lies on the arc (a, b] (milestone 3).

    >>> [k for k in range(32) if between(k, 16, 24)]
    [17, 18, 19, 20, 21, 22, 23, 24]
    >>> [k for k in range(32) if between(k, 26, 2)]
    [0, 1, 2, 27, 28, 29, 30, 31]
    >>> between(3, 24, 24), between(24, 24, 24), between(25, 24, 24)
    (True, True, True)
    """
    # Milestone 3: an arc may wrap past 0, and (a, a] is the whole ring.
    return a < k <= b if a < b else k > a or k <= b
    # End.


def stub(node: pb.Node) -> rpc.NodeServiceStub:
    return rpc.NodeServiceStub(grpc.insecure_channel(node.address, OPTIONS))


def retry(handoff: Callable[[], None]) -> None:
    """Repeat a handoff, which a successor refuses while it joins or leaves itself."""
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline:
        with suppress(grpc.RpcError):
            return handoff()
        time.sleep(random.uniform(0, 0.1))  # At random, or two that leave collide again.
    handoff()


class Node(rpc.NodeServiceServicer):
    def __init__(self, me: pb.Node, m: int, registry: rpc.RegistryServiceStub) -> None:
        self.me, self.m, self.registry = me, m, registry
        self.finger_table: list[pb.Node] = []  # The successor comes first.
        self.polling = threading.Lock()  # An older table must not replace a newer one.
        self.predecessor = me
        self.texts: dict[str, str] = {}  # by key
        self.state = "moving"  # while its arc comes or goes; else "member" or "gone"
        self.lock = threading.Condition()  # It guards the three fields above.

    # Fingers

    def poll(self) -> pb.Node:
        """Get a new finger table from the registry; return the predecessor that it names.

        In milestone 2, the node keeps its fingers in the registry's order, the successor first:
        >>> from unittest.mock import Mock
        >>> node = Node(pb.Node(id=24), m=5, registry=Mock())
        >>> reply = pb.HeartbeatReply(finger_table=[pb.Node(id=i) for i in (25, 26, 31, 2, 16)])
        >>> node.registry.populate_finger_table.return_value = reply
        >>> node.finger_table = [pb.Node(id=26)]
        >>> predecessor = node.poll()
        >>> [finger.id for finger in node.finger_table]
        [25, 26, 31, 2, 16]
        """
        with self.polling:
            reply = self.registry.populate_finger_table(pb.Heartbeat(id=self.me.id), TIMEOUT)
            # Milestone 2: keep the reply's finger table (R7).
            self.finger_table = list(reply.finger_table)
            # End. Starter: pass
            # Milestone 5: do not set self.predecessor here; only a handoff may move the arc (R16).
            # The registry may name a node that has just registered, and has no keys yet.
            # End. Starter: self.predecessor = reply.predecessor
            return reply.predecessor

    def poll_now(self, request: pb.Empty, context: Context) -> pb.Empty:
        self.poll()
        return pb.Empty()

    def get_finger_table(self, request: pb.Empty, context: Context) -> pb.FingerTable:
        return pb.FingerTable(id=self.me.id, finger_table=self.finger_table)

    def closest_preceding_finger(self, k: int) -> pb.Node:
        """Return the node to ask for an id that this node does not own (milestone 3).

        >>> from unittest.mock import Mock
        >>> node = Node(pb.Node(id=24), m=5, registry=Mock())
        >>> node.finger_table = [pb.Node(id=i) for i in (26, 31, 2, 16)]  # without node 25
        >>> node.closest_preceding_finger(30).id, node.closest_preceding_finger(0).id
        (26, 31)
        >>> node.closest_preceding_finger(3).id
        2
        >>> node.closest_preceding_finger(25).id  # Every finger passes this id.
        26
        """
        fingers = self.finger_table or [self.predecessor]
        # Milestone 3: the farthest of `fingers` that does not pass k, or else the first (R10).
        before = [finger for finger in fingers if between(finger.id, self.me.id, k)]
        return before[-1] if before else fingers[0]
        # End.

    # Keys

    def save(self, request: pb.SaveRequest, context: Context) -> pb.Result:
        return self.route("save", request, context)

    def remove(self, request: pb.KeyRequest, context: Context) -> pb.Result:
        return self.route("remove", request, context)

    def find(self, request: pb.KeyRequest, context: Context) -> pb.Result:
        return self.route("find", request, context)

    def get(self, request: pb.KeyRequest, context: Context) -> pb.Result:
        return self.route("get", request, context)

    def id_of(self, key: str) -> int:
        """Return the place of a key on the ring (milestone 3).

        >>> from unittest.mock import Mock
        >>> node = Node(pb.Node(id=24), m=5, registry=Mock())
        >>> node.id_of("Kazan"), node.id_of("Samara"), node.id_of("Madrid"), node.id_of("Paris")
        (22, 22, 18, 0)
        """
        # Milestone 3: return the id of a key (R9).
        return zlib.adler32(key.encode()) % 2**self.m
        # End.

    def route(self, method: str, request: pb.KeyRequest, context: Context) -> pb.Result:
        """Carry out a request for a key of this node's arc, and pass on any other."""
        k, tried = self.id_of(request.key), []
        while context.is_active():
            with self.lock:
                # Milestone 5: wait while this node is "moving"; give up if it is "gone" (R16).
                self.lock.wait_for(lambda: self.state != "moving")
                if self.state == "gone":
                    break
                # End. Starter: pass
                if between(k, self.predecessor.id, self.me.id):
                    return self.carry_out(method, request)
            if (finger := self.closest_preceding_finger(k)) in tried:
                break
            with suppress(grpc.RpcError):
                return getattr(stub(finger), method)(request, TIMEOUT)
            tried.append(finger)
            with suppress(grpc.RpcError):
                self.poll()  # If that node has left, a new table has another way.
        context.abort(grpc.StatusCode.UNAVAILABLE, f"node {self.me.id} cannot reach the owner")

    def carry_out(self, method: str, request: pb.KeyRequest) -> pb.Result:
        """Answer a request as the key's owner (milestone 3).

        >>> from unittest.mock import Mock
        >>> node = Node(pb.Node(id=24), m=5, registry=Mock())
        >>> def ask(method, key):
        ...     result = node.carry_out(method, pb.SaveRequest(key=key, text="a city"))
        ...     return result.success and f"True, node {result.node_id}"
        >>> ask("find", "Kazan"), ask("save", "Kazan"), ask("save", "Kazan")
        (False, 'True, node 24', False)
        >>> ask("save", "Samara"), node.texts  # Both keys have the id 22.
        ('True, node 24', {'Kazan': 'a city', 'Samara': 'a city'})
        >>> ask("find", "Kazan"), ask("remove", "Kazan"), ask("remove", "Kazan")
        ('True, node 24', 'True, node 24', False)
        """
        # Milestone 3: "save", "remove", "find" or "get" in self.texts; return a pb.Result (R11).
        key, owner = request.key, self.me.id
        if method == "save":
            if key in self.texts:
                return pb.Result(node_id=owner, message=f"{key} already exists in node {owner}")
            self.texts[key] = request.text
        elif key not in self.texts:
            return pb.Result(node_id=owner, message=f"{key} does not exist in node {owner}")
        elif method == "remove":
            del self.texts[key]
        elif method == "get":
            return pb.Result(success=True, node_id=owner, text=self.texts[key])
        return pb.Result(success=True, node_id=owner)
        # End.

    # Joining and leaving

    def become(self, state: str) -> None:
        with self.lock:
            self.state = state
            self.lock.notify_all()

    def tell_predecessor(self) -> None:
        """Make the predecessor learn of its new successor now, and not at its next poll."""
        with suppress(grpc.RpcError):
            if (predecessor := self.poll()).address:  # There is none after the last node.
                stub(predecessor).poll_now(pb.Empty(), TIMEOUT)

    def fetch_arc(self) -> None:
        self.poll()
        if self.finger_table:
            # Milestone 4: call hand_over of the successor, and keep the texts (R13).
            arc = stub(self.finger_table[0]).hand_over(self.me, TIMEOUT)
            self.texts.update(arc.texts)
            # End. Starter: return
            # Milestone 5: the arc also brings the predecessor (R16).
            self.predecessor = arc.predecessor
            # End. Starter: pass

    def hand_over(self, new: pb.Node, context: Context) -> pb.Arc:
        """Give a node that joins its part of this node's arc.

        In milestone 4, node 20 gets the keys of (16, 20]. Rome has the id 20, and Kazan 22:
        >>> from unittest.mock import Mock
        >>> node = Node(pb.Node(id=24), m=5, registry=Mock())
        >>> node.state, node.predecessor, node.poll = "member", pb.Node(id=16), Mock()
        >>> node.texts = {"Rome": "on the Tiber", "Kazan": "on the Volga"}
        >>> arc = node.hand_over(pb.Node(id=20), Mock())
        >>> dict(arc.texts), node.texts
        ({'Rome': 'on the Tiber'}, {'Kazan': 'on the Volga'})
        """
        with self.lock:
            # Milestone 5: abort unless this is a "member" with the new node on its arc (R16).
            if self.state != "member" or not between(new.id, self.predecessor.id, self.me.id):
                reason = "cannot join now: the successor is in a handoff, or does not own this id"
                context.abort(grpc.StatusCode.FAILED_PRECONDITION, reason)
            # End. Starter: pass
            # Milestone 4: give up the keys outside (new, this node] as a pb.Arc (R13).
            keys = [key for key in self.texts if not between(self.id_of(key), new.id, self.me.id)]
            texts = {key: self.texts.pop(key) for key in keys}
            arc = pb.Arc(predecessor=self.predecessor, owner=new, texts=texts)
            self.predecessor = new
            return arc
            # End.

    def give_arc(self) -> None:
        self.become("moving")
        try:
            self.poll()
            # Milestone 4: call take_over of the successor, if there is one, with all texts (R14).
            if self.finger_table:
                arc = pb.Arc(predecessor=self.predecessor, owner=self.me, texts=self.texts)
                stub(self.finger_table[0]).take_over(arc, TIMEOUT)
            # End. Starter: pass
        except grpc.RpcError:
            self.become("member")
            raise

    def take_over(self, arc: pb.Arc, context: Context) -> pb.Empty:
        """Add the arc of a predecessor that leaves to this node's own.

        In milestone 4, node 20 gives (16, 20] back to node 24:
        >>> from unittest.mock import Mock
        >>> node = Node(pb.Node(id=24), m=5, registry=Mock())
        >>> node.state, node.predecessor, node.poll = "member", pb.Node(id=20), Mock()
        >>> node.texts = {"Kazan": "on the Volga"}
        >>> texts = {"Rome": "on the Tiber"}
        >>> arc = pb.Arc(predecessor=pb.Node(id=16), owner=pb.Node(id=20), texts=texts)
        >>> reply = node.take_over(arc, Mock())
        >>> sorted(node.texts), node.predecessor.id
        (['Kazan', 'Rome'], 16)
        """
        with self.lock:
            # Milestone 5: abort unless this is a "member" whose arc follows the given one (R16).
            if self.state != "member" or arc.owner != self.predecessor:
                reason = "keys not taken: the successor is in a handoff, or has another predecessor"
                context.abort(grpc.StatusCode.FAILED_PRECONDITION, reason)
            # End. Starter: pass
            # Milestone 4: take the texts and the predecessor of the node that leaves (R14).
            self.texts.update(arc.texts)
            self.predecessor = arc.predecessor
            return pb.Empty()
            # End.

    def run(self, is_first: bool, stops: SimpleQueue) -> None:
        """Join the ring, keep the fingers fresh until a stop signal comes, and leave."""
        try:
            self.tell_predecessor()
            if not is_first:
                retry(self.fetch_arc)
            self.become("member")
            successor = (self.finger_table or [self.me])[0]
            ids = f"node_id={self.me.id}, successor_id={successor.id}"
            with suppress(OSError):  # Its window may be closed, and it has keys to hand over.
                print(f"assigned {ids}, predecessor_id={self.predecessor.id}")
            while True:
                with suppress(Empty):
                    stops.get(timeout=1)
                    break
                with suppress(grpc.RpcError):
                    self.poll()
            retry(self.give_arc)
        finally:
            with suppress(grpc.RpcError):
                self.registry.deregister(pb.Departure(id=self.me.id), TIMEOUT)
            self.become("gone")
            self.tell_predecessor()


def catch_stops() -> SimpleQueue:
    """Queue Ctrl-C, `kill` and a closed window: none of them may cut a handoff short."""
    stops: SimpleQueue = SimpleQueue()  # Unlike an Event, it is safe in a signal handler.
    numbers = [signal.SIGINT, signal.SIGTERM]
    if sys.platform != "win32" and signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # by nohup
        numbers.append(signal.SIGHUP)
    for number in numbers:
        signal.signal(number, lambda number, _: stops.put(number))
    return stops


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit("Usage: python3 Node.py REGISTRY_HOST:PORT HOST:PORT")
    registry_address, address = sys.argv[1:]
    host, port = address.split(":")
    if hasattr(sys.stdout, "reconfigure"):  # The console of an editor such as IDLE lacks it.
        sys.stdout.reconfigure(line_buffering=True)  # A log gets each line at once.
    logging.basicConfig()  # Without this, gRPC hides the exceptions of handlers.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # This turns off the log of gRPC's C core.
    stops = catch_stops()
    server = grpc.server(ThreadPoolExecutor(100), options=OPTIONS)
    try:
        server.add_insecure_port(address)
    except RuntimeError:
        sys.exit(f"Cannot listen on {address}. Is the port taken?")
    registry = rpc.RegistryServiceStub(grpc.insecure_channel(registry_address, OPTIONS))
    try:
        reply = registry.register(pb.Registration(ipaddr=host, port=int(port)), TIMEOUT)
        if reply.id < 0:
            sys.exit(reply.reason)
        node = Node(pb.Node(id=reply.id, address=address), reply.m, registry)
        rpc.add_NodeServiceServicer_to_server(node, server)
        server.start()
        node.run(len(reply.view.members) == 1, stops)
    except grpc.RpcError as error:
        sys.exit(f"Call to registry or successor failed: {error.code().name}: {error.details()}")
    finally:
        server.stop(TIMEOUT).wait()  # Requests that this node has passed on still get their reply.


if __name__ == "__main__":
    main()
