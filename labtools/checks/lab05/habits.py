"""The gate. It learns the command lines, the client's syntax, and which RPC serves each command."""

import contextlib
import functools
import itertools
import re

from labtools.author import Failed, GrpcRelay, Program, Scene, failure, wait
from labtools.checks.habits import attempt
from labtools.checks.lab05.answers import Result, asked, has_key, peers_in, replied
from labtools.checks.lab05.client import ANSWER_TIME, Client, request_for
from labtools.checks.lab05.cluster import Cluster
from labtools.checks.lab05.programs import NODE, QUOTES, REGISTRY, Habits

_KEY = "probe"
_TEXT = "sample"


def gate(scene: Scene) -> None:
    """The registry listens. All else that fails here costs only the checks that need it."""
    failed = attempt(scene, _learn_all)
    if not failed:  # most submissions need no search
        return
    if not any(program.role == "node" for program in scene.programs):
        if registry_failure := REGISTRY.learn(scene, lambda scene: Cluster(scene, 0)):
            raise registry_failure
        failed.certain = False  # That was the registry's failure.
    if not failed.certain:
        failed = NODE.learn(scene, _learn_all)
    if failed:
        scene.known(Habits).no_node = failed.expected, failed.seen


def _learn_all(scene: Scene) -> None:
    client = Client(scene)
    has_client = "client" in scene.scripts

    def start_client() -> Program | None:
        return client.program if has_client else None

    ring, _ = scene.concurrently(lambda: _lone_node(scene), start_client)
    assert isinstance(ring, Cluster)
    ring.client = client
    habits = scene.known(Habits)
    if has_client:
        _learn_syntax(client, ring.nodes[0].front)
    overdue = functools.partial(ring.overdue_call, ring.nodes, 1)
    if wait(lambda: not overdue(), timeout=ANSWER_TIME - 1):  # or each command would time out
        _learn_lists(ring)
        if not _learn_keys(ring) and not failure("", "", *scene.programs).certain:
            with contextlib.suppress(Failed):  # The checks tell what is wrong.
                habits.fewest_nodes = 2 if _learn_keys(Cluster(scene, 2)) else 1
    habits.wants_nodes = not _takes_fake_nodes(scene)


def _lone_node(scene: Scene) -> Cluster:
    ring = Cluster(scene, 0)
    ring.join()
    return ring


def _learn_syntax(client: Client, relay: GrpcRelay) -> None:
    habits = client.scene.known(Habits)
    for separator, quotes in itertools.product(": ", [*QUOTES, ""]):
        habits.separator = separator
        habits.quotes = quotes
        client.separator = separator
        client.quotes = quotes
        call = client.type(relay, "save", "first", _TEXT).call
        if call and has_key(call, "first"):
            has_timed_out = not call.done or call.error.startswith(("DEADLINE", "CANCELLED"))
            if has_timed_out:  # Each further command may time out too, so tell the student now.
                expected = "the only node of a ring answers a save"
                client.scene._on_row_failure(Failed(expected, "no answer", relay.receiver))
            return
    habits.separator = ":"
    habits.quotes = QUOTES[0]
    client.separator = habits.separator
    habits.broken.add("save")


def _is_plain(result: Result, *values: str) -> bool:
    """Tell whether the client has sent what the grader would send, and got a reply."""
    call = result.call
    return bool(call and call.replies and call.requests == [request_for(call.method, values)])


def _learn_lists(ring: Cluster) -> None:
    habits = ring.scene.known(Habits)
    (node,) = ring.nodes
    for name, relay in (("list", ring.front), ("get_info", node.front)):
        result = ring.client.attempt(relay, "get_info")
        if name == "list" and not result.call:
            habits.broken.add(name)
        if not result.call or not _is_plain(result) or result.peers != peers_in(result.wire):
            return
        is_table = re.search("(?i)finger", result.call.method.name)
        if not (result.peers if name == "list" else is_table):
            return
        habits.direct[name] = result.call.method.full_name
        if name == "list":
            reply = result.call.replies[0]
            fields = reply.DESCRIPTOR.fields_by_name
            habits.other_lists = [field for field in fields if getattr(reply, field) in ([], {})]


def _learn_keys(ring: Cluster) -> bool:
    """Note each command whose reply says True in a field of its own; tell whether save works."""
    habits = ring.scene.known(Habits)
    relay = ring.nodes[-1].front
    sent: list[object] = []

    def learn(command: str, *values: str) -> bool:
        result = ring.client.attempt(relay, command, *values)
        if result.call:
            sent.extend(asked(result.call))
        if result.call and _is_plain(result, *values) and result.flag and result.success:
            habits.direct[command] = result.call.method.full_name
        return bool(result.success)

    if not learn("save", _KEY, _TEXT):  # a node may serve only after its first poll
        with contextlib.suppress(Failed):  # The checks tell what is wrong.
            ring.settle()
        if not learn("save", _KEY, _TEXT):
            return False
    is_found = learn("find", _KEY)
    if _TEXT in str(sent):  # If the client has changed the text, a right get returns that.
        _learn_get(ring, relay, is_found)
    learn("remove", _KEY)
    return True


def _learn_get(ring: Cluster, relay: GrpcRelay, is_found: bool) -> None:
    habits = ring.scene.known(Habits)
    for method in ring.scene.services.methods:
        if method.name.lower() == "get" and not method.client_streaming:
            result = Result("", ring.client.call(relay, method, request_for(method, [_KEY])))
            if result.flag and _TEXT in result.wire:
                habits.direct["get"] = method.full_name
            elif is_found and result.flag is not None:
                habits.wrong_get = result.wire
            elif result.wire:
                ring.scene.remark("get does not return True and the text, so no check uses it.")


def _takes_fake_nodes(scene: Scene) -> bool:
    """Register two, so that the registry has met one as a newcomer and as an older node."""
    with contextlib.suppress(Failed):
        ring = Cluster(scene, 0)
        for _ in range(2):
            call = ring.register(scene.new_port())
            if not call.replies or re.search(r"-1\b|False", replied(call)):
                return False
        return True
    return False
