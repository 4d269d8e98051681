"""Talk to the registry or to any node of a Chord ring: python3 Client.py

The client knows nothing of ids and fingers. The node that it is connected to finds a key's owner.
"""

from contextlib import suppress

import chord_pb2 as pb
import chord_pb2_grpc as rpc
import grpc

TIMEOUT = 3  # s for a call
OPTIONS = [("grpc.enable_http_proxy", 0)]  # By default gRPC sends every call to $http_proxy.
USAGE = 'connect HOST:PORT, get_info, save "KEY" TEXT, find KEY, get KEY, remove KEY, quit'


class Client:
    def __init__(self) -> None:
        self.registry: rpc.RegistryServiceStub | None = None
        self.node: rpc.NodeServiceStub | None = None

    def connect(self, address: str) -> None:
        self.registry = self.node = None
        channel = grpc.insecure_channel(address, OPTIONS)
        registry, node = rpc.RegistryServiceStub(channel), rpc.NodeServiceStub(channel)
        # Milestone 1: find out by a call which of the two is there; keep it, and say so (R5).
        try:
            registry.get_chord_info(pb.Empty(), TIMEOUT)
            self.registry = registry
        except grpc.RpcError:
            node.get_finger_table(pb.Empty(), TIMEOUT)
            self.node = node
        print("Connected to", "Registry" if self.registry else "Node")
        # End.

    def run(self, command: str, rest: str) -> None:
        if command == "connect" and rest:
            self.connect(rest)
        elif command == "get_info" and self.registry:
            # Milestone 1: print a line for each node of the ring (R8).
            for node in self.registry.get_chord_info(pb.Empty(), TIMEOUT).nodes:
                print(f"{node.id}: {node.address}")
            # End.
        elif command == "get_info" and self.node:
            # Milestone 2: print the node's id and its finger table (R8).
            table = self.node.get_finger_table(pb.Empty(), TIMEOUT)
            print(f"Node id: {table.id}\nFinger table:")
            for node in table.finger_table:
                print(f"{node.id}: {node.address}")
            # End.
        elif command == "save" and self.node and rest.startswith('"') and '" ' in rest[1:]:
            # Milestone 3: split `rest` into key and text, call save, and show the result (R12).
            key, text = rest[1:].split('" ', 1)
            show(self.node.save(pb.SaveRequest(key=key, text=text), TIMEOUT), f"{key} is saved in")
            # End.
        elif command in ("find", "get", "remove") and self.node and rest:
            # Milestone 3: make the call of this name, and show the result (R12).
            key = rest.removeprefix('"').removesuffix('"')
            result = getattr(self.node, command)(pb.KeyRequest(key=key), TIMEOUT)
            show(result, f"{key} is removed from" if command == "remove" else f"{key} is saved in")
            # End.
        elif command:
            print(f"Commands: {USAGE}. Those with a KEY need a connection to a node.")


def show(result: pb.Result, what: str) -> None:
    # Milestone 3: print True, what was done, the owner and any text; or False and why (R12).
    print(f"True, {what} node {result.node_id}" if result.success else f"False, {result.message}")
    if result.text:
        print(result.text)
    # End.


def main() -> None:
    client = Client()
    with suppress(KeyboardInterrupt, EOFError):
        while (line := input("> ").strip()) != "quit":
            command, _, rest = line.partition(" ")
            try:
                client.run(command, rest.strip())
            except grpc.RpcError as error:
                print(f"The call failed with {error.code().name}: {error.details()}")


if __name__ == "__main__":
    main()
