"""Keep the modules and names of earlier releases importable, wherever they are defined today."""

import importlib
import operator
import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from types import CodeType, ModuleType
from typing import Any, cast

# For each module or package below labtools that is gone or has lost names: the modules that have
# its names now, of which the first one counts. `old=module:new` is a single name, and `new` may
# have dots. A module on the right may have a row too, so a second move needs only one more row.
_MOVED = {
    "arguments": "common.arguments",
    "author": "Walk=compat.walks.walk:Walk Case=compat.walks.models:Case"
    " Rule=compat.walks.models:Rule Wording=compat.walks.models:Wording"
    " Wrong=compat.walks.models:Wrong",
    "catalog": "parse_labs=compat.single_names:parse_labs",
    "children": "launcher.children",
    "course.gaps": "grading.loader.gaps",
    "course.kit": "TEMPLATES=course.templates:TEMPLATES",
    "demo": "demo.cli",
    "demo.__main__": "demo.cli",
    "grading.__main__": "grading.commands.grade_class grading.commands.batch"
    " plan=compat.planning:plan",
    "grading.budget": "grading.runner.budget",
    "grading.check": "grading.commands.check_lab",
    "grading.checks": "compat.single_names",
    "grading.checks.grpc_relay": "grading.harness.grpc_relay",
    "grading.checks.habits": "grading.checks.signs TCP_LISTEN=grading.harness.ports:TCP_LISTEN"
    " UDP_BOUND=grading.harness.ports:UDP_BOUND counts=grading.harness.ports:counts",
    "grading.checks.lab01": "grading.checks.lab01.server grading.checks.lab01.sessions"
    " grading.checks.lab01.client grading.checks.lab01.habits grading.checks.lab01.protocol",
    "grading.checks.lab01.bad_network": "grading.checks.lab01.server grading.checks.lab01.client"
    " compat.udp.trials",
    "grading.checks.lab01.habits": "compat.udp.trials",
    "grading.checks.lab01.invariants": "compat.udp.invariants grading.checks.lab01.protocol",
    "grading.checks.lab01.peers": "compat.udp.peers",
    "grading.checks.lab01.played_client": "compat.udp.played_client",
    "grading.checks.lab01.played_server": "compat.udp.played_server grading.checks.lab01.peers",
    "grading.checks.lab01.sessions": "grading.checks.lab01.server"
    " SWEEP_TIME=grading.checks.lab01.protocol:SWEEP_TIME",
    "grading.checks.lab01_client": "grading.checks.lab01.client",
    "grading.checks.lab01_dialects": "grading.checks.lab01.habits",
    "grading.checks.lab01_peers": "grading.checks.lab01.peers grading.checks.lab01.protocol"
    " grading.checks.lab01.played_client grading.checks.lab01.played_server",
    "grading.checks.lab02": "grading.checks.lab02.client grading.checks.lab02.workers"
    " grading.checks.lab02.habits",
    "grading.checks.lab02_peers": "grading.checks.lab02.peers grading.checks.lab02.habits",
    "grading.checks.lab03": "grading.checks.lab03.workers grading.checks.lab03.broker"
    " grading.checks.lab03.habits",
    "grading.checks.lab03.peers": "compat.zeromq",
    "grading.checks.lab03_peers": "grading.checks.lab03.peers",
    "grading.checks.lab03_systems": "grading.checks.lab03.systems",
    "grading.checks.lab04": "grading.checks.lab04.client grading.checks.lab04.server"
    " grading.checks.lab04.several_clients grading.checks.lab04.habits",
    "grading.checks.lab04.watched_client": "play_server=grading.checks.lab04.watched_client"
    ":fake_server",
    "grading.checks.lab04_peers": "grading.checks.lab04.peers grading.checks.lab04.messages"
    " grading.checks.lab04.watched_client",
    "grading.checks.lab05": "grading.checks.lab05.commands grading.checks.lab05.fingers"
    " grading.checks.lab05.keys grading.checks.lab05.handoffs",
    "grading.checks.lab05.invariants": "compat.chord.invariants",
    "grading.checks.lab05.keys": "require_one_dictionary=compat.chord.invariants"
    ":require_one_dictionary",
    "grading.checks.lab05.links": "compat.chord.links grading.harness.addresses",
    "grading.checks.lab05.members": "compat.chord.members grading.checks.lab05.cluster",
    "grading.checks.lab05.records": "compat.chord.records",
    "grading.checks.lab05.ring": "compat.chord.ring",
    "grading.checks.lab05.routes": "compat.chord.routes",
    "grading.checks.lab05_client": "grading.checks.lab05.client grading.checks.lab05.answers"
    " grading.checks.lab05.programs RPCS=grading.checks.lab05.client:_RPCS",
    "grading.checks.lab05_registry": "grading.checks.lab05.registry"
    " EXAMPLE_IDS=grading.checks.lab05.registry:_EXAMPLE_IDS",
    "grading.checks.lab05_ring": "grading.checks.lab05.ring grading.checks.lab05.members"
    " grading.checks.lab05.programs compat.single_names"
    " JOIN_TIME=grading.checks.lab05.cluster:_JOIN_TIME"
    " POLL_TIME=grading.checks.lab05.cluster:_POLL_TIME",
    "grading.checks.lab06": "grading.checks.lab06.follower grading.checks.lab06.candidate"
    " grading.checks.lab06.leader grading.checks.lab06.elections grading.checks.lab06.asking"
    " grading.checks.lab06.commands",
    "grading.checks.lab06.asking": "grading.checks.lab06.elections"
    " FALLING_ASLEEP=grading.checks.lab06.driver.timing:FALLING_ASLEEP",
    "grading.checks.lab06.candidate": "grading.checks.lab06.follower",
    "grading.checks.lab06.client": "grading.checks.lab06.programs.client"
    " Played=grading.checks.lab06.client:FakeServer",
    "grading.checks.lab06.cluster": "grading.checks.lab06.programs.cluster",
    "grading.checks.lab06.gate": "grading.checks.lab06.driver.gate",
    "grading.checks.lab06.habits": "grading.checks.lab06.programs.habits",
    "grading.checks.lab06.messages": "rules.messages",
    "grading.checks.lab06.settings": "grading.checks.lab06.programs.settings",
    "grading.checks.lab06.invariants": "grading.checks.lab06.programs.invariants"
    " compat.raft.elections",
    "grading.checks.lab06.peers": "compat.raft.peers",
    "grading.checks.lab06.runs": "grading.checks.lab06.programs.runs rules.requests"
    " invariant=compat.raft.elections:invariant",
    "grading.checks.lab06.server": "grading.checks.lab06.programs.server"
    " grading.checks.lab06.settings",
    "grading.checks.lab06.timer": "compat.raft.timer",
    "grading.checks.lab06.trials": "compat.raft.trials",
    "grading.checks.lab06_client": "grading.checks.lab06.client",
    "grading.checks.lab06_cluster": "grading.checks.lab06.cluster"
    " STRAY=grading.checks.lab06.runs:STRAY",
    "grading.checks.lab06_commands": "grading.checks.lab06.commands",
    "grading.checks.lab06_gate": "grading.checks.lab06.gate grading.checks.lab06.habits"
    " FORMS=grading.checks.lab06.habits:SERVER.forms"
    " OPTIONS=grading.checks.lab06.habits:SERVER.options",
    "grading.checks.lab06_messages": "grading.checks.lab06.messages",
    "grading.checks.lab06_peers": "grading.checks.lab06.peers",
    "grading.checks.lab06_server": "grading.checks.lab06.server grading.checks.lab06.habits",
    "grading.checks.lab06_timer": "grading.checks.lab06.timer",
    "grading.checks.lab06b": "grading.checks.lab06b.elections grading.checks.lab06b.replication"
    " grading.checks.lab06b.repair grading.checks.lab06b.users",
    "grading.checks.lab06b.hard_states": "grading.checks.lab06b.repair",
    "grading.checks.lab06b.invariants": "compat.raft.log_invariants"
    " grading.checks.lab06b.driver.store",
    "grading.checks.lab06b.logs": "compat.raft.logs",
    "grading.checks.lab06b.pictures": "compat.raft.pictures",
    "grading.checks.lab06b.repair": "grading.checks.lab06b.succession",
    "grading.checks.lab06b.replay": "compat.raft.replay",
    "grading.checks.lab06b.store": "grading.checks.lab06b.driver.store compat.raft.store",
    "grading.checks.lab06b_replay": "grading.checks.lab06b.replay",
    "grading.checks.lab06b_store": "grading.checks.lab06b.store compat.single_names",
    "grading.checks.launching": "grading.checks.habits grading.common.files compat.single_names",
    "grading.checks.layouts": "grading.harness.protos serve=grading.harness.grpc_relay:serve",
    "grading.checks.patience": "grading.harness.patience expect=grading.harness.patience:wait_for",
    "grading.checks.protos": "grading.harness.protos grading.harness.calls",
    "grading.checks.wire": "grading.harness.wire show=records.trace:show_bytes",
    "grading.command": "grading.commands.cli",
    "grading.common.results": "GAP=grading.common.failures:GAP"
    " gaps_due=grading.common.failures:gaps_due",
    "grading.delays": "grading.harness.delays",
    "grading.earlier": "grading.term.basis grading.term.migration compat.single_names",
    "grading.engine.grade": "is_final=grading.engine.tries:is_final",
    "grading.files": "grading.common.files NOT_COPIED=compat.single_names:NOT_COPIED",
    "grading.grade": "grading.engine.grade grading.engine.scoring grading.engine.tries",
    "grading.gradescope": "grading.commands.gradescope",
    "grading.harness.grpc_relay": "LONGEST_CALL=compat.single_names:LONGEST_CALL",
    "grading.harness.history": "records.history",
    "grading.harness.linearizability": "records.linearizability",
    "grading.harness.models": "compat.walks.models",
    "grading.harness.patience": "grading.harness.waits",
    "grading.harness.protos": "records.messages records.methods",
    "grading.harness.shrinking": "compat.walks.shrinking",
    "grading.harness.trace": "records.trace",
    "grading.harness.walks": "compat.walks.walk",
    "grading.jobs": "grading.common.jobs",
    "grading.judge": "grading.runner.judge compat.single_names",
    "grading.known": "grading.loader.known",
    "grading.machine": "grading.runner.machine TEST_TIME=grading.common.jobs:TEST_TIME"
    " Warden=grading.runner.machine:Supervisor",
    "grading.output": "grading.harness.output",
    "grading.ports": "grading.harness.ports",
    "grading.program": "grading.harness.program",
    "grading.recent": "grading.commands.last_failures",
    "grading.reports": "write_all=compat.gradebook:write_all",
    "grading.reports.diagram": "compat.single_names",
    "grading.reports.formats": "gradebook=compat.gradebook:gradebook"
    " moodle_date=grading.term.gradebook:_moodle_date"
    " FORMULA=compat.single_names:FORMULA",
    "grading.reports.packages": "grading.submissions.own_modules",
    "grading.reports.review": "grading.reports.packages",
    "grading.reports.words": "UNPRINTABLE=common.words:UNPRINTABLE",
    "grading.results": "grading.common.results GATE=grading.common.jobs:GATE",
    "grading.retired": "compat.single_names",
    "grading.scene": "grading.harness.scene grading.harness.verdicts"
    " check=grading.harness.verdicts:require",
    "grading.scoring": "grading.engine.scoring",
    "grading.spread": "grading.commands.dask_workers",
    "grading.stray_imports": "grading.runner.stray_imports",
    "grading.submissions": "read_overrides=compat.single_names:read_overrides",
    "grading.submissions.commands": "grading.harness.commands",
    "grading.submissions.files": "grading.files",
    "grading.submissions.finding": "Lab=grading.harness.lab:Signs grading.submissions.folders"
    " compat.single_names",
    "grading.submissions.overrides": "read_overrides=compat.single_names:read_overrides",
    "grading.submissions.rubrics": "has_test=compat.single_names:has_test",
    "grading.term.feedback": "feedback_zip=compat.gradebook:feedback_zip",
    "grading.term.older": "grading.term.migration",
    "grading.term.publishing": "write_reports_of=grading.term.student_reports:write_reports_of",
    "grading.trace": "records.trace",
    "grading.verdicts": "grading.harness.verdicts check=grading.harness.verdicts:require",
    "grading.warden": "grading.runner.supervisor",
    "lab_folder": "launcher.lab_folder script=compat.single_names:script",
    "launcher": "launcher.cli READY=launcher.children:READY",
    "launcher.__main__": "launcher.cli",
    "libc": "common.libc",
    "moved": "compat.redirects",
    "ports": "common.ports",
    "processes": "common.processes",
    "rehearsal": "launcher.rehearsal",
    "relay": "common.relay",
    "run": "launcher.one_script",
    "stage": "demo.stage",
    "streams": "common.streams",
    "system": "common.system",
    "waiting": "common.waiting",
}
_TOP = "labtools."


