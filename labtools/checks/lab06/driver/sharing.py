"""Let scenarios share a server, whose start takes more processor time than they do."""

import contextlib
import functools
import itertools
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from labtools.author import Failed, Scene, Spoiled, Unsafe, each_row
from labtools.checks.habits import forget
from labtools.checks.lab06.driver.subject import Subject

_Scenario = Callable[[Scene], None]
type Row[Server: Subject] = Callable[[Server], object]
# Limits for one table, since each failure or repeat takes seconds.
_MOST_FAILURES = 2
_MOST_REPEATS = 6


def rows(steps: Callable[..., object], **dimensions: Iterable[object]) -> list[Row[Subject]]:
    """Return a row for each combination of arguments. The last dimension changes fastest."""
    found: list[Row[Subject]] = []
    for combination in itertools.product(*dimensions.values()):
        arguments = dict(zip(dimensions, combination, strict=True))
        found.append(functools.partial(steps, **arguments))
    return found


def table[Server: Subject](
    scene: Scene, new: Callable[[Scene], Server], *parts: Iterable[Row[Server]]
) -> None:
    """Take rows on one server, and after a failure on a `new` one.

    A row is repeated on a new server if its set-up fails on a used one, or if load may be at fault.
    """
    server = new(scene)
    opening = list(scene.tried)
    passed = 0
    repeats = 0

    def take(row: Row[Server]) -> None:
        nonlocal server, opening, passed, repeats
        if server.is_spent:
            forget(scene)
            server = new(scene)
            opening = list(scene.tried)
            passed = 0
        elif passed:
            scene.tried[:] = opening
            scene.trace.clear()
            server.note(f"other test cases pass, and leave it as {server.summary()}")
        try:
            row(server)
            passed += 1
        except Failed as failed:
            server.is_spent = True
            if not isinstance(failed, Spoiled):
                repeats += 1
            is_deciding = failed.notes.set_up_by is None
            is_proof = isinstance(failed, Unsafe) or (failed.certain and is_deciding)
            if is_proof or not passed or repeats > _MOST_REPEATS:
                raise
            take(row)

    each_row(scene, itertools.chain(*parts), take, _MOST_FAILURES)


@dataclass
class _Shared:
    is_on: bool = False
    server: Subject | None = None


def start(scene: Scene, size: int = 3) -> Subject:
    """Return a follower in a cluster of this size. Outside `in_turn` it is always a new one."""
    shared = scene.known(_Shared)
    server = shared.server
    if shared.is_on and server and server.state.size == size:
        server.peers.silent = ()
        server.dismiss()
        server.send(server.ballot(server.next_term(), 0))
        return server
    shared.server = Subject(scene, size)
    return shared.server


def in_turn(scene: Scene, *scenarios: _Scenario) -> None:
    """Take scenarios that are written for a new server, so only a pass counts on a used one."""
    each_row(scene, scenarios, lambda scenario: _take(scene, scenario))


def _take(scene: Scene, scenario: _Scenario) -> None:
    shared = scene.known(_Shared)
    if shared.server:
        shared.is_on = True
        with contextlib.suppress(Failed):
            scenario(scene)
            return
    shared.is_on = False
    forget(scene)
    try:
        scenario(scene)
    except Failed:
        shared.server = None
        raise
