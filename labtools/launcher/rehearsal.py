"""Find out how to start a student's ring or cluster: try each program once, as `labs check` does.

The trials run in a copy of the folder, on free ports, and print nothing. A program that passes none
gets the task's command line, so that the student sees its error.
"""

import itertools
import signal
from pathlib import Path
from typing import NamedTuple

from labtools import lab_folder
from labtools.author import HOST, Failed, Program, Scene, await_server, require
from labtools.checks.habits import CommandLines, Role, changed_copy
from labtools.checks.lab05.programs import NODE, REGISTRY
from labtools.checks.lab06.programs.habits import SERVER
from labtools.checks.lab06.programs.server import configure
from labtools.common import system
from labtools.datatypes.files import sources
from labtools.grading.runner import stray_imports
from labtools.grading.submissions import Found
from labtools.launcher import _hosts
from labtools.launcher.children import Command, Work, show

_TRIAL_M = 5  # bits of an id, so that the ring has room for the nodes of failed trials
_TRIAL_SERVERS = 3


class Trial(NamedTuple):
    """A lab whose programs have been tried. The scene has its copy, and their command lines."""

    found: Found
    scene: Scene
    ports: dict[int, int]  # by id; in a ring, the registry is 0
    ignores_config: bool = False
    hosts: dict[int, str] = {}  # by id, if the servers run with the folder's own config.conf


def try_ring(folder: Path, spare: Path, port: int, count: int) -> Trial:
    """Prepare a registry on this port, and its nodes; `spare` takes copies."""
    found = lab_folder.find(folder, 5, "registry", "node")
    ports = {number: port + number for number in range(count + 1)}
    _require_free(ports, {})
    _write_stubs(found)
    with _trial_scene(found, spare) as scene:
        _try_ring(scene)
    return Trial(found, scene, ports)


def try_cluster(
    folder: Path, spare: Path, port: int, count: int, is_sized: bool, in_place: bool = False
) -> Trial:
    """Prepare the servers; `spare` takes copies.

    Args:
        is_sized: `port` and `count` hold even if the folder has a config.conf.
        in_place: the servers get that file, and so its hosts, if they can find it.
    """
    found = lab_folder.find(folder, 6, "server")
    config = None if is_sized else lab_folder.configuration(found)
    if config:
        ports = lab_folder.server_ports(config)
        hosts = _checked_hosts(config, ports, in_place and _is_usual(config, found))
    else:
        ports = {number: port + number for number in range(count)}
        hosts = {}
    _require_free(ports, hosts)
    _write_stubs(found)
    with _trial_scene(found, spare) as scene:
        fixed = _try_server(scene)
    if fixed:
        show("all", "the servers ignore config.conf, and keep their own ports")
        ports = {number: fixed + number for number in range(len(ports))}
        hosts = dict.fromkeys(hosts, HOST)
        _require_free(ports, hosts)
    return Trial(found, scene, ports, bool(fixed), hosts)


def ring(folder: Path, spare: Path, port: int, count: int, m: int) -> tuple[list[Command], Work]:
    """Return the commands of the registry and the nodes that `try_ring` prepares."""
    found, scene, ports, *_ = try_ring(folder, spare, port, count)
    nodes = {f"node {node_port}": node_port for node_port in ports.values() if node_port != port}
    plan = _Plan(found, spare, scene.known(CommandLines))
    commands = [plan.command("registry", REGISTRY, port, m=m)]
    commands += [
        plan.command(name, NODE, port, port=node_port) for name, node_port in nodes.items()
    ]
    return commands, plan.work({"registry": port, **nodes}, {})


def cluster(
    folder: Path, spare: Path, port: int, count: int, is_sized: bool
) -> tuple[list[Command], Work]:
    """Return the commands of the servers that `try_cluster` prepares."""
    found, scene, ports, _, hosts = try_cluster(folder, spare, port, count, is_sized, in_place=True)
    plan = _Plan(found, spare, scene.known(CommandLines))
    if not hosts:
        ports = dict(enumerate(ports.values()))
        plan.configure(list(ports.values()))
    commands = [plan.command(f"server {number}", SERVER, id=number) for number in ports]
    ports_by_name = {f"server {number}": server_port for number, server_port in ports.items()}
    hosts_by_name = {f"server {number}": host for number, host in hosts.items()}
    return commands, plan.work(ports_by_name, hosts_by_name)


