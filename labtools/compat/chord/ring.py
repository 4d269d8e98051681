"""A ring with keys: where they belong, and operations on them, which go into the history."""

import re
import string
import time
from collections.abc import Iterable, Sequence

from labtools.author import Call, Failed, Scene, require, wait
from labtools.compat.chord.members import Members
from labtools.compat.chord.records import Operation
from labtools.compat.chord.routes import is_same_hop
from labtools.grading.checks.lab05.answers import Result, is_about, is_refusal
from labtools.grading.checks.lab05.client import Client
from labtools.grading.checks.lab05.cluster import M, Node
from labtools.grading.checks.lab05.programs import Habits

_LETTERS = re.sub("(?i)[aeiou]", "", string.ascii_letters)  # they make no word of an answer
_FETCH_TIME = 3.0  # s that a node may take for its keys once all know of it
_TIMEOUT = 0.9  # s after which a False may mean that a node has given up on a call
_TROUBLE = r"(?i)unavail|unreach|deadline|time.?out|timed out|connect|rpc|busy|ready|retry|again"


def _may_have_failed(operation: Operation, result: Result) -> bool:
    """Tell whether a False may stand for a call that has failed, and not for the key's state."""
    words = re.sub(rf"\b[{_LETTERS}]{{8}}\b", "", result.wire)
    if operation.returned - operation.called > _TIMEOUT or re.search(_TROUBLE, words):
        return True
    wait(lambda: all(call.done for call in operation.calls), timeout=_TIMEOUT)
    return any(
        any(event.lost for event in call.events) or not (call.returned or is_refusal(call))
        for call in operation.calls
    )


