"""The `import` of a simulated process. Each process has its own copy of the program's modules."""

import builtins
import concurrent
import contextlib
import importlib
import importlib.util
import math
import os
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any, NoReturn

import grpc

from labtools.simulation.world.modules import (
    clocks,
    databases,
    file_locks,
    grpc_client,
    libraries,
    randomness,
    sockets,
    system,
    threads,
)
from labtools.simulation.world.modules.aio import package as aio
from labtools.simulation.world.modules.aio.sockets import streams_module
from labtools.simulation.world.modules.grpc_server import Server
from labtools.simulation.world.modules.lazy_imports import LazyName, has_alias
from labtools.simulation.world.modules.overlays import changed, guarded, identity, picked
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Task, Waiters, running

# Modules of the standard library whose own source runs in each process, on the simulated ones.
_RUN_AGAIN = {"logging", "logging.config", "logging.handlers", "secrets", "tempfile", "timeit"}
# Whatever else a program calls in these would wait in real time, or reach outside.
_REFUSED = {
    *("_interpchannels", "_interpqueues", "_interpreters", "_remote_debugging"),
    *("asyncio", "concurrent", "ctypes", "mmap", "msvcrt"),
    *("multiprocessing", "nt", "posix", "runpy", "select", "selectors", "subprocess"),
}
_HARMLESS_PACKAGES = {"colorama", "google", "termcolor", "typing_extensions", "yaml"}
_PLAIN_GRPC = """
    Call CallCredentials ClientCallDetails Compression ChannelConnectivity Future GenericRpcHandler
    HandlerCallDetails RpcContext RpcMethodHandler ServerInterceptor ServicerContext Status
    StatusCode UnaryUnaryClientInterceptor UnaryUnaryMultiCallable intercept_channel
    method_handlers_generic_handler stream_stream_rpc_method_handler
    stream_unary_rpc_method_handler unary_stream_rpc_method_handler unary_unary_rpc_method_handler
"""


class _Import:
    """Python's import lock: other threads wait until a module is complete."""

    wanted = "the end of an import"
    is_certain = True
    taken = math.inf

    def __init__(self, task: Task) -> None:
        self._task = task
        self._waiters = Waiters()

    def holders(self) -> list[Task]:
        return [self._task]

    def can_be_awaited(self) -> bool:
        """Return False for a circular import, which gets the module as it is so far."""
        task = self._task
        while isinstance(task.obstacle, _Import):
            task = task.obstacle._task
        return task is not running()

    def wait(self) -> None:
        self._waiters.wait(obstacle=self)

    def end(self) -> None:
        self._waiters.wake_all()


