"""The checks of the command lines, and of what the client reads and prints."""

import functools
import itertools
import re

from labtools.author import HOST, Failed, GrpcRelay, Scene, check, require, wait
from labtools.checks.habits import CommandLines
from labtools.checks.lab05 import answers
from labtools.checks.lab05.answers import DENIED, Result, asked, has_key, ids_in
from labtools.checks.lab05.client import Client
from labtools.checks.lab05.cluster import Cluster, Node
from labtools.checks.lab05.programs import QUOTES, REGISTRY, Habits
from labtools.checks.lab05.terminal import Terminal
from labtools.checks.unanswered import note_if_ready

_CONNECT_TIME = 8.0  # s
_of_client = functools.partial(check, requirement="R12", milestone=3, batch="client")


def _ring(scene: Scene) -> Cluster:
    """Return the ring that the client's checks share until one of them fails."""
    ring = scene.once(_smallest_ring)
    return ring if ring.registry.running else _smallest_ring(scene)


def _smallest_ring(scene: Scene) -> Cluster:
    return Cluster(scene, scene.known(Habits).fewest_nodes)


def _in_the_task(scene: Scene, *commands: str) -> list[str]:
    if scene._is_dropped("removed_key_is_gone"):
        return [command for command in commands if command != "remove"]
    return list(commands)


def _require(fact: object, expected: str, client: Client, result: Result) -> None:
    """Judge the result of a command that was typed."""
    try:
        require(fact, expected, str(result))
    except Failed as failed:
        if client.running_program:
            note_if_ready(failed, client.running_program)
        raise


@check(
    points=3,
    requirement="R1",
    milestone=1,
    name="Registry and node take their addresses as arguments",
    gives_way=True,  # The other checks take any arguments that work.
)
def command_lines_are_as_assigned(scene: Scene) -> None:
    """The registry gets its address and m; a node gets the registry's address, then its own."""
    known = scene.known(CommandLines)
    known.forms = {role: form for role, form in known.forms.items() if form in REGISTRY.forms[:2]}
    known.fixed = {}
    Cluster(scene, 0).join()


@_of_client(
    points=4,
    requirement="R5",
    milestone=1,
    name="connect tells a registry, a node and a dead address apart",
)
def client_tells_registry_from_node(scene: Scene) -> None:
    """connect says what it has reached; where nothing answers, it says so and the client goes
    on.
    """
    ring = _ring(scene)
    client = Client(scene)
    client.separator = ":"
    terminal = client.terminal
    program = terminal.program
    kinds = {"Registry": ring.front, "Node": ring.nodes[0].front}
    for kind, other in itertools.permutations(kinds):
        relay = kinds[kind]
        before = len(relay.calls)
        # Other words are allowed, but they may also be those of a line before the answer.
        text = client.connect_to(relay, re.compile(rf"(?i)connected.*{kind[:6]}").search)
        is_agreed = re.search(kind[:6], text, re.I) or not re.search(DENIED, text, re.I)
        is_mistaken = re.search(rf"(?i)connected to\W+(\w+ )?{other[:6]}", text)
        is_right = re.search(r"\w", text) and is_agreed and not is_mistaken
        require(is_right, f"Connected to {kind}", program.tail())
        require(relay.calls[before:], f"connect calls the {relay.receiver}", program.tail())
    _check_dead_address(scene, terminal)
    _check_silence(ring, terminal)
    program.stop()
    _check_first_connect(ring)


def _check_dead_address(scene: Scene, terminal: Terminal) -> None:
    """Connect to a port on which nothing listens."""
    program = terminal.program
    text = terminal.answer(f"connect {HOST}:{scene.new_port()}", None, _CONNECT_TIME).printed
    is_denied = re.search(DENIED, text, re.I) or not re.search(r"(?i)\bconnected", text)
    expected = "a line that nothing answers there, and the client goes on"
    is_told = re.search(r"\w", text) and is_denied
    require(is_told and not program.ends(0.3), expected, program.tail())


def _check_first_connect(ring: Cluster) -> None:
    """Give a dead address to a client that has had no connection yet, and then a right one."""
    terminal = Terminal(ring.scene, "new client")
    _check_dead_address(ring.scene, terminal)
    _require_call(terminal, ring.front, "the client goes on, and connect calls the registry")


def _require_call(terminal: Terminal, relay: GrpcRelay, expected: str) -> None:
    """Connect, and ignore the output, since some of it may belong to the command before."""
    program = terminal.program
    before = len(relay.calls)
    terminal.answer(f"connect {HOST}:{relay.port}", relay, _CONNECT_TIME)
    require(wait(lambda: relay.calls[before:], program), expected, program.tail())


