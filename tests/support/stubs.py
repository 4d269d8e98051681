"""The stubs of a full lab's .proto, for tests that call its servers or imitate them."""

import importlib
from pathlib import Path
from types import ModuleType

from tests.support.harness import load


def compile_proto(proto: Path) -> tuple[ModuleType, ModuleType]:
    """Return (messages, services): the two stubs, compiled as the lab's scripts compile them."""
    load(proto.parent / "network/rpc.py")  # It sets gRPC's variables before a stub imports gRPC.
    proto_stubs = load(proto.parent / "network/proto_stubs.py")
    with proto_stubs.up_to_date(proto.name):
        messages = importlib.import_module(f"{proto.stem}_pb2")
        services = importlib.import_module(f"{proto.stem}_pb2_grpc")
    return messages, services
