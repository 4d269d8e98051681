"""The modules `random` and `uuid`. The run's seed replaces only the operating system's entropy."""

import random
import uuid
from types import FunctionType, ModuleType
from typing import Any

from labtools.simulation.world.modules.overlays import changed, refusals
from labtools.simulation.world.scheduler import running

_FUNCTIONS = [name for name in random.__all__ if hasattr(random.Random, name)]
_NODE = 0x02_00_00_00_00_01  # the address of the network card


def urandom(size: int) -> bytes:
    return running().process.entropy.randbytes(size)


class _Random(random.Random):
    def seed(self, a: Any = None, version: int = 2) -> None:
        super().seed(urandom(16) if a is None else a, version)


class _SystemRandom(_Random):
    getstate = random.SystemRandom.getstate  # Both raise an error.
    setstate = random.SystemRandom.setstate

    def seed(self, *arguments: Any, **options: Any) -> None:
        super().seed()

    def getrandbits(self, k: int) -> int:  # Here it may be given by name.
        return super().getrandbits(k)


def random_module() -> ModuleType:
    shared = _Random()
    functions = {name: getattr(shared, name) for name in _FUNCTIONS}
    classes = {"Random": _Random, "SystemRandom": _SystemRandom}
    return changed(random, functions | classes | refusals(random, "main"))


def uuid_module(builtins: dict[str, Any]) -> ModuleType:
    """Return the real functions, on the clock and the entropy of the process with these builtins.

    The class `UUID` stays the real one, which `pickle` requires.
    """
    load = builtins["__import__"]
    replacements = {
        "__builtins__": builtins,
        "os": load("os"),
        "time": load("time"),
        "getnode": lambda: _NODE,
        "_generate_time_safe": None,
    }
    # A real UUID from the real clock must not hold back those of a process.
    replacements |= {name: None for name in vars(uuid) if name.startswith("_last_timestamp")}
    module = changed(uuid, replacements | refusals(uuid, "main"))
    names = vars(module)
    for name, real in vars(uuid).items():
        if isinstance(real, FunctionType) and names[name] is real:
            names[name] = FunctionType(real.__code__, names, argdefs=real.__defaults__)
            names[name].__kwdefaults__ = real.__kwdefaults__
    return module
