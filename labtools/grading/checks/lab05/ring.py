"""Lab 5: a registry and its nodes. Relays show their calls to the registry, and the client's."""

import contextlib
import re
import string
import time
import zlib
from dataclasses import dataclass

from labtools.author import Call, Failed, GrpcRelay, Program, Scene, pass_time, require
from labtools.grading.checks.habits import declared_options, named_form
from labtools.grading.checks.lab05.client import (
    HOST,
    Client,
    Result,
    asked,
    call_past,
    ids_in,
    replied,
)
from labtools.grading.harness.grpc_relay import await_server

REGISTRY_PORT = 5000
M = 5
JOIN_TIME = 3.0  # s for a node that listens to be in the ring
POLL_TIME = 11.0  # s; some ask for their finger table every 10 s, and one test charges for that
# Command lines: first the task's, of which the registry has two.
FORMS = {
    "registry": [
        "{host}:{port} {m}",
        "{port} {m}",
        "{host} {port} {m}",
        "{m} {host}:{port}",
        "{m} {port}",
    ],
    "node": [
        "{host}:{registry} {host}:{port}",
        "{host}:{port} {host}:{registry}",
        "{host}:{registry} {port}",
        "{registry} {port}",
        "{host} {registry} {host} {port}",
        "{host}:{port}",
    ],
}


def forms(scene: Scene, role: str) -> list[str]:
    """Return the command lines to try for a program, last that with its own named options."""
    options = declared_options(scene, role)
    ports = [option for option in options if "port" in option]
    values = {
        "port": ["{port}"],
        "host|ip|addr|listen|node": ["{host}" if ports else "{host}:{port}"],
        r"-m\b|bit|size": ["{m}"] * (role == "registry"),
    }
    if role == "node":
        registry = "{host}" if any("reg" in option for option in ports) else "{host}:{registry}"
        values = {"reg.*port": ["{registry}"], "reg": [registry]} | values
    return list(filter(None, [*FORMS[role], named_form(options, values)]))


@dataclass(eq=False)
class Node:
    port: int
    program: Program
    front: GrpcRelay  # from the client
    back: GrpcRelay  # to the registry
    id: int = -1

    def registration(self) -> Call | None:
        """Return the first call in which it has told the registry its port, once that is over."""
        calls = (call for call in self.back.calls if str(self.port) in str(asked(call)))
        return next((call for call in calls if call.done), None)

    def polls(self, since: float) -> list[Call]:
        return [call for call in self.back.calls if call.began > since and call.done]


