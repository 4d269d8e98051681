"""Use the cluster of config.conf as one store, whichever server leads: python3 client.py"""

import itertools
import random
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as rpc

TIMEOUT = 3  # s for a call
RETRY_TIME = 10  # s for all tries of a request
OPTIONS = [("grpc.enable_http_proxy", 0)]  # By default gRPC sends every call to $http_proxy.
USAGE = "setval KEY VALUE, getval KEY, cas KEY EXPECTED VALUE (- is absent), count KEY N or quit"


class Store:
    def __init__(self, addresses: list[str]) -> None:
        self.addresses = itertools.cycle(addresses)
        self.address = next(self.addresses)
        self.id, self.sequence = random.randrange(1, 2**63), 0

    def call(self, name: str, request: Any, flag: str) -> Any:
        """Send the same request to one server after another, until a reply has this flag."""
        deadline = time.monotonic() + RETRY_TIME
        while time.monotonic() < deadline:
            with suppress(grpc.RpcError), grpc.insecure_channel(self.address, OPTIONS) as channel:
                reply = getattr(rpc.RaftStub(channel), name)(request, TIMEOUT)
                if getattr(reply, flag):
                    return reply
            self.address = next(self.addresses)
            time.sleep(0.05)
        raise TimeoutError(f"No reply to {name} had `{flag}` within {RETRY_TIME} s")

    def write(self, name: str, request: Any) -> Any:
        self.sequence += 1
        request.client_id, request.sequence = self.id, self.sequence
        return self.call(name, request, "success")

    def get(self, key: str) -> str | None:
        reply = self.call("GetVal", pb.GetValRequest(key=key), "confirmed")
        return reply.value if reply.success else None

    def compare_and_set(self, key: str, expected: str | None, value: str | None) -> bool:
        request = pb.CompareAndSetRequest(key=key, expected=expected, value=value)
        return bool(self.write("CompareAndSet", request).swapped)

    def increment(self, key: str) -> int:
        while True:
            old = self.get(key)
            new = int(old or 0) + 1
            if self.compare_and_set(key, old, str(new)):
                return new


def run(store: Store, words: list[str]) -> None:
    match words:
        case ["setval", key, value]:
            print(store.write("SetVal", pb.SetValRequest(key=key, value=value)).success)
        case ["getval", key]:
            print(store.get(key))
        case ["cas", key, *values] if len(values) == 2:
            print(store.compare_and_set(key, *(None if it == "-" else it for it in values)))
        case ["count", key, times] if times.isdecimal():
            for _ in range(int(times)):
                print(store.increment(key))
        case [_, *_]:
            print("Commands:", USAGE)


def main() -> None:
    lines = Path("config.conf").read_text("utf-8-sig", "replace").splitlines()
    rows = [words for line in lines if (words := line.partition("#")[0].split())]
    store = Store([f"{host}:{port}" for _, host, port in rows])
    with suppress(KeyboardInterrupt, EOFError):
        while (words := input("> ").split()) != ["quit"]:
            try:
                run(store, words)
            except (TimeoutError, ValueError) as error:  # ValueError: a counter is no number
                print(error)


if __name__ == "__main__":
    main()
