"""Lab 5, a simplified Chord: a ring, driven through its client."""

import contextlib
import itertools
import re
import time
from collections import Counter

from labtools.grading.checks.lab05_client import (
    DENIED,
    HOST,
    QUOTES,
    Client,
    Result,
    asked,
    has_key,
    ids_in,
    peers_in,
    verdict,
)
from labtools.grading.checks.lab05_registry import (  # noqa: F401 (rubrics name them)
    full_ring_takes_no_node,
    ids_are_those_of_the_example,
    registry_lists_all_nodes,
    unknown_id_is_not_deregistered,
)
from labtools.grading.checks.lab05_ring import FORMS, REGISTRY_PORT, M, Node, Ring, forms
from labtools.grading.scene import Failed, Scene, check
from labtools.grading.trace import Trace
from labtools.waiting import pass_time


def gate(scene: Scene) -> None:
    """The registry listens. Learn the command lines, and how the client wants its commands."""
    ring = _in_any_form(scene, "registry", lambda: Ring(scene, 0))
    if ring.port not in ring.listening:
        ring = _restart(ring, min(ring.listening))
    try:
        _in_any_form(scene, "node", ring.join)
    except Failed as failure:
        known = dict(scene.learned)
        try:  # the nodes may have the registry's address built in
            scene.learned.update(node=FORMS["node"][0], unrelayed=True)
            ring = _restart(ring, scene.learned.get("fixed_port", REGISTRY_PORT))
            ring.join()
        except Failed:
            scene.learned.clear()
            scene.learned.update(known, no_node=[failure.expected, failure.seen])
            return
    if "client" in scene.scripts:
        _learn_commands(ring)


def _in_any_form(scene: Scene, role: str, start):
    failures = []
    for form in forms(scene, role):
        scene.learned[role] = form
        try:
            return start()
        except Failed as failure:
            failures.append(failure)
            last = scene.programs[-1:]
            if not last or (last[0].running and len(failures) > 1):  # it takes any arguments
                break
            last[0].stop()
    raise failures[0]


def _restart(ring: Ring, port: int) -> Ring:
    ring.registry.stop()
    ring.scene.learned["fixed_port"] = port
    return Ring(ring.scene, 0)


def _learn_commands(ring: Ring) -> None:
    learned = ring.scene.learned
    relay = ring.nodes[0].front
    for learned["separator"], learned["quotes"] in itertools.product(": ", [*QUOTES, ""]):
        call = Client(ring.scene).type(relay, "save", "probe", "text").call
        if has_key(call, "probe"):
            return
    del learned["separator"], learned["quotes"]
    learned["broken_commands"] = ["save"]  # what it saves in place of the key could be in the way


def command_lines_are_as_assigned(scene: Scene) -> None:
    learned = scene.learned
    learned.update(node=FORMS["node"][0], fixed_port=0, unrelayed=False)
    if learned["registry"] not in FORMS["registry"][:2]:
        learned["registry"] = FORMS["registry"][0]
    ring = Ring(scene, 0)
    expected = f"the registry listens on port {ring.port}"
    check(ring.port in ring.listening, expected, f"on {sorted(ring.listening)}", certain=True)
    ring.join()


def client_tells_registry_from_node(scene: Scene) -> None:
    scene.learned.pop("separator", None)
    ring = Ring(scene, 0)
    ring.join()
    client = Client(scene)
    program = client.program
    kinds = {"Registry": ring.front, "Node": ring.nodes[0].front}
    for kind, other in itertools.permutations(kinds):
        relay, before = kinds[kind], len(kinds[kind].calls)
        text = client.connect(relay.port)
        is_agreed = re.search(kind[:6], text, re.I) or not re.search(DENIED, text, re.I)
        is_mistaken = re.search(rf"(?i)connected to\W+(\w+ )?{other[:6]}", text)
        is_right = re.search(r"\w", text) and is_agreed and not is_mistaken
        check(is_right, f"Connected to {kind}", program.tail())
        check(relay.calls[before:], f"connect calls the {relay.receiver}", program.tail())
    text = program.answer(f"connect {HOST}:{ring.spare_port()}", 8)
    is_denied = re.search(DENIED, text, re.I) or not re.search(r"(?i)\bconnected", text)
    expected = "a line that nothing answers there, and the client goes on"
    check(re.search(r"\w", text) and is_denied and not program.ends(0.3), expected, program.tail())