class Ring:
    """A registry, nodes and a client."""

    def __init__(self, scene: Scene, count: int, m: int = M, port: int = 0):
        self.scene, self.m = scene, m
        self.nodes: list[Node] = []
        self.client = Client(scene)
        self._patience = 2.5 if scene.learned.get("unrelayed") else POLL_TIME  # for a poll
        self._saved: dict[int, str] = {}  # the latest key of each id
        self.port = scene.learned.get("fixed_port") or port or self.spare_port()
        self.registry = self._start("registry", "registry", port=self.port, m=m)
        self.listening = self._wait(self.registry, self.port)
        self.front = self._relay(self.port, "client", "registry")
        for _ in range(count):
            self.join()
        if count:
            self.learn()
            self.settle()

    def spare_port(self) -> int:
        return self.scene.new_port()

    def _relay(self, target: int, sender: str, receiver: str) -> GrpcRelay:
        relay = GrpcRelay(self.scene, self.spare_port(), target, sender, receiver)
        self.scene.note_step(f"relay port {relay.port} to {target} (by hand, use {target} for it)")
        return relay

    def _start(self, role: str, lane: str, **values: int) -> Program:
        if why := self.scene.learned.get(f"no_{role}"):
            raise Failed(*why, certain=True)
        form = self.scene.learned.get(role, FORMS[role][0])
        return self.scene.start(role, *form.format(host=HOST, **values).split(), lane=lane)

    def _wait(self, program: Program, port: int) -> set[int]:
        expected = f"{program.title} listens on port {port}"
        return await_server(program, port, expected)

    def start_node(self) -> Node:
        port = self.spare_port()
        lane = f"node on {port}"
        back = self._relay(self.port, lane, "registry")
        program = self._start("node", lane, registry=back.port, port=port)
        program.title = f"the {lane}"
        return Node(port, program, self._relay(port, "client", lane), back)

    def join(self) -> Node:
        """Start a node, and wait until it listens and has registered."""
        node = self.start_node()
        ports = self._wait(node.program, node.port)
        require(node.port in ports, f"the node listens on port {node.port}", f"on {sorted(ports)}")

        def has_registered() -> object:
            if self.scene.learned.get("unrelayed"):
                return node.port in self.listed()
            return node.registration()

        self.scene.until(has_registered, "the node registers its address", JOIN_TIME, node.program)
        self.nodes.append(node)
        return node

    def register(self, port: int) -> Call:
        """Register an address as a node would."""
        method = self.scene.services.find("(?<!de)(?<!un)regist(?!ry)|^join$", "the RPC register")
        values = [HOST, port] if len(method.input_type.fields) > 1 else [f"{HOST}:{port}"]
        self.scene.note_step(f"call register({HOST}, {port})")
        return call_past(self.scene, self.front, method, *values)

    def populate(self, count: int, with_nodes: bool) -> dict[int, int]:
        """Fill the registry, by nodes or by calls of the judge; return the ids by port."""
        if with_nodes:
            nodes = [self.join() for _ in range(count)]
            self.learn()
            return {node.port: node.id for node in nodes}
        ids = {}
        for port in [self.spare_port() for _ in range(count)]:
            call = self.register(port)
            require(told := ids_in(replied(call)), "register returns an id", call.error or "none")
            ids[port] = told[0]
        return ids

    def listed(self) -> dict[int, int]:
        """Return the ids that the registry lists, by port."""
        return {port: i for i, port in self.client.ask(self.front, "get_info").peers}

    def learn(self) -> None:
        """Learn the nodes' ids from the registry's list, or else from its replies to them."""
        listed: dict[int, int] = {}

        def has_all() -> bool:
            listed.update(self.listed())
            return all(node.port in listed for node in self.nodes)

        with contextlib.suppress(Failed):
            self.scene.until(has_all, "all nodes", JOIN_TIME, every=0.2)
        for node in self.nodes:
            told = ids_in(replied(call)) if (call := node.registration()) else []
            require(node.port in listed or told, "the registry gives an id", self.registry.tail())
            node.id = listed[node.port] if node.port in listed else told[0]

    def settle(self, nodes: list[Node] | None = None) -> None:
        """Wait until these nodes, or all, have asked the registry for their finger tables again."""
        begun = time.perf_counter()
        self.scene.note_step("wait until the nodes have new finger tables")
        try:
            self.scene.until(
                lambda: all(
                    node.polls(begun) or not node.program.running for node in nodes or self.nodes
                ),
                "polls",
                self._patience,
            )
        except Failed:  # they ask only when they need a table, or never
            self._patience = 2.5
        pass_time(0.1)  # for the last to read its reply

    def leave(self, node: Node) -> None:
        """Press Ctrl-C in a node, and wait until it has gone."""
        self.nodes.remove(node)
        node.program.press_ctrl_c()
        node.program.ends(POLL_TIME)  # some wait for the thread that polls

    def deregister(self, node_id: int) -> Result:
        method = self.scene.services.find("(de|un)regist|^leave$", "the RPC deregister")
        self.scene.note_step(f"call deregister({node_id})")
        return Result("", call_past(self.scene, self.front, method, node_id))

    def successor(self, k: int) -> Node:
        """Return the first node at or after k on the ring."""
        return min(self.nodes, key=lambda node: (node.id - k) % 2**self.m)

    def predecessor(self, node: Node) -> Node:
        return min(self.nodes, key=lambda other: (node.id - other.id - 1) % 2**self.m)

    def arc(self, node: Node) -> list[int]:
        """Return the ids that a node owns, its own last."""
        ids = [(node.id + 1 + step) % 2**self.m for step in range(2**self.m)]
        return [k for k in ids if self.successor(k) is node]

    def widest(self) -> Node:
        """Return a node with many ids that do not wrap around, where few faults can show."""
        return max(self.nodes, key=lambda node: (0 not in self.arc(node), len(self.arc(node))))

    def key_id(self, key: str) -> int:
        """Return the id of a key."""
        return zlib.adler32(key.encode()) % 2**self.m

    def owner(self, key: str) -> Node:
        return self.successor(self.key_id(key))

    def key_at(self, k: int) -> str:
        """Return a random key with this id. It has no vowels, so it is no word of an answer."""
        letters = re.sub("(?i)[aeiou]", "", string.ascii_letters)
        while self.key_id(key := "".join(self.scene.random.choices(letters, k=8))) != k:
            pass
        return key

    def key_of(self, node: Node) -> str:
        """Return a random key from the middle of a node's ids."""
        arc = self.arc(node)
        return self.key_at(arc[(len(arc) - 1) // 2])

    def fingers(self, node: Node) -> list[tuple[int, int]]:
        """Return the (id, port) of a node's right finger table, sorted, without its own."""
        fingers = {self.successor(node.id + 2**i) for i in range(self.m)} - {node}
        return sorted((finger.id, finger.port) for finger in fingers)

    def table(self, node: Node) -> list[tuple[int, int]]:
        """Return the finger table that a node shows, in the form of `fingers`."""
        peers = self.client.ask(node.front, "get_info").peers
        return sorted(peer for peer in peers if peer[1] != node.port)

    def ask(self, command: str, key: str, node: Node) -> Result:
        """Give a command. Make room in a node that keeps one key of an id: one test judges that."""
        if command != "save":
            return self.client.ask(node.front, command, key)
        result = self.client.ask(node.front, "save", key, "text")
        if result.success is False and (rival := self._saved.get(self.key_id(key), key)) != key:
            self.client.ask(node.front, "remove", rival)
            result = self.client.ask(node.front, "save", key, "text")
        if result.success:
            self._saved[self.key_id(key)] = key
        return result

    def expect(self, command: str, key: str, node: Node, success: bool = True, ids=()) -> Result:
        """Raise Failed unless a command has this result and, if ids are given, names one."""
        result = self.ask(command, key, node)
        if result.success is not success or (ids and not set(ids) & set(result.ids)):
            expected = f"{command} {key} (id {self.key_id(key)}) at node {node.id}: {success}"
            expected += f", and node {ids[0]}" if ids else ""
            ring = ", ".join(f"{each.id} on {each.port}" for each in self.nodes)
            seen = f"{result}\nthe ring has the nodes {ring}"
            raise Failed(expected, seen, node.program.lane)
        return result

    def expect_owner(self, command: str, key: str, node: Node) -> None:
        self.expect(command, key, node, ids=[self.owner(key).id])

    def stock(self, nodes: list[Node]) -> dict[str, list[int]]:
        """Save a key at each of these nodes; return where each went, which another test judges."""
        keys = {self.key_of(node): node for node in nodes}
        return {key: self.expect("save", key, node).ids for key, node in keys.items()}

    def fill(self, ids: list[int]) -> list[str]:
        """Save a key of each id at its owner; return those that were taken."""
        keys = {self.key_at(k): self.successor(k) for k in ids}
        return [key for key, owner in keys.items() if self.ask("save", key, owner).success]

    def grow(self) -> Node:
        """Add a node, and wait until all know of it."""
        node = self.join()
        self.learn()
        self.settle()
        return node

    def edges(self) -> list[int]:
        """Return the ids at which intervals go wrong: both ends of the ring and of each arc."""
        ends = {k for node in self.nodes for k in (node.id, self.arc(node)[0])}
        return sorted(ends | {0, 2**self.m - 1})
