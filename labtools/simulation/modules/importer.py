"""The `import` of a simulated process. Each process has its own copy of the program's modules."""

import builtins
import functools
import importlib
import importlib.util
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

import grpc

from labtools.simulation.modules import clocks, grpc_client, randomness, system, threads
from labtools.simulation.modules.grpc_server import Server
from labtools.simulation.modules.overlays import Identified, changed, guarded, picked, refused
from labtools.simulation.modules.pools import executor_module
from labtools.simulation.process import Process
from labtools.simulation.scheduler import running

# Modules of the standard library whose own source runs in each process, on the simulated ones.
_RUN_AGAIN = {"logging", "logging.config", "logging.handlers", "secrets", "timeit"}
# So does that of these. But they keep no state, so once is enough for all processes and runs.
_RUN_ONCE = {"concurrent", "concurrent.futures", "concurrent.futures._base", "queue", "sched"}
_IN_C = {"_queue", "_interpreters"}  # Without these, the modules above use Python.
# Whatever a program calls in these would wait in real time, or reach outside.
_REFUSED = {
    *("_thread", "asyncio", "concurrent", "ctypes", "fcntl", "mmap", "msvcrt"),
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


class Importer:
    """Loads the modules of one process, and runs its script."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._program = process.around.program
        self._folder = process.around.folder
        self._path = [str((self._folder / self._program.script).parent)]  # its sys.path
        self._loaded: dict[str, ModuleType] = {}
        self._loaded["builtins"] = changed(builtins, {})
        self._builtins = vars(self._loaded["builtins"])
        self._builtins |= process.hooks()
        self._builtins |= {
            "__import__": self._import,
            "__build_class__": _build_class,
            "id": lambda thing: running().process.identity(thing),
            "input": system.wait_for_ever,
            "open": system.open_file,
            "exit": sys.exit,  # The usual two close the real stdin.
            "quit": sys.exit,
        }
        self._simulated: dict[str, Callable[[], ModuleType]] = {
            "atexit": system.atexit_module,
            "concurrent.futures.thread": lambda: executor_module(self.load("concurrent.futures")),
            "datetime": clocks.datetime_module,
            "grpc": _grpc_module,
            "grpc._channel": _grpc_errors,
            "grpc._utilities": lambda: self._real("grpc._utilities"),  # for generated code
            "importlib": self._importlib_module,
            "multiprocessing": lambda: system.multiprocessing_module(self.load),
            "os": lambda: system.os_module(process),
            "pdb": self._pdb_module,
            "random": randomness.random_module,
            "signal": system.signal_module,
            "socket": system.socket_module,
            "sys": lambda: system.sys_module(process, self._path),
            "threading": threads.threading_module,
            "time": clocks.time_module,
            "uuid": randomness.uuid_module,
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
        if level:
            name = importlib.util.resolve_name("." * level + name, (globals or {})["__package__"])
        module = self.load(name)
        if not fromlist:
            return self.load(name.partition(".")[0])
        for item in fromlist if hasattr(module, "__path__") else ():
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
        if name not in self._loaded:  # Its package may just have loaded it.
            self._loaded[name] = self._make(name, parent)
            if parent:
                setattr(parent, last, self._loaded[name])
        return self._loaded[name]

    def _make(self, name: str, parent: ModuleType | None) -> ModuleType:
        top = name.partition(".")[0]
        if file := self._own_file(name, parent):
            return self._run_own(name, file)
        if name in self._simulated:
            return self._simulated[name]()
        if name in _RUN_AGAIN:
            return self._run_again(name)
        if name in _RUN_ONCE:
            if name not in self._program.libraries:
                self._program.libraries[name] = self._run_again(name)
            return changed(self._program.libraries[name], {})
        if name in _IN_C or top in self._process.own_modules:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        is_known = top in sys.stdlib_module_names or top in _HARMLESS_PACKAGES
        real = self._real(name)
        return real if is_known and top not in _REFUSED else guarded(real, {})

    # The program's own modules

    def _own_file(self, name: str, parent: ModuleType | None) -> str | None:
        """Return the file of one of the program's modules, or the folder of a plain package."""
        if name in sys.builtin_module_names:
            return None
        if parent and parent.__name__ not in self._process.own_modules:
            return None
        for entry in getattr(parent, "__path__", []) if parent else self._path:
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
        if self._program.has(file) and file not in self._program.messages:
            self._execute(self._program.code(file), module)
        if file.endswith("_pb2.py"):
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

    def _execute(self, code: CodeType, module: ModuleType) -> None:
        try:
            exec(code, vars(module))
        except ImportError:  # The program may catch it, and try again with another path.
            self._loaded.pop(module.__name__, None)
            raise

    # Libraries

    def _real(self, name: str) -> ModuleType:
        with self._process.around.unguarded():
            return importlib.import_module(name)

    def _run_again(self, name: str) -> ModuleType:
        real = self._real(name)
        module = self._new_module(name, Path(str(real.__file__)))
        self._loaded[name] = module
        self._execute(_code_of(real), module)
        if name == "concurrent.futures":  # It would load these two on first use.
            vars(module).update(picked(self.load(f"{name}.thread"), "ThreadPoolExecutor"))
            vars(module).update(ProcessPoolExecutor=refused("ProcessPoolExecutor"))
        return module

    def _importlib_module(self) -> ModuleType:
        def import_module(name: str, package: str | None = None) -> ModuleType:
            return self.load(importlib.util.resolve_name(name, package))

        return changed(importlib, {"import_module": import_module})

    def _pdb_module(self) -> ModuleType:
        return guarded(self._real("pdb"), {"set_trace": breakpoint})


def _has(package: ModuleType, name: str) -> bool:
    """From Python 3.15 on, `hasattr` alone could load the real submodule of a lazy import."""
    names = vars(package)
    return name in names or ("__getattr__" in names and hasattr(package, name))


@functools.cache
def _code_of(module: ModuleType) -> CodeType:
    return module.__loader__.get_code(module.__name__)  # type: ignore[union-attr]


def _build_class(body: Callable[..., Any], name: str, *bases: Any, **options: Any) -> Any:
    if not bases or (len(bases) == 1 and bases[0] is object):
        bases = (Identified,)
    return builtins.__build_class__(body, name, *bases, **options)


def _grpc_module() -> ModuleType:
    simulated = {
        "Channel": grpc_client.Channel,
        "Server": Server,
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