class Importer:
    """Loads the modules of one process, and runs its script."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._program = process.program
        self._folder = process.around.folder
        own = {
            "__import__": self._import,
            "__lazy_import__": self._lazy_import,
            "__build_class__": libraries.build_class,
            "id": identity,
            "input": system.wait_for_ever,
            "open": system.open_file,
            "exit": system.leave,
            "quit": system.leave,
        }
        self._sys = system.sys_module(process)
        self._loaded = {"builtins": changed(builtins, own), "sys": self._sys}
        self._imports: dict[str, _Import] = {}  # that have begun and not ended
        self._lazy_submodules: dict[str, set[str]] = {}  # by package, as `lazy import a.b` names it
        process.import_module = self.load
        self._builtins = vars(self._loaded["builtins"])
        self._builtins |= process.hooks()
        self._simulated: dict[str, Callable[[], ModuleType]] = {
            "_thread": threads.low_level_module,
            "_asyncio": _without_accelerator,
            "asyncio.streams": streams_module,
            "atexit": system.atexit_module,
            "concurrent": lambda: guarded(concurrent, {"futures": self._futures()}),
            "concurrent.futures": self._futures,
            "concurrent.futures._base": lambda: self._shared("concurrent.futures._base"),
            "concurrent.futures.thread": self._thread_pools,
            "datetime": clocks.datetime_module,
            "faulthandler": system.faulthandler_module,
            "fcntl": lambda: file_locks.fcntl_module(self._real("fcntl")),
            "grpc": _grpc_module,
            "grpc.aio": aio.grpc_module,
            "grpc.experimental.aio": aio.grpc_module,
            "grpc._channel": _grpc_errors,
            "grpc._utilities": lambda: self._real("grpc._utilities"),  # for generated code
            "importlib": self._importlib_module,
            "io": system.io_module,
            "multiprocessing": lambda: system.multiprocessing_module(self.load),
            "os": lambda: system.os_module(process),
            "pdb": self._pdb_module,
            "queue": lambda: self._shared("queue"),
            "random": randomness.random_module,
            "sched": lambda: self._shared("sched"),
            "signal": system.signal_module,
            "socket": sockets.socket_module,
            "sqlite3": lambda: databases.sqlite_module(self._real("sqlite3")),
            "threading": threads.threading_module,
            "time": clocks.time_module,
            "uuid": lambda: randomness.uuid_module(self._builtins),
        }

    def run_script(self) -> None:
        self._run_own("__main__", self._program.script)

    def _import(
        self,
        name: str,
        globals: dict[str, Any] | None = None,
        locals: object = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> ModuleType:
        name = _absolute(name, globals, level)
        module = self.load(name)
        if not fromlist:
            return self.load(name.partition(".")[0])
        if hasattr(module, "__path__"):
            for item in fromlist:
                if item != "*" and not _has(module, item):
                    self._load_if_there(f"{name}.{item}")
        return module

    def _load_if_there(self, name: str) -> None:
        try:
            self.load(name)
        except ModuleNotFoundError as error:
            if error.name != name:
                raise

    def load(self, name: str) -> ModuleType:
        package, _, last = name.rpartition(".")
        parent = self.load(package) if package and name not in self._loaded else None
        while name in self._imports and self._imports[name].can_be_awaited():
            self._imports[name].wait()
        if name in self._loaded:  # Its package may just have loaded it.
            return self._loaded[name]
        self._imports[name] = _Import(running())
        try:
            self._loaded[name] = self._make(name, parent)
        except BaseException:  # The program may catch it, and try again.
            self._loaded.pop(name, None)
            raise
        finally:
            self._imports.pop(name).end()
        if parent:
            setattr(parent, last, self._loaded[name])
        return self._loaded[name]

    def _make(self, name: str, parent: ModuleType | None) -> ModuleType:
        top = name.partition(".")[0]
        if file := self._own_file(name, parent):
            return self._run_own(name, file)
        if name in self._simulated:
            return self._simulated[name]()
        if name in _RUN_AGAIN or name in aio.RUN_AGAIN:
            return self._run_again(name, parent)
        if name in aio.OF_THE_PLATFORM:
            return aio.platform_module(self._real(name), self.load)
        if top in self._process.own_modules:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        is_known = top in sys.stdlib_module_names or top in _HARMLESS_PACKAGES
        real = self._real(name)
        is_harmless = (is_known and top not in _REFUSED) or name in aio.HARMLESS
        return real if is_harmless else guarded(real, {})

    # Lazy imports

    def _lazy_import(
        self,
        name: str,
        globals: dict[str, Any] | None = None,
        locals: object = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> object:
        """Return a placeholder, or an object from which the statement takes its placeholders."""
        caller = sys._getframe(1)
        name = _absolute(name, globals, level)
        namespace = caller.f_globals
        if fromlist:
            members = SimpleNamespace()
            for item in fromlist:
                load_member = partial(self._member, name, item, namespace)
                setattr(members, item, LazyName(namespace, load_member).placeholder)
            return members
        top, *parts = name.split(".")
        if parts:
            self._declare_submodule(name)
        if parts and has_alias(caller):
            target = LazyName(namespace, partial(self.load, name)).placeholder
            for part in reversed(parts):
                target = SimpleNamespace({part: target})
            return target
        return LazyName(namespace, partial(self.load, top)).placeholder

    def _member(self, name: str, item: str, importing: dict[str, Any]) -> object:
        """Return what `from name import item` gives to the module with these globals."""
        submodule = f"{name}.{item}"
        module = self.load(name)
        if vars(module) is importing and self._own_file(submodule, module):
            return self.load(submodule)  # The package's attribute is the placeholder itself.
        imported: dict[str, object] = {}
        exec(f"from {name} import {item}", {"__builtins__": self._builtins}, imported)
        return imported[item]

    def _declare_submodule(self, name: str) -> None:
        """Make it an attribute of its package, whichever statement binds the package's name."""
        top = name.partition(".")[0]
        if top not in self._process.own_modules and not self._own_file(top, None):
            # A library's package may be the real one, which must keep no placeholder of a process.
            with contextlib.suppress(ImportError):
                self.load(name)
        while "." in name:
            name, _, last = name.rpartition(".")
            self._lazy_submodules.setdefault(name, set()).add(last)
            if name in self._process.own_modules:
                self._bind_lazy_submodules(name)

    def _bind_lazy_submodules(self, package: str) -> None:
        namespace = vars(self._process.own_modules[package])
        for last in sorted(self._lazy_submodules.pop(package, ())):
            submodule = LazyName(namespace, partial(self.load, f"{package}.{last}"))
            namespace.setdefault(last, submodule.placeholder)

    # The program's own modules

    def _own_file(self, name: str, parent: ModuleType | None) -> str | None:
        """Return the file of one of the program's modules, or the folder of a plain package."""
        if name in sys.builtin_module_names:
            return None
        if parent and parent.__name__ not in self._process.own_modules:
            return None
        search_path = getattr(parent, "__path__", []) if parent else self._sys.path
        for entry in search_path:
            path = os.path.join(os.path.abspath(entry), name.rpartition(".")[2])
            stem = path.removeprefix(f"{self._folder}{os.sep}").replace(os.sep, "/")
            for file in f"{stem}/__init__.py", f"{stem}.py":
                if self._program.has(file):
                    return file
            is_taken = name in sys.stdlib_module_names or name in ("grpc", *_HARMLESS_PACKAGES)
            if stem in self._program.folders and not is_taken:
                return stem
        return None

    def _run_own(self, name: str, file: str) -> ModuleType:
        module = self._program.messages.get(file) or self._new_module(name, self._folder / file)
        self._loaded[name] = module
        self._process.own_modules[name] = module
        sys.modules[name] = module
        self._bind_lazy_submodules(name)
        if self._program.has(file) and file not in self._program.messages:
            exec(self._program.code(file), vars(module))
        if file.endswith("_pb2.py"):
            vars(module).pop("__builtins__", None)  # It would keep this whole run alive.
            self._program.messages[file] = module
        return module

    def _new_module(self, name: str, path: Path) -> ModuleType:
        module = ModuleType(name)
        module.__package__ = name.rpartition(".")[0]
        module.__file__ = str(path)
        if path.name == "__init__.py" or path.suffix != ".py":
            module.__package__ = name
            module.__path__ = [str(path.parent if path.suffix == ".py" else path)]
        vars(module)["__builtins__"] = self._builtins
        return module

    # Libraries

    def _real(self, name: str) -> ModuleType:
        with self._process.around.unguarded():
            return importlib.import_module(name)

    def _run_again(self, name: str, parent: ModuleType | None) -> ModuleType:
        real = self._real(name)
        module = self._new_module(name, Path(str(real.__file__)))
        self._loaded[name] = module
        if parent:  # Otherwise a circular import would get the real module from `sys.modules`.
            setattr(parent, name.rpartition(".")[2], module)
        exec(libraries.code_of(name), vars(module))
        aio.complete(module)
        return module

    def _shared(self, name: str) -> ModuleType:
        with self._process.around.unguarded():
            return changed(libraries.shared(name), {})

    def _futures(self) -> ModuleType:
        with self._process.around.unguarded():
            return libraries.futures_module()

    def _thread_pools(self) -> ModuleType:
        pools = picked(self._futures(), "ThreadPoolExecutor")
        return guarded(self._real("concurrent.futures.thread"), pools)

    def _importlib_module(self) -> ModuleType:
        def import_module(name: str, package: str | None = None) -> ModuleType:
            return self.load(importlib.util.resolve_name(name, package))

        return changed(importlib, {"import_module": import_module, "__import__": self._import})

    def _pdb_module(self) -> ModuleType:
        return guarded(self._real("pdb"), {"set_trace": breakpoint})