class Ring(Members):
    """A registry, nodes and a client."""

    def __init__(self, scene: Scene, count: int, m: int = M, port: int = 0) -> None:
        super().__init__(scene, count, m, port)
        self._saved: dict[int, str] = {}  # the latest key of each id
        self._asking: list[str] = []  # the keys of the operations under way
        self._began = 0.0  # the oldest of them
        if count:
            scene.network.lose(self._is_circling, "a request that goes in circles is dropped")

    def _is_circling(self, call: Call) -> bool:
        """Tell whether a hop is taken a third time. A loop would take up all threads of a ring."""
        request = call.request
        askers = sum(is_about(request, key) for key in list(self._asking)) if request else 0
        if not askers or not self.is_orderly or not self.is_between_nodes(call):
            return False
        calls = self.calls_between_nodes(self._began)
        return sum(not it.done and is_same_hop(call, it) for it in calls) > 2 * askers

    # Where keys belong

    def successor(self, k: int) -> Node:
        """Return the first node at or after k on the ring."""
        return self.node(self.layout.successor(k))

    def predecessor(self, node: Node) -> Node:
        return self.node(self.layout.predecessor(node.id))

    def arc(self, node: Node) -> list[int]:
        """Return the ids that a node owns, its own last."""
        first = self.predecessor(node).id + 1
        return [(first + k) % 2**self.m for k in range(self.layout.distance(first, node.id) + 1)]

    def widest(self) -> Node:
        """Return a node with many ids that do not wrap around, where few faults can show."""
        return max(self.nodes, key=lambda node: (0 not in self.arc(node), len(self.arc(node))))

    def edges(self) -> list[int]:
        """Return the ids at which intervals go wrong: both ends of the ring and of each arc."""
        ends = {k for node in self.nodes for k in (node.id, self.arc(node)[0])}
        return sorted(ends | {0, 2**self.m - 1})

    def key_id(self, key: str) -> int:
        return self.layout.key_id(key)

    def owner(self, key: str) -> Node:
        return self.successor(self.key_id(key))

    def key_of(self, node: Node) -> str:
        """Return a random key from the middle of a node's ids."""
        arc = self.arc(node)
        return self.key_at(arc[(len(arc) - 1) // 2])

    def fingers(self, node: Node) -> list[tuple[int, int]]:
        """Return the (id, port) of a node's right finger table, sorted, without its own."""
        return sorted((it, self.node(it).port) for it in self.layout.fingers(node.id))

    def table(self, node: Node) -> list[tuple[int, int]]:
        """Return the finger table that a node shows, in the form of `fingers`."""
        peers = self.client.ask(node.front, "get_info").peers
        return sorted(peer for peer in peers if peer[1] != node.port)

    # Operations

    @property
    def reading(self) -> str:
        """The command that tells most about a key."""
        return "get" if "get" in self.scene.known(Habits).direct else "find"

    def operate(
        self, command: str, key: str, node: Node, client: Client | None = None
    ) -> tuple[Operation, Result]:
        """Give a command, and record it. Each save has a text of its own."""
        values = [key, self.word()] if command == "save" else [key]
        is_steady, called = self.is_orderly and self.is_steady(), time.perf_counter()
        self._began = self._began if self._asking else called
        self._asking.append(key)
        result = (client or self.client).ask(node.front, command, *values)
        self._asking.remove(key)
        layout, returned = self.layout, time.perf_counter()
        calls = self.calls_between_nodes(called)
        operation = Operation(
            command,
            key,
            layout,
            called,
            returned,
            text=values[1] if command == "save" else result.wire,
            calls=[call for call in calls if {call.sender, call.receiver} <= {*layout.lanes}],
            is_certain=command in self.scene.known(Habits).direct and result.flag == result.success,
            is_steady=is_steady and all(each.program.running for each in self.nodes),
            has_right_tables=is_steady and self.has_right_tables(),
            receiver=node.lane,
            events=result.call.events if result.call else [],
        )
        is_doubtful = result.success is False and _may_have_failed(operation, result)
        operation.success = None if is_doubtful else result.success
        return self.scene.history.add(operation), result

    def _carry_out(self, command: str, key: str, node: Node) -> tuple[Operation, Result]:
        """Give a command. Some nodes keep one key of an id, so a refused save gets that room."""
        operation, result = self.operate(command, key, node)
        if command != "save":
            return operation, result
        if result.success is False and (rival := self._saved.get(self.key_id(key), key)) != key:
            self.operate("remove", rival, node)
            operation, result = self.operate(command, key, node)
        if result.success:
            self._saved[self.key_id(key)] = key
        return operation, result

    def ask(self, command: str, key: str, node: Node) -> Result:
        """Give a command to a node."""
        return self._carry_out(command, key, node)[1]

    def expect(
        self, command: str, key: str, node: Node, success: bool = True, ids: Sequence[int] = ()
    ) -> Result:
        """Raise Failed unless a command has this result and, if ids are given, names one."""
        operation, result = self._carry_out(command, key, node)
        if result.success is not success or (ids and not set(ids) & set(result.ids)):
            wanted = f"{success}, and node {ids[0]}" if ids else str(success)
            raise self.failure(operation, result, wanted)
        return result

    def expect_owner(self, command: str, key: str, node: Node) -> None:
        self.expect(command, key, node, ids=[self.owner(key).id])

    def failure(self, operation: Operation, result: Result, wanted: str) -> Failed:
        """Return the failure of an operation, with its route."""
        answer = "no answer" if result.success is None else f"the answer {result.success}"
        ring = ", ".join(f"{node.id} on {node.port}" for node in self.nodes)
        seen = f"{operation.way()}, and got {answer}\n{result}\nthe ring has the nodes {ring}"
        evidence, picture = operation.evidence, operation.picture()
        expected = f"{operation}: {wanted}"
        return Failed(expected, seen, operation.receiver, evidence=evidence, picture=picture)

    def stock(self, nodes: list[Node]) -> dict[str, list[int]]:
        """Save a key at each of these nodes; return the ids that each answer has named."""
        keys = {self.key_of(node): node for node in nodes}
        with self.scene.essential():
            return {key: self.expect("save", key, node).ids for key, node in keys.items()}

    def fill(self, ids: Iterable[int]) -> list[str]:
        """Save a key of each id at its owner; return those that were taken."""
        results = {key: self.ask("save", key, self.owner(key)) for key in map(self.key_at, ids)}
        keys = [key for key, result in results.items() if result.success]
        with self.scene.essential():
            require(keys, "save works at the owner of a key", str([*results.values()][-1]))
        return keys

    def await_keys(self, node: Node, keys: list[str]) -> None:
        """Give a node time to get these keys: the task sets none for that."""

        def is_there(key: str) -> bool:
            return bool(self.client.ask(node.front, "find", key).success)

        wait(lambda: all(map(is_there, keys)), timeout=_FETCH_TIME, every=0.5)
