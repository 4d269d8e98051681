"""Let scenarios of elections share a server, whose start takes more processor time than they do.

A new term makes a server without a log as good as new. Only a pass counts on a used server: after
a failure there, the scenario is taken again with a server of its own.
"""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass

from labtools.author import GRADER, Failed, Scene, Spoiled, Unsafe
from labtools.grading.checks.lab06.driver.subject import Subject

_Scenario = Callable[[Scene], None]


@dataclass
class _Shared:
    is_on: bool = False
    server: Subject | None = None


def start(scene: Scene, size: int = 3) -> Subject:
    """Return a follower in a cluster of this size. Outside `in_turn` it is always a new one."""
    shared = scene.known(_Shared)
    if shared.is_on and (server := shared.server) and server.state.size == size:
        server.peers.silent = ()
        server.dismiss()
        server.send(server.ballot(server.next_term(), 0))
        return server
    shared.server = Subject(scene, size)
    return shared.server


def in_turn(scene: Scene, *scenarios: _Scenario, can_cap: bool = False) -> None:
    """Take scenarios up to the first failure; with `can_cap`, go on to find a harmful one."""
    failures = []
    for scenario in scenarios:
        try:
            _take(scene, scenario)
        except Failed as failed:
            scene.known(_Shared).server = None
            if isinstance(failed, Unsafe | Spoiled) or not can_cap:
                raise
            failed.seen = scene.with_exceptions(failed.seen)
            failed.trace = scene.trace.events(failure=(GRADER, failed.expected))
            failures.append(failed)
    if failures:
        raise max(failures, key=lambda failed: failed.certain)


def _take(scene: Scene, scenario: _Scenario) -> None:
    shared = scene.known(_Shared)
    if shared.server:
        shared.is_on = True
        with contextlib.suppress(Failed):
            return scenario(scene)
    shared.is_on = False
    scene.tried.clear()
    scene.trace.clear()
    scenario(scene)
