"""Talk to the registry or to any node of a Chord ring: python3 Client.py

Commands: connect <ip:port>, get_info, info, keys, save <"key"> <text>, remove <key>, find <key>,
get <key>, help, exit. In save, a key with spaces stands in quotes.
"""

import argparse
import re
import time
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial

import cli
import network.rpc  # noqa: F401  (it must come before anything that imports gRPC)
from chord_client.window import back_off
from cli import pipeline, shell
from network import contact, rpc

# isort: split
from core.transfer import slow_link_time
from network.codec import protobuf, services
from network.connections import ANY_LENGTH, BULK_OPTIONS, BULK_SIZE
from network.large_replies import call_while_answering
from network.overlapping import Overlapping, may_retry
from network.ring_check import ring_of, why_foreign
from network.rpc import grpc

CONNECT_TIMEOUT = 2.0  # s
_SLOW_PEER_TIMEOUT = 7.0  # s for all of `connect`, if the peer accepts; the task allows 8
CALL_TIMEOUT = 10.0  # s; a node begins nothing new after 8
QUOTES = '"“”„«»'
SINGLE_QUOTES = "'‘’‚`"  # around a key they are a mistake; inside one they are text
KEY_AND_REST = re.compile(
    rf"(?:[{QUOTES}]([^{QUOTES}]*)[{QUOTES}]|([^\s{QUOTES}{SINGLE_QUOTES}]\S*))(?:\s+(.*))?", re.S
)


