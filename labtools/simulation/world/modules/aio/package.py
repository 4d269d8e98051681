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
from labtools.simulation.world.scheduler import running_or_none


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
    """Add to a module whose source has run again what it lacks, before any other has seen it."""
    names = vars(module)
    if module.__name__ == "asyncio.futures":
        future = type("Future", (WatchedFuture, module.Future), {})
        names.update(Future=future, _PyFuture=future)  # The second is the base of `Task`.
    elif module.__name__ == "asyncio.locks":
        names["Lock"] = type("Lock", (HeldLock, module.Lock), {})
    elif module.__name__ == "logging":
        _name_tasks_in_records(module)


def _name_tasks_in_records(logging: ModuleType) -> None:
    """`logging` takes asyncio from `sys.modules`, and the real one knows no task of a process."""
    initialize = logging.LogRecord.__init__

    def initialize_with_task(record: Any, *arguments: Any, **options: Any) -> None:
        initialize(record, *arguments, **options)
        thread = running_or_none()
        if thread and thread.loop and logging.logAsyncioTasks:
            task = thread.process.import_module("asyncio").current_task(thread.loop)
            record.taskName = task.get_name() if task else None

    logging.LogRecord.__init__ = initialize_with_task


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