def client_lists_nodes_and_quits(scene: Scene) -> None:
    ring = Ring(scene, 2)
    for relay in (ring.front, ring.nodes[1].front):
        result = ring.client.type(relay, "get_info")
        ports = {node.port for node in ring.nodes if str(node.port) in result.wire}
        wanted = {(n.id, n.port) for n in ring.nodes if n.port in ports and n.front is not relay}
        is_shown = result.call and not result.call.error and wanted <= set(peers_in(result.printed))
        check(
            is_shown,
            f"a line `id: address` for each node that the {relay.receiver} names",
            str(result),
        )
    program = ring.client.program
    program.answer("quit", 1)
    check(program.ends(3), "quit ends the client", program.tail())


def finger_tables_are_right(scene: Scene) -> None:
    ring = Ring(scene, 6)
    for node in ring.nodes:
        shown, wanted = ring.table(node), ring.fingers(node)
        if "fingers_are_listed_once" in scene.rubric:
            shown = sorted(set(shown))
        check(shown == wanted, f"the fingers of node {node.id}, as (id, port): {wanted}", shown)


def fingers_are_listed_once(scene: Scene) -> None:
    ring = Ring(scene, 2)
    tables = [ring.table(node) for node in ring.nodes]
    is_each_once = any(tables) and all(len(table) == len(set(table)) for table in tables)
    check(is_each_once, "each of two nodes lists the other once", f"as (id, port): {tables}")


def nodes_ask_the_registry_every_second(scene: Scene) -> None:
    ring = Ring(scene, 2)
    node = ring.nodes[0]
    if scene.learned.get("unrelayed"):  # then only the effect shows
        check(ring.table(node), "the first node learns of the second", "it has no finger")
        return
    begun = time.perf_counter()
    pass_time(2.8)
    counts = Counter(call.method.name for call in node.polls(begun))
    seen = f"in 2.8 s: {dict(counts) or 'no call'}"
    check({2, 3} & set(counts.values()), "a call for the finger table every second", seen)


def save_goes_to_the_owner(scene: Scene) -> None:
    ring = Ring(scene, 6)
    for key in ("Kazan", "Moscow", "Minsk"):
        ring.expect_owner("save", key, ring.nodes[0])
    for node, k in itertools.product(ring.nodes, ring.edges()):
        ring.expect_owner("save", ring.key_at(k), node)


@contextlib.contextmanager
def _unless_save_goes_astray(scene: Scene):
    """Forgive a failure if the test of `save` fails too: that one pays for wrong routes.

    It gets a new ring, since a request that goes in circles takes up all threads of this one.
    """
    try:
        yield
    except Failed:
        for program in reversed(scene.programs):
            program.stop()
        steps, trace, scene.trace = list(scene.tried), scene.trace, Trace()
        try:
            save_goes_to_the_owner(scene)
        except Failed:
            scene.remark("Some requests go astray; that costs only the test of save.")
            return
        finally:
            scene.tried, scene.trace = steps, trace
        raise


def find_is_the_same_everywhere(scene: Scene) -> None:
    ring = Ring(scene, 4)
    owner = ring.widest()
    ((key, ids),) = ring.stock([owner]).items()
    for node in (owner, ring.predecessor(owner)):
        ring.expect("find", key, node, ids=ids)
    with _unless_save_goes_astray(scene):
        for key in map(ring.key_at, ring.edges()):
            ring.expect_owner("save", key, owner)
            for node in ring.nodes:
                ring.expect_owner("find", key, node)


def missing_key_is_not_found(scene: Scene) -> None:
    ring = Ring(scene, 2)
    owner = ring.widest()
    key = ring.key_of(owner)
    for node, command in itertools.product(ring.nodes, ("find", "remove")):
        ring.expect(command, key, node, success=False)
    ring.expect("save", key, owner)  # a node that refuses everything has not passed


def second_save_of_a_key_fails(scene: Scene) -> None:
    ring = Ring(scene, 2)
    (key,) = ring.stock([ring.widest()])
    for node in ring.nodes:
        ring.expect("save", key, node, success=False)


