"""Make the modules of a process out of real ones."""

import dis
import functools
from collections.abc import Callable, Mapping
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

from labtools.simulation.world.scheduler import running


def changed(real: ModuleType, replacements: Mapping[str, object]) -> ModuleType:
    """Return a copy of a module in which some names are replaced, as far as it has them."""
    module = ModuleType(real.__name__)
    vars(module).update(vars(real))
    for name in replacements.keys() & vars(real).keys():
        vars(module)[name] = _like(vars(real)[name], replacements[name])
    return module


def _like(real: object, new: Any) -> object:
    """A built-in function that is kept in a class does not become a method, so ours must not."""
    is_built_in = isinstance(real, BuiltinFunctionType)
    return staticmethod(new) if is_built_in and isinstance(new, FunctionType) else new


class _Guarded(ModuleType):
    """A plain module would hand out a real submodule that any real code has imported lazily."""

    __getattribute__ = object.__getattribute__

    def __getattr__(self, name: str) -> Any:
        return vars(self)["__getattr__"](name)


def guarded(real: ModuleType, allowed: Mapping[str, object]) -> ModuleType:
    """Return a module in which only these names may be called. To import the others is harmless."""

    def look_up(name: str) -> object:
        if name == "__all__":
            public = [member for member in vars(real) if not member.startswith("_")]
            return getattr(real, name, public)
        value = getattr(real, name)
        if isinstance(value, ModuleType):
            return guarded(value, {})
        is_exception = isinstance(value, type) and issubclass(value, BaseException)
        if is_exception or not callable(value):
            return value
        return refused(f"{real.__name__}.{name}")

    module = _Guarded(real.__name__)
    vars(module).update(allowed, __getattr__=look_up)
    return module


class _Refused(type):
    """The class of what cannot be simulated. That is a class, so that annotations can use it."""

    def __call__(cls, *arguments: Any, **options: Any) -> None:
        running().process.refuse(f"uses {cls.__name__}")

    def __getitem__(cls, item: object) -> type:
        return cls

    def __getattr__(cls, name: str) -> type:
        if name.startswith("_"):
            raise AttributeError(name)
        return refused(f"{cls.__name__}.{name}")


def refused(name: str) -> type:
    """Return what ends the run when it is called."""
    return _Refused(name, (), {})


def refusals(real: ModuleType, names: str) -> dict[str, object]:
    """Return the replacements with which `changed` refuses these names."""
    return {name: refused(f"{real.__name__}.{name}") for name in names.split()}


def stands_for[Class: type](*reals: type) -> Callable[[Class], Class]:
    """Let a class end the run at the use of an attribute that only these real ones have.

    An AttributeError would not do, because the program might catch it and go wrong. If they lack
    the name too, the mistake is the program's, and it gets the error that it would really get.
    """

    def decorate(kind: Class) -> Class:
        def look_up(thing: object, name: str) -> None:
            title = reals[0].__name__ if type(thing) is kind else type(thing).__name__
            if any(name in _attributes_of(real) for real in reals):
                running().process.refuse(f"uses {title.lstrip('_')}.{name}")
            raise AttributeError(f"{title!r} object has no attribute {name!r}")

        kind.__getattr__ = look_up  # type: ignore[attr-defined]
        return kind

    return decorate


@functools.cache
def _attributes_of(kind: type) -> set[str]:
    """Return the names that the instances of a class have, except those of Python's protocols."""
    names = set(dir(kind))
    for base in kind.__mro__:
        constructor = vars(base).get("__init__")
        if isinstance(constructor, FunctionType):
            steps = dis.get_instructions(constructor)
            names.update(step.argval for step in steps if step.opname == "STORE_ATTR")
    return {name for name in names if not name.startswith("__")}


def ignore(*arguments: object, **options: object) -> None:
    """Stand for a function whose effect does not matter to a run."""


def picked(real: ModuleType, names: str) -> dict[str, object]:
    """Return those of these names that a module has, with their values."""
    return {name: getattr(real, name) for name in names.split() if hasattr(real, name)}


def identity(thing: object) -> int:
    """The built-in `id`."""
    return running().process.identity(thing)


class Identified:
    """A base class whose hash does not depend on an address, so that sets keep their order."""

    __slots__ = ()

    def __hash__(self) -> int:
        inherited = super().__hash__
        if inherited != object.__hash__.__get__(self):  # as in a class that is also a tuple
            return inherited()
        return identity(self)