class _Plan:
    """Makes the commands. A script runs in the student's folder unless a file has to differ."""

    def __init__(self, found: Found, spare: Path, learned: CommandLines) -> None:
        self._learned = learned
        self._scene = lab_folder.scene_of(found.folder, found.scripts, spare)
        self._folder = found.folder
        self._homes: dict[str, Path] = {}  # by role
        for remark in stray_imports.remove(sources(self._scene.folder)):
            self._use_copy(f"without a stray import. {remark}")

    def configure(self, ports: list[int]) -> None:
        configure(self._scene, self._scene.folder, ports)
        self._use_copy("with a config.conf of their own")

    def command(self, name: str, role: Role, *ports: int, **values: object) -> Command:
        if role.name not in self._homes:
            self._homes[role.name] = self._home(role, ports)
        form = self._learned.forms.get(role.name, role.forms[0])
        words = form.format(*ports, host=HOST, **values).split()
        return name, str(self._homes[role.name] / self._scene.scripts[role.name]), words

    def work(self, ports: dict[str, int], hosts: dict[str, str]) -> Work:
        show("all", f"ports: {', '.join(map(str, ports.values()))}")
        return Work(None, ports, self._scene.sandbox.environment, hosts)

    def _use_copy(self, why: str) -> None:
        self._folder = self._scene.folder
        show("all", f"the scripts run in a copy, {self._folder}, {why}")

    def _home(self, role: Role, ports: tuple[int, ...]) -> Path:
        fixed = zip(self._learned.fixed.get(role.name, []), ports, strict=False)
        changes = {old: new for old, new in fixed if old != new}
        for old, new in changes.items():
            show("all", f"the {role.name} runs in a copy, with {new} for {old} in its source")
        return changed_copy(self._scene, changes) if changes else self._folder


def _is_usual(config: Path, found: Found) -> bool:
    """Tell whether the file has the place and the name under which the server looks for it."""
    usual = (found.folder / found.scripts["server"]).with_name("config.conf")
    return config == usual and b"Config.conf" not in lab_folder.code_of(found.folder)


def _checked_hosts(config: Path, ports: dict[int, int], is_used: bool) -> dict[int, str]:
    """Return the file's hosts if it is used as it is; raise NotRunnable unless all can listen."""
    hosts = lab_folder.server_hosts(config) if is_used else {}
    for host in hosts.values():
        if not _hosts.local_ips(host):
            raise lab_folder.NotRunnable(
                f"{config}: {host!r} is not an address of this machine: write {HOST}, or give -n"
            )
    for first, second in itertools.combinations(ports, 2):
        if ports[first] != ports[second]:
            continue
        if not hosts or _hosts.overlap(hosts[first], hosts[second]):
            why = "" if hosts else f" (in a copy of the folder, all run on {HOST})"
            raise lab_folder.NotRunnable(
                f"{config}: servers {first} and {second} would share port {ports[first]}{why}: "
                "give each its own"
            )
    return hosts


def _require_free(ports: dict[int, int], hosts: dict[int, str]) -> None:
    # By default gRPC would share a taken port, and each client would reach either program.
    taken = [
        port for number, port in ports.items() if _hosts.listens_at(hosts.get(number, HOST), port)
    ]
    if taken:
        raise lab_folder.NotRunnable(f"port {taken[0]} is taken: end that program, or give --port")
    for number, port in ports.items():
        if _hosts.is_reserved(hosts.get(number, HOST), port):
            raise lab_folder.NotRunnable(
                f"port {port} is reserved, as some are by Hyper-V and WSL: give another with --port"
            )


def _write_stubs(found: Found) -> None:
    for proto in lab_folder.compile_protos(found.folder, found.scripts):
        show("all", f"wrote the stubs of {proto}")


def _trial_scene(found: Found, spare: Path) -> Scene:
    # Each stop signal must raise an exception, so that the scene ends its scripts.
    system.on_stop(signal.default_int_handler)
    show("all", "finding out which command lines your scripts take")
    scene = lab_folder.scene_of(found.folder, found.scripts, spare)
    stray_imports.remove(sources(scene.folder))
    return scene


def _await(program: Program, port: int) -> None:
    expected = f"it listens on port {port}"
    require(port in await_server(program, port, expected), expected, "on another port")


def _try_ring(scene: Scene) -> None:
    def registry(scene: Scene) -> int:
        port = scene.new_port()
        _await(REGISTRY.start(scene, port, m=_TRIAL_M), port)
        return port

    def node(scene: Scene) -> None:
        target = registry(scene)
        port = scene.new_port()
        _await(NODE.start(scene, target, port=port), port)

    has_failed = REGISTRY.learn(scene, registry)
    if not has_failed:
        NODE.learn(scene, node)


def _try_server(scene: Scene) -> int:
    """Return the port of server 0 if it ignores config.conf, or else 0."""
    ports = [scene.new_port() for _ in range(_TRIAL_SERVERS)]
    configure(scene, scene.folder, ports)
    seen: set[int] = set()

    def server(scene: Scene) -> None:
        program = SERVER.start(scene, id=0)
        try:
            seen.update(await_server(program, ports[0], "it listens"))
        except Failed as failed:
            failed.certain |= program.running  # It has taken its arguments, so no others help.
            raise

    SERVER.learn(scene, server)
    return 0 if ports[0] in seen else min(seen, default=0)
