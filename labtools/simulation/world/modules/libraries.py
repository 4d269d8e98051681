"""Modules of the standard library whose own source runs on the simulated threads and clocks.

These keep no state, so each is loaded once for all processes and runs.
"""

import builtins
import concurrent.futures
import functools
import importlib
from collections.abc import Callable
from types import CodeType, ModuleType
from typing import Any

from labtools.simulation.world.modules.clocks import time_module
from labtools.simulation.world.modules.overlays import Identified, guarded, identity, picked
from labtools.simulation.world.modules.pools import future_classes
from labtools.simulation.world.modules.threads import threading_module


@functools.cache
def code_of(name: str) -> CodeType:
    return importlib.import_module(name).__loader__.get_code(name)  # type: ignore[union-attr]


@functools.cache
def shared(name: str) -> ModuleType:
    module = ModuleType(name)
    own = {
        "__import__": _import,
        "__lazy_import__": _import,
        "__build_class__": build_class,
        "id": identity,
    }
    vars(module)["__builtins__"] = vars(builtins) | own
    exec(code_of(name), vars(module))
    return module


def _import(name: str, *arguments: Any, **options: Any) -> ModuleType:
    if name == "_queue":  # Without this part in C, `queue` uses Python.
        raise ImportError(name)
    simulated = {"threading": threading_module, "time": time_module}
    return simulated[name]() if name in simulated else __import__(name, *arguments, **options)


@functools.cache
def futures_names() -> dict[str, object]:
    """Return what `concurrent.futures` offers. Its real pool needs private parts of `threading`."""
    base = shared(concurrent.futures.Future.__module__)
    names = picked(base, " ".join(concurrent.futures.__all__))
    return names | future_classes(base) | {"_base": base}


def futures_module() -> ModuleType:
    return guarded(concurrent.futures, futures_names())


def build_class(body: Callable[..., Any], name: str, *bases: Any, **options: Any) -> Any:
    """The `class` statement, for instances whose hash does not depend on their address."""
    kinds = [getattr(base, "__origin__", base) for base in bases]  # as of Generic[T]
    if all(map(_hashes_by_address, kinds)):
        bases = (*(base for base in bases if base is not object), Identified)
    return builtins.__build_class__(body, name, *bases, **options)


def _hashes_by_address(kind: object) -> bool:
    is_plain = isinstance(kind, type) and not issubclass(kind, type) and kind.__name__ != "Protocol"
    return is_plain and kind.__hash__ is object.__hash__
