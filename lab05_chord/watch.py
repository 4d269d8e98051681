"""A live page of a ring: python3 watch.py 127.0.0.1:5000

The argument is the registry's address. The page shows the circle, its nodes, their keys and
fingers, what happens to them, and the walk to a key.
"""

import argparse
import itertools
import threading
from functools import partial

import cli
from core.chord import Node, View, between, closest_preceding_finger, key_id, next_hop
from network.codec import protobuf, services
from network.connections import ANY_LENGTH
from network.contact import insist
from network.large_replies import call_while_answering
from network.ring_check import ring_of, why_foreign
from network.rpc import grpc, open_channel
from page import web
from page.polling import Watcher

HOP_TIMEOUT = 1.5  # s for one node of a walk: TCP sends a lost SYN again after 1 s
OPERATION_TIMEOUT = 10.0  # s; a node begins nothing new after 8
LONGEST_KEY = 200  # characters
LONGEST_TEXT = 1000  # characters that a page can save, and that it shows


class Walk:
    """The way from a node to the owner of a key, by the finger tables of the nodes themselves.

    `steps` has a dict for each decision of a node: "node" is its id, "next" the id of the node that
    it chose or None, "lost" tells whether that one did not answer, and "text" says why.

    Args:
        view: the ring, for the successor list of a node that has no finger left.
    """

    def __init__(self, view: View, key: str):
        self.view, self.k = view, key_id(key, view.m)
        self.steps: list[dict] = []

    def go(self, start: Node) -> None:
        """Ask one node after another, at most 2m + 2 times."""
        state, avoid = inspect(start.address), set()
        if state is None:
            self._step(start.id, None, f"node {start.id} does not answer")
            return
        for _ in range(2 * self.view.m + 2):
            found = self._choose(state, avoid)
            if found is None:
                return
            following = inspect(found.address)
            if following is None:
                avoid.add(found.id)
                self.steps[-1]["lost"] = True
                self.steps[-1]["text"] += f"; but node {found.id} does not answer"
            else:
                state = following

    def _choose(self, state: protobuf.NodeState, avoid: set[int]) -> Node | None:
        """Decide at one node where the key goes next, and say why (Chord Fig. 4, §5.2)."""
        k, me, fingers = self.k, state.id, state.finger_table
        if between(k, state.predecessor.id, me):
            reason = f"owns id {k}: it lies in ({state.predecessor.id}, {me}]"
            return self._step(me, None, f"node {me} {reason}")
        if fingers and between(k, me, fingers[0].id):
            owner = fingers[0]
            reason = f"id {k} lies in ({me}, {owner.id}], so its successor owns it"
            if owner.id in avoid:
                return self._step(me, None, f"node {me}: {reason}, but does not answer")
            return self._step(me, owner, f"node {me}: {reason}")
        node = closest_preceding_finger(fingers, me, k, avoid)
        if node:
            reason = f"its farthest finger that does not overstep id {k} is {node.id}"
            return self._step(me, node, f"node {me}: {reason}")
        node = next_hop(self.view, me, k, avoid) if me in self.view.by_id else None
        reason = f"its successor list has node {node.id}" if node else "it knows no other way"
        return self._step(me, node, f"node {me}: no finger before id {k} is left; {reason}")

    def correct(self, path: list[int], remembered: bool) -> None:
        """Replace the steps by the path that an operation really took, if that was another one."""
        by_fingers = [step["node"] for step in self.steps if not step["lost"]]
        if path == by_fingers:
            return
        has_changed = by_fingers[-1:] != path[-1:]
        if has_changed:  # the steps so far show why the operation had to wait
            self._step(path[0], None, f"node {path[0]} tried again until the ring had changed")
        else:
            self.steps = []
        for me, following in itertools.pairwise(path):
            text = f"node {me}: the next hop is node {following}"
            if remembered and not self.steps:
                text = (
                    f"node {me}: it remembers that node {following} owns id {self.k}, and asks it "
                    f"directly; the path by fingers is {', '.join(map(str, by_fingers))}"
                )
            self._step(me, Node(following, ""), text)
        self._step(
            path[-1], None, f"node {path[-1]} owns id {self.k}{' now' if has_changed else ''}"
        )

    def _step(self, me: int, node: Node | None, text: str) -> Node | None:
        next_id = node.id if node else None
        self.steps.append({"node": me, "next": next_id, "lost": False, "text": text})
        return node