def _absolute(name: str, globals: dict[str, Any] | None, level: int) -> str:
    if not level:
        return name
    return importlib.util.resolve_name("." * level + name, (globals or {})["__package__"])


def _has(package: ModuleType, name: str) -> bool:
    """`hasattr` would load a real submodule that any real code has imported lazily."""
    names = vars(package)
    if name in names or "__getattr__" not in names:
        return name in names
    try:
        names["__getattr__"](name)
    except AttributeError:
        return False
    return True


def _without_accelerator() -> NoReturn:
    """Let asyncio use its Python source. Its part in C knows only the one real thread."""
    raise ModuleNotFoundError("No module named '_asyncio'", name="_asyncio")


def _grpc_module() -> ModuleType:
    simulated = {
        "Channel": grpc_client.Channel,
        "Server": Server,
        "aio": aio.grpc_module(),
        "channel_ready_future": grpc_client.ReadyFuture,
        "insecure_channel": grpc_client.Channel,
        "server": Server,
        "_channel": _grpc_errors(),
    }
    return guarded(grpc, picked(grpc, _PLAIN_GRPC) | simulated)


def _grpc_errors() -> ModuleType:
    """Return the private names that programs copy from stack traces into their `except`."""
    module = ModuleType("grpc._channel")
    names = "_InactiveRpcError", "_MultiThreadedRendezvous", "_Rendezvous"
    vars(module).update(dict.fromkeys(names, grpc_client.Call))
    return module
