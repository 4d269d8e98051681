"""Make the modules of a process out of real ones."""

from collections.abc import Mapping
from types import ModuleType
from typing import Any

from labtools.simulation.scheduler import running


def changed(real: ModuleType, replacements: Mapping[str, object]) -> ModuleType:
    """Return a copy of a module in which some names are replaced, as far as it has them."""
    module = ModuleType(real.__name__)
    vars(module).update(vars(real))
    vars(module).update({name: new for name, new in replacements.items() if hasattr(real, name)})
    return module


def guarded(real: ModuleType, allowed: Mapping[str, object]) -> ModuleType:
    """Return a module in which only these names may be called. To import the others is harmless."""

    def look_up(name: str) -> object:
        if name == "__all__":
            return getattr(real, name, [each for each in vars(real) if not each.startswith("_")])
        value = getattr(real, name)
        if isinstance(value, ModuleType):
            return guarded(value, {})
        is_exception = isinstance(value, type) and issubclass(value, BaseException)
        if is_exception or not callable(value):
            return value
        return refused(f"{real.__name__}.{name}")

    module = ModuleType(real.__name__)
    vars(module).update(allowed, __getattr__=look_up)
    return module


def refused(name: str) -> type:
    """Return what ends the run when it is called. It is a class, so that annotations can use it."""

    def refuse(*arguments: Any, **options: Any) -> None:
        running().process.refuse(f"uses {name}")

    members = {"__new__": refuse, "__class_getitem__": lambda kind, item: kind}
    return type(name.rpartition(".")[2], (), members)


def picked(real: ModuleType, names: str) -> dict[str, object]:
    """Return those of these names that a module has, with their values."""
    return {name: getattr(real, name) for name in names.split() if hasattr(real, name)}


def is_missing(thing: object, name: str) -> bool:
    """Tell whether an object may lack an attribute only because its class is simulated."""
    kinds = [kind for kind in type(thing).__mro__ if kind is not Identified]
    are_ours = [kind.__module__.startswith("labtools.simulation.") for kind in kinds]
    return are_ours[0] or (any(are_ours) and name.startswith("_"))


class Identified:
    """A base class whose hash does not depend on an address, so that sets keep their order."""

    __slots__ = ()

    def __hash__(self) -> int:
        inherited = super().__hash__
        if inherited != object.__hash__.__get__(self):  # as in a class that is also a tuple
            return inherited()
        return running().process.identity(self)