def inspect(address: str):
    """Return what a node says of itself, or None if it does not answer."""
    with open_channel(address) as channel:
        try:
            node = services.NodeServiceStub(channel)
            return insist(node.inspect, protobuf.Inspection(), HOP_TIMEOUT)
        except grpc.RpcError:
            return None


class Actions:
    """The actions of the page.

    Their arguments are "key", "at", which is the id of the node to ask, and "text" for a save.
    """

    def __init__(self, watcher: Watcher):
        self.watcher = watcher
        self._ring = 0  # its identity, as the registry has told it last

    def find(self, arguments: dict) -> dict:
        """Walk to a key, and get its text."""
        return self._operate(arguments, "get", "saved in")

    def save(self, arguments: dict) -> dict:
        """Walk to where a key belongs, and save a text there."""
        text = arguments.get("text")
        if not text or not isinstance(text, str) or len(text) > LONGEST_TEXT:
            raise ValueError(f"a text of 1 to {LONGEST_TEXT} characters is expected")
        return self._operate(arguments, "save", "saved in", text=text)

    def remove(self, arguments: dict) -> dict:
        """Walk to a key, and remove it."""
        return self._operate(arguments, "remove", "removed from")

    def _operate(self, arguments: dict, method: str, done: str, **text) -> dict:
        key, node = self._key(arguments), self._node(arguments)
        self._require_our_ring(node)
        walk = Walk(self.watcher.view(), key)
        walk.go(node)
        request = (protobuf.SaveRequest if text else protobuf.KeyRequest)(key=key, **text)
        with open_channel(node.address, ANY_LENGTH) as channel, open_channel(node.address) as probe:
            call = getattr(services.NodeServiceStub(channel), method)
            if method == "get":
                call = partial(call_while_answering, call, probe=probe)
            try:
                reply = insist(call, request, OPERATION_TIMEOUT)
            except grpc.RpcError as error:
                reply = protobuf.Result(message=describe(error, node))
        if reply.path:
            walk.correct(list(reply.path), reply.remembered)
        message = f"{key} is {done} node {reply.node_id}" if reply.success else reply.message
        return {
            "steps": walk.steps,
            "taken": bool(reply.path),
            "success": reply.success,
            "owner": reply.node_id,
            "message": f"{reply.success}, {message}",
            "text": reply.text[:LONGEST_TEXT],
        }

    def _require_our_ring(self, node: Node) -> None:
        if not (self._ring and self.watcher.poll.trouble()):
            self._ring = ring_of(self.watcher.registry) or self._ring
        if problem := why_foreign(node.address, self._ring):
            raise ValueError(problem)

    @staticmethod
    def _key(arguments: dict) -> str:
        key = arguments.get("key")
        if not key or not isinstance(key, str) or len(key) > LONGEST_KEY:
            raise ValueError(f"a key of 1 to {LONGEST_KEY} characters is expected")
        key.encode()  # a UnicodeEncodeError is a ValueError
        return key

    def _node(self, arguments: dict) -> Node:
        for node in self.watcher.members():
            if node.id == arguments.get("at"):
                return Node(node.id, node.address)
        raise ValueError("there is no such node in the ring")


def describe(error: grpc.RpcError, node: Node) -> str:
    """Return why a node did not carry an operation out."""
    details = error.details() or ""
    if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
        return f"node {node.id} does not answer"
    if error.code() is grpc.StatusCode.UNAVAILABLE and not details.startswith("the owner of"):
        return f"node {node.id} is unavailable"
    return details


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Show a Chord ring on a live page in a browser.", "127.0.0.1:5000")
    parser.add_argument(
        "registry", type=cli.parse_address, metavar="registry-ip:port", help="where it listens"
    )
    web.add_port(parser, 8005)
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    watcher, feed = Watcher(cli.join_address(*args.registry)), web.Feed(keep=1)
    actions = Actions(watcher)
    named = {"find": actions.find, "save": actions.save, "remove": actions.remove}
    poller = threading.Thread(target=watcher.run, args=[feed.publish], daemon=True)
    return web.serve(args.port, feed, named, poller.start)


if __name__ == "__main__":
    cli.run(main)
