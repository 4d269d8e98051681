"""The `lazy import` of a simulated process.

Python's own would take a name from `sys.modules`, and so from the real module or from another
process. Ours binds Python's placeholders too, but each asks the process for its value.
"""

import builtins
import dis
import functools
import itertools
from collections.abc import Callable
from types import CodeType, FrameType
from typing import Any

_DECLARATION = compile("lazy import simulated_name", "<lazy import>", "exec")


class LazyName:
    """A global of a module. At its first use, it gets the value that `load` returns."""

    def __init__(self, namespace: dict[str, Any], load: Callable[[], object]) -> None:
        self._namespace = namespace
        self._load = load
        self.placeholder = self._new_placeholder()

    def _new_placeholder(self) -> object:
        """Python resolves a placeholder with the `__import__` of the code that has declared it."""
        own = {"__import__": self._resolve, "__lazy_import__": vars(builtins)["__lazy_import__"]}
        scope = {"__builtins__": own, "__name__": __name__}
        exec(_DECLARATION, scope)
        return scope["simulated_name"]

    def _resolve(self, *arguments: object) -> object:
        names = [name for name, value in self._namespace.items() if value is self.placeholder]
        # Another simulated thread may use the name while this one is paused in the import. Both are
        # one real thread, so Python would take a second use of the same placeholder for a cycle.
        self.placeholder = self._new_placeholder()
        self._namespace.update(dict.fromkeys(names, self.placeholder))
        value = self._load()
        self._namespace.update(dict.fromkeys(names, value))
        return value


def has_alias(frame: FrameType) -> bool:
    """Tell whether the import that a frame is running has the form `import a.b as c`."""
    return frame.f_lasti in _followed_by_import_from(frame.f_code)


@functools.lru_cache
def _followed_by_import_from(code: CodeType) -> set[int]:
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    pairs = itertools.pairwise(steps)
    return {step.offset for step, following in pairs if following.opname == "IMPORT_FROM"}