class Client(pipeline.Shell):
    """The prompt."""

    commands = {
        "connect <ip:port>": "connect 127.0.0.1:5000",
        "get_info": "get_info",
        "info": "info",
        "keys": "keys",
        'save <"key"> <text>': 'save "some key" some text',
        "remove <key>": 'remove "some key"',
        "find <key>": 'find "some key"',
        "get <key>": 'get "some key"',
    }
    pipelined = "save", "remove", "find", "get"

    def __init__(self, pipeline: bool = False):
        super().__init__(pipeline)
        self.address = ""
        self._overlapping: Overlapping | None = None  # for --pipeline
        self.channel = self.probe = self.registry = self.node = None

    def onecmd(self, line: str) -> bool:
        try:
            return super().onecmd(line)
        except grpc.RpcError as error:
            self.fail(describe(error, self.address))
            self.open(self.address, is_registry=bool(self.registry))  # the old one may be dead
        return False

    def do_connect(self, text: str) -> None:
        try:
            address = cli.join_address(*cli.parse_address(text))
        except argparse.ArgumentTypeError as error:
            return self.fail(cli.printable(f"connect: {error}"))
        deadline = time.monotonic() + _SLOW_PEER_TIMEOUT
        problem = self._connect(address, deadline)
        if problem and contact.is_slow(problem):
            contact.announce_wait(address, _SLOW_PEER_TIMEOUT)
            problem = self._connect(address, deadline, rpc.connect_timeout(_SLOW_PEER_TIMEOUT))
        if not problem:
            return self.show("Connected to Registry" if self.registry else "Connected to Node")
        self.close()
        if problem.code() == grpc.StatusCode.UNIMPLEMENTED:
            self.fail(rpc.lacks_call(address, "chord.proto"))
        elif contact.is_slow(problem) or problem.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
            self.fail(f"{address} does not answer")
        else:
            self.fail(f"There is no registry or node at {address}")

    def _connect(self, address: str, deadline: float, *options: tuple) -> grpc.RpcError | None:
        """Connect to a registry or else to a node; return the error if neither answers."""
        problem = None
        for is_registry in (True, False):
            self.open(address, is_registry, *options)
            ask = self.registry.get_chord_info if self.registry else self.node.get_finger_table
            try:
                _greet(ask, deadline)
                if self.probe:  # It connects now, so that what cuts one connection cuts both.
                    ask = services.NodeServiceStub(self.probe).get_finger_table
                    _greet(ask, deadline)
                return None
            except grpc.RpcError as error:
                problem = error
                if error.code() != grpc.StatusCode.UNIMPLEMENTED:
                    break
        return problem

    def open(self, address: str, is_registry: bool, *options: tuple) -> None:
        """Take new channels, and close the old ones."""
        self.close()
        self.address, self.channel = address, rpc.open_channel(address, ANY_LENGTH, *options)
        if is_registry:
            self.registry = services.RegistryServiceStub(self.channel)
        else:
            self.node = services.NodeServiceStub(self.channel)
            self.probe = rpc.open_channel(address, *options)

    def close(self) -> None:
        for channel in filter(None, (self.channel, self.probe)):
            channel.close()
        if self._overlapping:
            self._overlapping.close()
        self.address, self.channel, self._overlapping = "", None, None
        self.probe = self.registry = self.node = None

    def do_get_info(self, text: str) -> None:
        if self.registry:
            nodes = self.registry.get_chord_info(protobuf.Empty(), timeout=CALL_TIMEOUT).nodes
        elif self.node:
            reply = self.node.get_finger_table(protobuf.Empty(), timeout=CALL_TIMEOUT)
            self.show(f"Node id: {reply.id}")
            self.show("Finger table:")
            nodes = reply.finger_table
        else:
            return self.fail("Not connected: connect <ip:port> comes first")
        for node in nodes:
            self.show(cli.printable(f"{node.id}: {node.address}"))

    def do_info(self, text: str) -> None:
        """Show the place and the number of keys of this node, or of all that the registry names."""
        if not self.address:
            return self.fail("Not connected: connect <ip:port> comes first")
        addresses = [self.address]
        if self.registry:
            reply = self.registry.get_chord_info(protobuf.Empty(), timeout=CALL_TIMEOUT)
            addresses = [node.address for node in reply.nodes]
        ring = 0
        for address in addresses:
            try:
                line = info_line(address)
            except grpc.RpcError as error:  # of one; the others may answer
                self.fail(describe(error, cli.printable(address)))
                continue
            if self.registry and not ring:  # Only now: a plain ring has no identity to ask for.
                ring = ring_of(self.address)
            if problem := why_foreign(address, ring):
                self.fail(cli.printable(problem))
            else:
                self.show(cli.printable(line))

    def do_keys(self, text: str) -> None:
        """List the keys that this node owns."""
        if node := self.need_node():
            request = protobuf.Inspection(with_keys=True)
            for key in call_while_answering(node.inspect, request, CALL_TIMEOUT, self.probe).keys:
                self.show(cli.printable(key))

    def do_save(self, text: str) -> None:
        key, rest = split_key(text)
        if not key or not rest:
            return self.fail('save needs a key and a text: save "some key" some text')
        if self.need_node():
            request = protobuf.SaveRequest(key=key, text=rest)
            self._operate("save", request, CALL_TIMEOUT + slow_link_time(request.ByteSize()))

    def do_remove(self, text: str) -> None:
        self.ask("remove", text, "is removed from")

    def do_find(self, text: str) -> None:
        self.ask("find", text)

    def do_get(self, text: str) -> None:
        self.ask("get", text)

    def ask(self, method: str, text: str, done: str = "is saved in"):
        """Call a method that takes nothing but a key, and print the result."""
        key, rest = split_key(text)
        if key and text.startswith(key):  # without quotes, all of the line is the key
            key, rest = text.strip(), ""
        if not key or rest:
            return self.fail(f'{method} needs one key: {method} "some key"')
        if self.need_node():
            self._operate(method, protobuf.KeyRequest(key=key), CALL_TIMEOUT, done)

    def _operate(self, method: str, request, timeout: float, done: str = "is saved in"):
        """Have the node carry out an operation, and print the result."""
        call = partial(self._call, method, request, timeout)

        def tell(reply):
            self.tell(reply, request.key, done)
            if reply.success and method == "get":
                self.show(cli.printable(reply.text))

        def tell_later(work: Future) -> None:
            try:
                tell(work.result())
            except grpc.RpcError as error:
                self.fail(describe(error, self.address))

        if not self.pipeline:
            return tell(_retry_while_busy(call))
        self._overlapping = self._overlapping or Overlapping(self.address)
        self.then(self._overlapping.begin(method, request, timeout, call), tell_later)

    def _call(self, method: str, request, timeout: float):
        """Make a unary call; one that may carry a large value lasts while the node answers."""
        if method == "save" and len(request.key) + len(request.text) > BULK_SIZE:
            with rpc.open_channel(self.address, *BULK_OPTIONS) as bulk:
                save = services.NodeServiceStub(bulk).save
                return call_while_answering(save, request, CALL_TIMEOUT, self.probe)
        if method == "get":
            return call_while_answering(self.node.get, request, CALL_TIMEOUT, self.probe)
        return getattr(self.node, method)(request, timeout=timeout)

    def need_node(self):
        """Return the node to ask, or say that there is none."""
        if not self.node:
            found = "Connected to the registry only" if self.registry else "Not connected to a node"
            self.fail(f"{found}: connect <ip:port> of a node comes first")
        return self.node

    def tell(self, reply, key: str, done: str = "is saved in") -> None:
        """Show a result as the assignment has it."""
        if reply.success:
            self.show(cli.printable(f"True, {key} {done} node {reply.node_id}"))
        else:
            self.fail(cli.printable(f"False, {reply.message}"))


