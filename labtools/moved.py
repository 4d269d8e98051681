"""Keep the modules and names of earlier releases importable, wherever they are defined today."""

import importlib
import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any, cast

# For each module of labtools.grading that is gone or has lost names: the modules that have its
# names now. `old=module:new` is a name that has also changed.
_MOVED = {
    "checks.grpc_relay": "harness.grpc_relay",
    "checks.lab01": "checks.lab01.server checks.lab01.sessions checks.lab01.client "
    "checks.lab01.habits",
    "checks.lab01_client": "checks.lab01.client",
    "checks.lab01_dialects": "checks.lab01.habits",
    "checks.lab01_peers": "checks.lab01.peers checks.lab01.protocol checks.lab01.played_client "
    "checks.lab01.played_server",
    "checks.lab02": "checks.lab02.client checks.lab02.workers checks.lab02.habits",
    "checks.lab02_peers": "checks.lab02.peers checks.lab02.habits",
    "checks.lab03": "checks.lab03.workers checks.lab03.broker checks.lab03.habits",
    "checks.lab03_peers": "checks.lab03.peers",
    "checks.lab03_systems": "checks.lab03.systems",
    "checks.lab04": "checks.lab04.client checks.lab04.server checks.lab04.several_clients "
    "checks.lab04.habits",
    "checks.lab04_peers": "checks.lab04.peers checks.lab04.messages checks.lab04.watched_client",
    "checks.launching": "checks.habits files retired",
    "checks.lab05": "checks.lab05.commands checks.lab05.fingers checks.lab05.keys"
    " checks.lab05.handoffs",
    "checks.lab05_client": "checks.lab05.client checks.lab05.answers checks.lab05.programs",
    "checks.lab05_registry": "checks.lab05.registry",
    "checks.lab05_ring": "checks.lab05.ring checks.lab05.members checks.lab05.programs retired",
    "checks.patience": "harness.patience expect=harness.patience:wait_for",
    "checks.lab06": "checks.lab06.follower checks.lab06.candidate checks.lab06.leader"
    " checks.lab06.elections checks.lab06.asking checks.lab06.commands",
    "checks.lab06_client": "checks.lab06.client",
    "checks.lab06_cluster": "checks.lab06.cluster",
    "checks.lab06_commands": "checks.lab06.commands",
    "checks.lab06_gate": "checks.lab06.gate checks.lab06.habits",
    "checks.lab06_messages": "checks.lab06.messages",
    "checks.lab06_peers": "checks.lab06.peers",
    "checks.lab06_server": "checks.lab06.server checks.lab06.habits",
    "checks.lab06_timer": "checks.lab06.timer",
    "checks.lab06b": "checks.lab06b.elections checks.lab06b.replication checks.lab06b.repair"
    " checks.lab06b.users",
    "checks.lab06b_replay": "checks.lab06b.replay",
    "checks.lab06b_store": "checks.lab06b.store retired",
    "checks.protos": "harness.protos harness.calls",
    "checks.wire": "harness.wire show=harness.trace:show_bytes",
    "checks": "retired",
    "earlier": "retired",
    "grade": "scoring",
    "judge": "retired",
    "output": "harness.output",
    "ports": "harness.ports",
    "program": "harness.program",
    "reports.diagram": "retired",
    "results": "GATE=jobs:GATE",
    "scene": "harness.scene harness.verdicts check=harness.verdicts:require",
    "submissions.commands": "harness.commands",
    "submissions.files": "files",
    "submissions.finding": "Lab=harness.lab:Signs",
    "trace": "harness.trace",
    "verdicts": "harness.verdicts check=harness.verdicts:require",
}
_TOP = "labtools.grading."


def install() -> None:
    """Let `import` use the table."""
    sys.meta_path.insert(0, _Finder())


class _Finder:
    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not name.startswith(_TOP) or name.removeprefix(_TOP) not in _MOVED:
            return None
        spec = PathFinder.find_spec(name, path) or ModuleSpec(name, None)
        spec.loader = cast(Any, _Loader(spec.loader))  # importlib.abc is slow to import
        return spec


class _Loader:
    """Runs a module, if it is still there, and lets it look up the names that it lacks."""

    def __init__(self, real: Any) -> None:
        self._real = real

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)  # such as get_code, which `python -m` calls

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python make an ordinary module."""

    def exec_module(self, module: ModuleType) -> None:
        if self._real:
            self._real.exec_module(module)
        vars(module)["__getattr__"] = _lookup(module)


def _lookup(module: ModuleType) -> Callable[[str], Any]:
    places = _MOVED[module.__name__.removeprefix(_TOP)].split()
    renamed = dict(place.split("=") for place in places if "=" in place)
    homes = [_TOP + place for place in places if "=" not in place]

    def find(name: str) -> Any:
        if name in renamed:
            home, _, new = renamed[name].partition(":")
            return getattr(importlib.import_module(_TOP + home), new)
        if name == "__all__" and "__file__" not in vars(module):  # for `import *`
            names = (key for home in homes for key in vars(importlib.import_module(home)))
            return [*renamed, *(key for key in names if not key.startswith("_"))]
        # `from package import module` asks here before it imports the module.
        is_module = PathFinder.find_spec(name, vars(module).get("__path__", []))
        for home in homes if not name.startswith("__") and not is_module else ():
            if name in (names_there := vars(importlib.import_module(home))):
                return names_there[name]
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    return find
