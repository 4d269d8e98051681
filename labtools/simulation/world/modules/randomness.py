"""The modules `random` and `uuid`. The run's seed replaces only the operating system's entropy."""

import random
import uuid
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules.overlays import changed
from labtools.simulation.world.scheduler import running

_FUNCTIONS = [name for name in random.__all__ if hasattr(random.Random, name)]


def urandom(size: int) -> bytes:
    return running().process.entropy.randbytes(size)


class _Random(random.Random):
    def seed(self, a: Any = None, version: int = 2) -> None:
        super().seed(urandom(16) if a is None else a, version)


class _SystemRandom(_Random):
    def seed(self, a: Any = None, version: int = 2) -> None:
        super().seed()


def random_module() -> ModuleType:
    shared = _Random()
    functions = {name: getattr(shared, name) for name in _FUNCTIONS}
    return changed(random, functions | {"Random": _Random, "SystemRandom": _SystemRandom})


def uuid_module() -> ModuleType:
    def new(*arguments: object, **options: object) -> uuid.UUID:
        return uuid.UUID(bytes=urandom(16), version=4)

    return changed(uuid, dict.fromkeys(("uuid1", "uuid4", "uuid6", "uuid7", "uuid8"), new))
