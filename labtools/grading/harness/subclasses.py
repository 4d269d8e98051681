"""Add a property to a released class, though a teacher's subclass may already use its name."""

from collections.abc import Callable
from typing import Any, Generic, TypeVar, cast

_T = TypeVar("_T")


class replaceable(Generic[_T]):
    """A property without `__set__`, so an instance attribute of the same name overrides it."""

    def __init__(self, fget: Callable[[Any], _T]) -> None:
        self.fget = fget
        self.__doc__ = fget.__doc__

    def __get__(self, instance: object, owner: type | None = None) -> _T:
        return cast(_T, self) if instance is None else self.fget(instance)