def removed_key_is_gone(scene: Scene) -> None:
    ring = Ring(scene, 4)
    owner = ring.widest()
    ((key, ids),) = ring.stock([owner]).items()
    ring.expect("remove", key, ring.predecessor(owner), ids=ids)
    if ring.ask("find", key, owner).success:  # which may be a fault of find
        ring.expect("remove", key, owner, success=False)
    ring.expect("save", key, owner)
    with _unless_save_goes_astray(scene):
        for key, node in zip(map(ring.key_at, ring.edges()), itertools.cycle(ring.nodes)):
            ring.expect_owner("save", key, node)
            ring.expect_owner("remove", key, node)


def lookup_takes_the_farthest_finger(scene: Scene) -> None:
    ring = Ring(scene, 4)
    for node in sorted(
        ring.nodes, key=lambda node: node is not ring.successor(ring.widest().id + 1)
    ):
        near = ring.successor(node.id + 1)
        fingers = [ring.successor(i) for i, _ in ring.table(node) if i != near.id]
        owners = [it for finger in fingers if (it := ring.successor(finger.id + 1)) is not node]
        if owners:
            ring.stock(owners[:1])
            ring.client.ask(node.front, "get_info")  # connects
            scene.note_step(f"kill node {near.id}, which the fingers of node {node.id} jump over")
            near.program.kill()
            with _unless_save_goes_astray(scene):
                ring.expect("save", ring.key_of(owners[0]), node)
            return
    raise Failed("a node with a finger beyond its successor", "every table ends at the successor")


def ring_of_one_works(scene: Scene) -> None:
    ring = Ring(scene, 1)
    (node,) = ring.nodes
    keys = [ring.key_at((node.id + step) % 2**M) for step in (-1, 0, 1)]
    for command, key in itertools.product(("save", "find"), keys):
        ring.expect(command, key, node)


def keys_of_one_id_do_not_collide(scene: Scene) -> None:
    ring = Ring(scene, 2)
    owner = ring.widest()
    keys = [ring.key_of(owner) for _ in range(3)]
    for key in keys:
        result = ring.client.ask(owner.front, "save", key, "text")
        check(result.success, f"save {key}: True, though {keys} share an id", str(result))
    for key in keys:
        ring.expect("find", key, owner)


def larger_ring_works(scene: Scene) -> None:
    ring = Ring(scene, 9, m=8)
    ids = [node.id for node in ring.nodes]
    check(2**M <= max(ids) < 2**8, "ids from 0 to 255", ids, certain=True)
    ring.stock([ring.widest()])
    with _unless_save_goes_astray(scene):
        for node, owner in itertools.product(ring.nodes[::4], ring.nodes):
            ring.expect_owner("save", ring.key_of(owner), node)


def client_prints_the_results(scene: Scene) -> None:
    ring = Ring(scene, 2)
    owner = ring.widest()
    key, methods = ring.key_of(owner), {}
    for command in ("save", "save", "find", "remove", "find", "remove"):
        result = ring.client.type(owner.front, command, key, "text")
        is_sent = has_key(result.call, key)
        is_own = is_sent and methods.setdefault(result.call.method, command) == command
        check(is_own, f"{command} calls its RPC with the key {key}", str(result))
        if command == "save" or result.success is not None:
            _check_printed(result, command, owner.id)


def _check_printed(result: Result, command: str, owner: int) -> None:
    """Raise Failed unless the client has printed what the node has replied, right or wrong."""
    if result.success:
        is_named = owner in ids_in(result.printed) or owner not in ids_in(result.wire)
        is_shown = verdict(result.printed) is not False and is_named
    else:
        is_shown = result.success is False and not re.search(r"(?i)\btrue\b", result.printed)
    expected = f"the result of {command}: True and the node's id, or False and a reason"
    check(is_shown and re.search(r"\w", result.printed), expected, str(result))


def key_and_text_may_have_blanks(scene: Scene) -> None:
    ring = Ring(scene, 2)
    client, relay = ring.client, ring.widest().front
    left, right = client.quotes = client.quotes or QUOTES[0]
    key, text = f"some {ring.key_at(0)}", f"some {left}text{right} here"
    result = client.type(relay, "save", key, text)
    sent = [str(value).strip() for value in asked(result.call)] if result.call else []
    expected = f"save sends the key `{key}` and the text `{text}`"
    check(key in sent and text in sent, expected, sent or str(result), certain=bool(sent))
    for command in ("find", "remove"):
        calls = (client.type(relay, command, form).call for form in (key, left + key + right))
        is_whole = any(call and key in asked(call) for call in calls)
        check(is_whole, f"{command} sends the key `{key}`", client.program.tail())