def _greet(method: Callable, deadline: float) -> None:
    """Make a first call. The connection must come soon, and the reply by the deadline."""

    def call(request, timeout: float):
        return method(request, timeout=max(0.0, deadline - time.monotonic()))

    contact.insist(call, protobuf.Empty(), CONNECT_TIMEOUT, unless_slow=True)


def _retry_while_busy(call):
    """Make a call, and repeat it while the node is busy; see serving/overload.py."""
    began, pauses = time.monotonic(), None
    while True:
        try:
            return call()
        except grpc.RpcError as error:
            if not may_retry(error):
                raise
        pauses = pauses or back_off(time.monotonic() - began)  # That tells how long the queue is.
        time.sleep(next(pauses))


def info_line(address: str) -> str:
    """Ask a node where it stands and how many keys it has; return a line."""
    with rpc.open_channel(address) as channel:
        node = services.NodeServiceStub(channel)
        state = contact.insist(node.inspect, protobuf.Inspection(with_counts=True), CONNECT_TIMEOUT)
    return (
        f"{state.id}: {address}, {state.own_keys} keys, {state.replicas} replicas, "
        f"predecessor {state.predecessor.id}, epoch {state.epoch}"
    )


def split_key(text: str) -> tuple[str, str]:
    """Split a line into a key, in double quotes or one word, and what follows it as it stands.

    The key is "" if there is none, or if it begins with a quote that does not end it.
    """
    match = KEY_AND_REST.fullmatch(text.strip())
    if not match:
        return "", ""
    quoted, word, rest = match.groups(default="")
    return quoted or word, rest


def describe(error: grpc.RpcError, address: str) -> str:
    """Return what went wrong with a call, in one line."""
    details = " ".join((error.details() or "").split())
    if error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
        return f"{address} does not answer"
    if error.code() == grpc.StatusCode.UNAVAILABLE and "owner" not in details:
        return f"{address} is unavailable"
    if error.code() == grpc.StatusCode.UNIMPLEMENTED:
        return rpc.lacks_call(address, "chord.proto")
    return cli.printable(f"{address} says: {details}")


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser(
        "Save, find and remove keys in a Chord ring; `help` lists the commands.", ""
    )
    shell.add_commands(parser)
    pipeline.add_option(parser, "commands on one key keep their order")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    return Client(args.pipeline).run(args.commands)


if __name__ == "__main__":
    cli.run(main)
