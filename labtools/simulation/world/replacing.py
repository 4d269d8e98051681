"""Give an attribute another value for a while."""

import contextlib
from collections.abc import Iterator


@contextlib.contextmanager
def replaced(holder: object, name: str, value: object) -> Iterator[None]:
    before = getattr(holder, name)
    setattr(holder, name, value)
    try:
        yield
    finally:
        setattr(holder, name, before)