def install() -> None:
    """Let `import` use the table."""
    sys.meta_path.insert(0, _Finder())


def _has_row(module: str) -> bool:
    return module.startswith(_TOP) and module.removeprefix(_TOP) in _MOVED


class _Finder:
    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not _has_row(name):
            return None
        is_package = any((_TOP + old).startswith(f"{name}.") for old in _MOVED)
        spec = PathFinder.find_spec(name, path) or ModuleSpec(name, None, is_package=is_package)
        loader = _Loader(spec.loader) if spec.loader else _GoneLoader(None)
        spec.loader = cast(Any, loader)  # importlib.abc is slow to import
        return spec


class _Loader:
    """Runs a module, if it is still there, and lets it look up the names that it lacks."""

    def __init__(self, real: Any) -> None:
        self._real = real

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)  # such as get_code, which `python -m` calls

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        return None  # Python then makes an ordinary module.

    def exec_module(self, module: ModuleType) -> None:
        if self._real:
            self._real.exec_module(module)
        vars(module)["__getattr__"] = _lookup(module)


class _GoneLoader(_Loader):
    """Stands for a module whose file is gone."""

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        return _Gone(spec.name) if spec.submodule_search_locations is None else None

    def get_code(self, name: str) -> CodeType:
        """Let `python -m` run the first module of its row."""
        home = _TOP + _places(name.removeprefix(_TOP))[0][1]
        return compile(f"import runpy; runpy.run_module({home!r}, None, '__main__')", name, "exec")


