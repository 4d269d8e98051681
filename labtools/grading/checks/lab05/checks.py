"""Lab 5, a simplified Chord: a ring, driven through its client."""

import contextlib
import itertools
import re
import time
from collections import Counter

from labtools.author import Failed, Scene, check, pass_time, require
from labtools.grading.checks.lab05.client import (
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
from labtools.grading.checks.lab05.ring import FORMS, REGISTRY_PORT, M, Node, Ring, forms
from labtools.grading.harness.trace import Trace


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


@check(
    points=3,
    requirement="R1",
    milestone=1,
    name="Registry and node take their addresses as arguments",
)
def command_lines_are_as_assigned(scene: Scene) -> None:
    """The registry gets its address and m; a node gets the registry's address, then its own."""
    learned = scene.learned
    learned.update(node=FORMS["node"][0], fixed_port=0, unrelayed=False)
    if learned["registry"] not in FORMS["registry"][:2]:
        learned["registry"] = FORMS["registry"][0]
    ring = Ring(scene, 0)
    expected = f"the registry listens on port {ring.port}"
    require(ring.port in ring.listening, expected, f"on {sorted(ring.listening)}", certain=True)
    ring.join()


@check(
    points=4,
    requirement="R5",
    milestone=1,
    name="connect tells a registry, a node and a dead address apart",
)
def client_tells_registry_from_node(scene: Scene) -> None:
    """connect says what it has reached; where nothing answers, it says so and the client goes
    on.
    """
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
        require(is_right, f"Connected to {kind}", program.tail())
        require(relay.calls[before:], f"connect calls the {relay.receiver}", program.tail())
    text = program.answer(f"connect {HOST}:{ring.spare_port()}", 8)
    is_denied = re.search(DENIED, text, re.I) or not re.search(r"(?i)\bconnected", text)
    expected = "a line that nothing answers there, and the client goes on"
    require(
        re.search(r"\w", text) and is_denied and not program.ends(0.3), expected, program.tail()
    )


@check(
    points=2,
    requirement="R8",
    milestone=2,
    name="get_info prints the nodes, and quit ends the client",
)
def client_lists_nodes_and_quits(scene: Scene) -> None:
    """get_info prints id and address of each node in the reply; quit ends the client."""
    ring = Ring(scene, 2)
    for relay in (ring.front, ring.nodes[1].front):
        result = ring.client.type(relay, "get_info")
        ports = {node.port for node in ring.nodes if str(node.port) in result.wire}
        wanted = {(n.id, n.port) for n in ring.nodes if n.port in ports and n.front is not relay}
        is_shown = result.call and not result.call.error and wanted <= set(peers_in(result.printed))
        require(
            is_shown,
            f"a line `id: address` for each node that the {relay.receiver} names",
            str(result),
        )
    program = ring.client.program
    program.answer("quit", 1)
    require(program.ends(3), "quit ends the client", program.tail())


@check(points=8, requirement="R6", milestone=2, name="Each node has the right finger table")
def finger_tables_are_right(scene: Scene) -> None:
    """The fingers of p are the successors of p+1, p+2, p+4, and so on."""
    ring = Ring(scene, 6)
    for node in ring.nodes:
        shown, wanted = ring.table(node), ring.fingers(node)
        if "fingers_are_listed_once" in scene.rubric:
            shown = sorted(set(shown))
        require(shown == wanted, f"the fingers of node {node.id}, as (id, port): {wanted}", shown)


@check(points=2, requirement="R6", milestone=2, name="A finger table has no duplicates")
def fingers_are_listed_once(scene: Scene) -> None:
    """Each finger is listed once."""
    ring = Ring(scene, 2)
    tables = [ring.table(node) for node in ring.nodes]
    is_each_once = any(tables) and all(len(table) == len(set(table)) for table in tables)
    require(is_each_once, "each of two nodes lists the other once", f"as (id, port): {tables}")


@check(
    points=2, requirement="R7", milestone=2, name="A node asks for its finger table every second"
)
def nodes_ask_the_registry_every_second(scene: Scene) -> None:
    """A node renews its predecessor and its fingers once a second."""
    ring = Ring(scene, 2)
    node = ring.nodes[0]
    if scene.learned.get("unrelayed"):  # then only the effect shows
        require(ring.table(node), "the first node learns of the second", "it has no finger")
        return
    begun = time.perf_counter()
    pass_time(2.8)
    counts = Counter(call.method.name for call in node.polls(begun))
    seen = f"in 2.8 s: {dict(counts) or 'no call'}"
    require({2, 3} & set(counts.values()), "a call for the finger table every second", seen)


@check(
    points=10,
    requirement="R9",
    milestone=3,
    name="save stores a key on its owner, whichever node is asked",
)
def save_goes_to_the_owner(scene: Scene) -> None:
    """A key belongs to the successor of its id, adler32(key) mod 2^m."""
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


@check(
    points=8, requirement="R11", milestone=3, name="find names the owner, whichever node is asked"
)
def find_is_the_same_everywhere(scene: Scene) -> None:
    """find returns True and the id of the node that has the key."""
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


@check(
    points=4,
    requirement="R11",
    milestone=3,
    name="A key that was never saved is not found or removed",
)
def missing_key_is_not_found(scene: Scene) -> None:
    """find and remove return False for a key that is not stored."""
    ring = Ring(scene, 2)
    owner = ring.widest()
    key = ring.key_of(owner)
    for node, command in itertools.product(ring.nodes, ("find", "remove")):
        ring.expect(command, key, node, success=False)
    ring.expect("save", key, owner)  # a node that refuses everything has not passed


@check(points=4, requirement="R11", milestone=3, name="A key that exists is not saved again")
def second_save_of_a_key_fails(scene: Scene) -> None:
    """save returns False for a key that is stored."""
    ring = Ring(scene, 2)
    (key,) = ring.stock([ring.widest()])
    for node in ring.nodes:
        ring.expect("save", key, node, success=False)


@check(
    points=6, requirement="R11", milestone=3, name="A removed key is gone and can be saved again"
)
def removed_key_is_gone(scene: Scene) -> None:
    """remove deletes the key, and returns True and the id of its owner."""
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


@check(points=2, requirement="R10", milestone=3, name="A lookup jumps over nodes")
def lookup_takes_the_farthest_finger(scene: Scene) -> None:
    """A request goes to the farthest finger that does not pass the key's id."""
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


@check(points=3, requirement="R9", milestone=3, name="A ring of one node works")
def ring_of_one_works(scene: Scene) -> None:
    """The only node of a ring owns every key."""
    ring = Ring(scene, 1)
    (node,) = ring.nodes
    keys = [ring.key_at((node.id + step) % 2**M) for step in (-1, 0, 1)]
    for command, key in itertools.product(("save", "find"), keys):
        ring.expect(command, key, node)


@check(points=2, requirement="R9", milestone=3, name="Keys with the same id are all kept")
def keys_of_one_id_do_not_collide(scene: Scene) -> None:
    """Different keys may have the same id."""
    ring = Ring(scene, 2)
    owner = ring.widest()
    keys = [ring.key_of(owner) for _ in range(3)]
    for key in keys:
        result = ring.client.ask(owner.front, "save", key, "text")
        require(result.success, f"save {key}: True, though {keys} share an id", str(result))
    for key in keys:
        ring.expect("find", key, owner)


@check(points=2, requirement="R9", milestone=3, name="A ring of nine nodes and m=8 works")
def larger_ring_works(scene: Scene) -> None:
    """Nodes and keys have ids below 2^m, for the m that the registry was given."""
    ring = Ring(scene, 9, m=8)
    ids = [node.id for node in ring.nodes]
    require(2**M <= max(ids) < 2**8, "ids from 0 to 255", ids, certain=True)
    ring.stock([ring.widest()])
    with _unless_save_goes_astray(scene):
        for node, owner in itertools.product(ring.nodes[::4], ring.nodes):
            ring.expect_owner("save", ring.key_of(owner), node)


@check(
    points=3,
    requirement="R12",
    milestone=3,
    name="The client prints the results of save, find and remove",
)
def client_prints_the_results(scene: Scene) -> None:
    """Each command calls the connected node, and prints the owner's id or the failure."""
    ring = Ring(scene, 2)
    owner = ring.widest()
    key, methods = ring.key_of(owner), {}
    for command in ("save", "save", "find", "remove", "find", "remove"):
        result = ring.client.type(owner.front, command, key, "text")
        is_sent = has_key(result.call, key)
        is_own = is_sent and methods.setdefault(result.call.method, command) == command
        require(is_own, f"{command} calls its RPC with the key {key}", str(result))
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
    require(is_shown and re.search(r"\w", result.printed), expected, str(result))


@check(points=2, requirement="R12", milestone=3, name="A key and a text may have blanks")
def key_and_text_may_have_blanks(scene: Scene) -> None:
    """The key of save stands in quotes; the rest of the line is the text, quotes included."""
    ring = Ring(scene, 2)
    client, relay = ring.client, ring.widest().front
    left, right = client.quotes = client.quotes or QUOTES[0]
    key, text = f"some {ring.key_at(0)}", f"some {left}text{right} here"
    result = client.type(relay, "save", key, text)
    sent = [str(value).strip() for value in asked(result.call)] if result.call else []
    expected = f"save sends the key `{key}` and the text `{text}`"
    require(key in sent and text in sent, expected, sent or str(result), certain=bool(sent))
    for command in ("find", "remove"):
        calls = (client.type(relay, command, form).call for form in (key, left + key + right))
        is_whole = any(call and key in asked(call) for call in calls)
        require(is_whole, f"{command} sends the key `{key}`", client.program.tail())


def _save_inner_keys(ring: Ring) -> list[str]:
    """Save keys that need neither an interval that wraps nor the end of one."""
    inside = [k for node in ring.nodes if 0 not in ring.arc(node) for k in ring.arc(node)[1:-1]]
    keys = ring.fill(inside[::2])
    require(keys, "save works at the owner of a key", "for no key")
    return keys


def _join_among(ring: Ring, keys: list[str]) -> tuple[Node, list[str]]:
    """Add nodes until one owns some of these keys; return it, and its keys."""
    for _ in range(4):  # with the ids of the example, the first will do
        node = ring.grow()
        if own := [key for key in keys if ring.key_id(key) in ring.arc(node)[1:-1]]:
            break
    return node, own


@check(
    points=7,
    requirement="R13",
    milestone=4,
    name="A node that joins takes over the keys that are now its own",
)
def keys_move_to_a_node_that_joins(scene: Scene) -> None:
    """A new node fetches the keys that it owns from its successor."""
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


@check(
    points=1,
    requirement="R13",
    milestone=4,
    name="A key that was moved and removed does not come back",
)
def moved_key_leaves_no_copy(scene: Scene) -> None:
    """The successor deletes the keys that it gives to a new node."""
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
        require(not result.success, f"find {key}: False, node {node.id} removed it", str(result))


@check(
    points=7,
    requirement="R14",
    milestone=4,
    name="A node that leaves hands its keys to its successor",
)
def keys_move_from_a_node_that_leaves(scene: Scene) -> None:
    """On Ctrl-C a node gives all its keys to its successor."""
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


@check(points=2, requirement="R14", milestone=4, name="A node that leaves tells both neighbours")
def neighbours_are_told_of_a_leave(scene: Scene) -> None:
    """Predecessor and successor learn of each other before the node ends."""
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


@check(points=3, requirement="R15", milestone=4, name="A node that has left is in no table")
def finger_tables_follow_a_leave(scene: Scene) -> None:
    """On Ctrl-C a node deregisters and ends."""
    ring = Ring(scene, 4)
    gone = ring.nodes[2]
    ring.leave(gone)
    require(not gone.program.running, "the node ends on Ctrl-C", gone.program.tail())
    listed = ring.listed()
    require(listed and gone.port not in listed, f"the registry no longer lists {gone.port}", listed)
    ring.settle()
    for node in ring.nodes:  # another test judges the rest of the table
        shown = ring.table(node)
        expected = f"node {node.id} has fingers, and {gone.id} is not among them"
        require(shown and gone.id not in dict(shown), expected, shown)