def _save_inner_keys(ring: Ring) -> list[str]:
    """Save keys that need neither an interval that wraps nor the end of one."""
    inside = [k for node in ring.nodes if 0 not in ring.arc(node) for k in ring.arc(node)[1:-1]]
    keys = ring.fill(inside[::2])
    check(keys, "save works at the owner of a key", "for no key")
    return keys


def _join_among(ring: Ring, keys: list[str]) -> tuple[Node, list[str]]:
    """Add nodes until one owns some of these keys; return it, and its keys."""
    for _ in range(4):  # with the ids of the example, the first will do
        node = ring.grow()
        if own := [key for key in keys if ring.key_id(key) in ring.arc(node)[1:-1]]:
            break
    return node, own


def keys_move_to_a_node_that_joins(scene: Scene) -> None:
    ring = Ring(scene, 3)
    node, keys = _join_among(ring, _save_inner_keys(ring))
    if not all(ring.ask("find", key, node).success for key in keys):
        ring.settle()  # some fetch their keys only after their first finger table
    for key in keys:
        ring.expect("find", key, node)
    with _unless_save_goes_astray(scene):
        keys += ring.fill(ring.arc(ring.successor(0)))
        ring.grow()
        if not all(ring.ask("find", key, ring.owner(key)).success for key in keys):
            ring.settle()
        for key in keys:
            ring.expect_owner("find", key, ring.owner(key))


def moved_key_leaves_no_copy(scene: Scene) -> None:
    ring = Ring(scene, 3)
    keys = _save_inner_keys(ring)
    try:
        node, moved = _join_among(ring, keys)
    except Failed:
        scene.remark("A node cannot join a ring that has keys; that costs only the test of a join.")
        return
    moved = [key for key in moved if ring.ask("remove", key, node).success]
    removed = [key for key in moved if not ring.ask("find", key, node).success]
    ring.leave(node)
    ring.settle()
    for key in removed:
        result = ring.ask("find", key, ring.successor(node.id))
        check(not result.success, f"find {key}: False, node {node.id} removed it", str(result))


def keys_move_from_a_node_that_leaves(scene: Scene) -> None:
    ring = Ring(scene, 4)
    node = ring.widest()
    keys = [*map(ring.key_at, ring.arc(node)[:3])]
    for key in keys:
        ring.expect("save", key, node)
    keys += ring.stock([ring.successor(node.id + 1)])
    for _ in range(2):  # the second also hands on what it has got from the first
        ring.leave(node)
        node.program.stop()
        with contextlib.suppress(Failed):  # another test judges a node that stays registered
            if node.port in ring.listed():
                ring.deregister(node.id)
        ring.settle()
        node = ring.successor(node.id)
        for key in keys:
            ring.expect("find", key, node)


def neighbours_are_told_of_a_leave(scene: Scene) -> None:
    ring = Ring(scene, 4)
    node = ring.widest()
    key, before = ring.key_of(node), ring.predecessor(node)
    for is_successor in (False, True):
        heir = ring.successor(node.id + 1)
        neighbour = heir if is_successor else before
        ring.client.ask(neighbour.front, "get_info")  # connects
        ring.settle([neighbour])  # so that the registry does not tell it first
        ring.leave(node)
        ring.expect("save", key, neighbour)
        ring.settle()
        node, key = heir, ring.key_of(heir)


def finger_tables_follow_a_leave(scene: Scene) -> None:
    ring = Ring(scene, 4)
    gone = ring.nodes[2]
    ring.leave(gone)
    check(not gone.program.running, "the node ends on Ctrl-C", gone.program.tail())
    listed = ring.listed()
    check(listed and gone.port not in listed, f"the registry no longer lists {gone.port}", listed)
    ring.settle()
    for node in ring.nodes:  # another test judges the rest of the table
        shown = ring.table(node)
        expected = f"node {node.id} has fingers, and {gone.id} is not among them"
        check(shown and gone.id not in dict(shown), expected, shown)
