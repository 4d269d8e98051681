"""Let scenarios of elections share a server, whose start takes more processor time than they do.

A new term makes a server without a log as good as new. Only a pass counts on a used server: after
a failure there, the scenario is taken again with a server of its own.
"""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass

from labtools.author import Failed, Scene, each_row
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


def in_turn(scene: Scene, *scenarios: _Scenario) -> None:
    """Take all these scenarios, each as a row of a table."""
    each_row(scene, scenarios, lambda scenario: _take(scene, scenario))


def _take(scene: Scene, scenario: _Scenario) -> None:
    shared = scene.known(_Shared)
    if shared.server:
        shared.is_on = True
        with contextlib.suppress(Failed):
            return scenario(scene)
    shared.is_on = False
    scene.tried.clear()
    scene.trace.clear()
    try:
        scenario(scene)
    except Failed:
        shared.server = None
        raise
