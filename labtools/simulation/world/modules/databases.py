"""sqlite3 is the real one. But it writes in C, so its connections must tell of their writes."""

import functools
import re
from collections.abc import Callable
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules.overlays import changed
from labtools.simulation.world.scheduler import running_or_none

_BEGINS_A_WRITE = re.compile(r"\s*(BEGIN|DELETE|INSERT|REPLACE|UPDATE)\b", re.IGNORECASE)
_EXECUTIONS = "execute", "executemany", "executescript"


def sqlite_module(real: ModuleType) -> ModuleType:
    connection_class = _connection_class(real)

    def connect(database: object, **options: Any) -> Any:
        options.setdefault("factory", connection_class)
        return real.connect(database, **options)

    return changed(real, {"connect": connect, "Connection": connection_class})


@functools.cache
def _connection_class(real: ModuleType) -> type:
    class Cursor(real.Cursor):  # type: ignore[name-defined]
        pass

    class Connection(real.Connection):  # type: ignore[name-defined]
        counted_changes = 0  # its `total_changes` at the end of its last transaction

        def cursor(self, factory: type = Cursor) -> Any:
            return super().cursor(factory)

        def rollback(self) -> None:
            super().rollback()
            self.counted_changes = self.total_changes

        def commit(self) -> None:
            super().commit()
            _count_write(self)

        def __exit__(self, *exception: object) -> Any:
            is_handled = super().__exit__(*exception)
            _count_write(self)
            return is_handled

    for name in _EXECUTIONS:
        setattr(Cursor, name, _observed(getattr(real.Cursor, name)))
        setattr(Connection, name, _with_a_new_cursor(name))
    return Connection


def _with_a_new_cursor(name: str) -> Callable[..., Any]:
    """The real shortcuts of a connection would not use our cursor."""

    def execute(connection: Any, *arguments: Any) -> Any:
        return getattr(connection.cursor(), name)(*arguments)

    return execute


def _observed(real_execute: Callable[..., Any]) -> Callable[..., Any]:
    def execute(cursor: Any, sql: str, *parameters: Any) -> Any:
        connection = cursor.connection
        task = running_or_none()
        # After a transaction's first write nothing may hold the thread up: another connection would
        # wait for the database's lock in real time.
        is_write = isinstance(sql, str) and _BEGINS_A_WRITE.match(sql)
        if task and is_write and _is_between_writes(connection):
            task.process.begin_save(task)
        result = real_execute(cursor, sql, *parameters)
        if not connection.in_transaction:
            _count_write(connection)
        return result

    return execute


def _is_between_writes(connection: Any) -> bool:
    if connection.autocommit is False:  # Then each transaction begins as the last one ends.
        return connection.total_changes == connection.counted_changes
    return not connection.in_transaction


def _count_write(connection: Any) -> None:
    """Tell the disk of a transaction that has just ended, if that has changed any row."""
    task = running_or_none()
    if connection.total_changes == connection.counted_changes:
        return
    connection.counted_changes = connection.total_changes
    if task and task.process.disk:
        task.process.disk.operations += 1