def _check_silence(ring: Cluster, terminal: Terminal) -> None:
    """Connect to a registry that takes calls and does not answer, and again when it is back."""
    scene = ring.scene
    relay = ring.front
    node = ring.nodes[0].front
    program = terminal.program
    scene.network.reaches_streams = True  # The list of nodes may be a stream.
    silence = scene.network.hold(lambda call: call in relay.calls, "the registry is silent")
    before = len(node.calls)
    scene.note_step(f"type in the client: connect {HOST}:{relay.port}, and then a further command")
    for port in relay.port, node.port:
        program.type(f"connect {HOST}:{port}")
    goes_on = wait(lambda: node.calls[before:], program, timeout=_CONNECT_TIME + 0.5)
    expected = "where no call gets a reply, connect gives up within 8 s, and the client goes on"
    require(goes_on, expected, f"it has not read the next command\n{program.tail()}", certain=True)
    silence.lift()
    wait(program.awaits_input, timeout=1)
    _require_call(terminal, relay, "connect calls a registry that answers again")


@check(
    points=2,
    requirement="R8",
    milestone=2,
    name="get_info prints the nodes, and quit ends the client",
)
def client_lists_nodes_and_quits(scene: Scene) -> None:
    """get_info prints id and address of each node in the reply; quit ends the client."""
    ring = Cluster(scene, 2)
    lists = {"registry_lists_all_nodes": ring.front, "finger_tables_are_right": ring.nodes[1].front}
    for name, relay in lists.items():
        if scene._is_dropped(name):
            continue
        others = [node for node in ring.nodes if node.front is not relay]
        is_listed = functools.partial(_lists_the_reply, others)
        result = ring.client.type(relay, "get_info", is_right=is_listed)
        expected = "a line `id: address` for each node in the reply to its call"
        _require(is_listed(result), expected, ring.client, result)
    program = ring.client.program
    program.answer("quit", 1)
    require(program.ends(5), "quit ends the client", program.tail(), certain=True)


def _lists_the_reply(nodes: list[Node], result: Result) -> bool:
    """Tell whether the client has printed each of these nodes that the reply has."""
    wanted = {(node.id, node.port) for node in nodes if str(node.port) in result.wire}
    return bool(result.call) and wanted <= set(answers.peers_in(result.printed))


@_of_client(points=3, name="The client prints the results of save, find and remove")
def client_prints_the_results(scene: Scene) -> None:
    """Each command calls the connected node, and prints the owner's id or the failure."""
    ring = _ring(scene)
    k = ring.topology.ordinary_id()
    key = ring.key_at(k)
    owner = ring.node(ring.topology.successor(k))
    commands: dict[str, str] = {}  # by RPC
    is_printed = functools.partial(_prints_the_reply, owner.id)
    for command in _in_the_task(scene, "save", "save", "find", "remove", "find", "remove"):
        result = ring.client.type(owner.front, command, key, "text", is_right=is_printed)
        rpc = result.call.method.name if result.call and has_key(result.call, key) else ""
        is_own = rpc and commands.setdefault(rpc, command) == command
        _require(is_own, f"{command} calls its RPC with the key {key}", ring.client, result)
        expected = f"the result of {command}: True and the node's id, or False and a reason"
        require(result.success is None or is_printed(result), expected, str(result))
        require(result.success is not None or len(commands) > 1, "a reply to save", str(result))
        if result.call and (not result.call.done or result.call.error == "DEADLINE_EXCEEDED"):
            scene.is_in_doubt = True  # The client has had no result to print.


def _prints_the_reply(owner: int, result: Result) -> bool:
    """Tell whether the client has printed what the node has replied, right or wrong."""
    if result.success:
        is_named = owner in ids_in(result.printed) or owner not in ids_in(result.wire)
        is_shown = answers.verdict(result.printed) is not False and is_named
    else:
        is_shown = result.success is False and not re.search(r"(?i)\btrue\b", result.printed)
    return is_shown and bool(re.search(r"\w", result.printed))


@_of_client(points=2, name="A key and a text may have blanks")
def key_and_text_may_have_blanks(scene: Scene) -> None:
    """The key of save stands in quotes; the rest of the line is the text, quotes included."""
    ring = _ring(scene)
    client = ring.client
    relay = ring.nodes[0].front
    client.quotes = client.quotes or QUOTES[0]
    left = client.quotes[0]
    right = client.quotes[1]
    key = f"some {ring.key_at(0)}"
    text = f"some {left}text{right} here"
    result = client.type(relay, "save", key, text)
    sent = [str(value).strip() for value in asked(result.call)] if result.call else []
    expected = f"save sends the key `{key}` and the text `{text}`"
    has_reacted = bool(sent or (not result.call and result.printed.strip(" >\n")))
    require(key in sent and text in sent, expected, sent or str(result), certain=has_reacted)
    for command in _in_the_task(scene, "find", "remove"):
        _check_whole_key(client, relay, command, key)


def _check_whole_key(client: Client, relay: GrpcRelay, command: str, key: str) -> None:
    """The key may stand in quotes or not; one form is enough."""
    lines = []
    for form in key, client.quotes[0] + key + client.quotes[1]:
        call = client.type(relay, command, form).call
        if call and key in asked(call):
            return
        outcome = f"{call.method.name} got {asked(call)}" if call else "no call came"
        lines.append(f"for `{command} {form}`, {outcome}")
    failed = Failed(f"{command} sends the key `{key}`", "\n".join([*lines, client.program.tail()]))
    raise note_if_ready(failed, client.program)
