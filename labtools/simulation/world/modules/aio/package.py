"""The packages `asyncio` and `grpc.aio` of a process."""

import asyncio
from collections.abc import Callable
from types import ModuleType
from typing import Any

import grpc.aio

from labtools.simulation.world.modules.aio import grpc_client, grpc_server
from labtools.simulation.world.modules.aio.loop import loop_class
from labtools.simulation.world.modules.aio.tasks import HeldLock
from labtools.simulation.world.modules.overlays import guarded, ignore, picked
from labtools.simulation.world.modules.pools import WatchedFuture


def _modules(names: str) -> set[str]:
    return {f"asyncio.{name}" for name in names.split()}


# These have state, or use threads or the clock, so their source runs in each process.
RUN_AGAIN = {
    "asyncio",
    *_modules("base_events events futures locks log mixins queues runners"),
    *_modules("taskgroups tasks threads timeouts"),
}
# These only compute. All others are for sockets and processes, and are refused.
HARMLESS = _modules("base_futures base_tasks constants coroutines exceptions format_helpers")
HARMLESS |= _modules("protocols transports")
OF_THE_PLATFORM = _modules("unix_events windows_events")
_PLAIN_GRPC = "Call Metadata RpcContext ServerInterceptor ServicerContext UnaryUnaryCall"


def complete(module: ModuleType) -> None:
    """Add to one of `RUN_AGAIN` what the findings need, before any other module has seen it."""
    names = vars(module)
    if module.__name__ == "asyncio.futures":
        future = type("Future", (WatchedFuture, module.Future), {})
        names.update(Future=future, _PyFuture=future)  # The second is the base of `Task`.
    elif module.__name__ == "asyncio.locks":
        names["Lock"] = type("Lock", (HeldLock, module.Lock), {})


def platform_module(real: ModuleType, load: Callable[[str], Any]) -> ModuleType:
    """Return one of `OF_THE_PLATFORM`, in which each loop is ours, and each policy makes ours."""
    loop = loop_class(load("asyncio.base_events"))
    simulated: dict[str, object] = {}
    for name, kind in vars(real).items():
        if not isinstance(kind, type):
            continue
        if issubclass(kind, asyncio.BaseEventLoop):
            simulated[name] = loop
        elif hasattr(kind, "_loop_factory"):
            policy = getattr(load("asyncio.events"), kind.__bases__[0].__name__)
            simulated[name] = type(name, (policy,), {"_loop_factory": loop})
    return guarded(real, simulated)


def grpc_module() -> ModuleType:
    simulated = {
        "Channel": grpc_client.Channel,
        "Server": grpc_server.Server,
        "init_grpc_aio": ignore,
        "insecure_channel": grpc_client.Channel,
        "server": grpc_server.Server,
    }
    return guarded(grpc.aio, picked(grpc.aio, _PLAIN_GRPC) | simulated)