class _Gone(ModuleType):
    """Passes an assignment on, so that `grade.TRIES = 1` still reaches the code that reads it."""

    def __setattr__(self, name: str, value: object) -> None:
        homes = [] if name.startswith("__") else _places(self.__name__.removeprefix(_TOP))[0][1:]
        home = next((names for names in map(_names_in, homes) if name in names), vars(self))
        home[name] = value


def _places(module: str) -> tuple[list[str], dict[str, str]]:
    """Return the modules and the single names in a module's row, and in the rows of those."""
    homes = [module]
    single: dict[str, str] = {}
    for home in homes:  # the list grows meanwhile
        for place in _MOVED.get(home, "").split():
            old, is_single, new = place.partition("=")
            if is_single:
                single.setdefault(old, new)
            elif place not in homes:
                homes.append(place)
    return homes, single


def _names_in(home: str) -> dict[str, Any]:
    return vars(importlib.import_module(_TOP + home))


def _lookup(module: ModuleType) -> Callable[[str], Any]:
    homes, single = _places(module.__name__.removeprefix(_TOP))
    exported = vars(module).get("__all__", [])  # `import *` reads a module's own list first
    exported += [name for name in single if name not in exported]

    def is_submodule(name: str) -> bool:
        path = vars(module).get("__path__", [])
        return _has_row(f"{module.__name__}.{name}") or bool(PathFinder.find_spec(name, path))

    def find(name: str) -> Any:
        if name in single:
            home, _, new = single[name].partition(":")
            return operator.attrgetter(new)(importlib.import_module(_TOP + home))
        if name == "__all__":  # for `import *`
            return [*single, *(key for home in homes for key in _names_in(home) if key[0] != "_")]
        # `from package import module` asks here before it imports the module.
        if not name.startswith("__") and not is_submodule(name):
            for names in map(_names_in, homes):
                if name in names:
                    return names[name]
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    return find
