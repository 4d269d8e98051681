"""The gate of lab 3: how each program starts, and whether it works alone or only with its own."""

import functools
import re
from collections.abc import Sequence

from labtools.author import Failed, Scene, require
from labtools.checks.habits import CommandLines, Role, attempt, note_broken
from labtools.checks.lab03.peers import CLIENT, GCD, PRIME, SERVER, SOCKETS, Habits
from labtools.checks.lab03.systems import Bench, Together, any_answer, some_command

ROLES = SERVER, PRIME, GCD, CLIENT


def check_alone(role: Role, scene: Scene) -> None:
    """Raise Failed unless a program does its part on the task's sockets."""
    bench = Bench(scene, [role])
    workers = [role, role] if role in (PRIME, GCD) else [PRIME, GCD]
    for worker in workers:
        command = some_command(scene, worker)
        if not re.search(any_answer(command), bench.ask(command) + "\n"):
            scene.known(Habits).terse.add(worker.name)


def check_together(worker: Role, scene: Scene) -> None:
    """Raise Failed unless the client prints an answer, and only while the worker runs."""
    programs = Together(scene, [worker])
    programs.ask(some_command(scene, worker))
    programs.workers[0].kill()
    command = some_command(scene, worker)
    shown = programs.tell(command)
    require(not re.search(any_answer(command), shown), "the worker computes the answer", shown)


def _learn(scene: Scene, role: Role) -> Failed | None:
    """Learn how a program starts, and whether it binds where it should connect, or the reverse."""
    habits = scene.known(Habits)
    trial = functools.partial(check_alone, role)
    failure = role.learn(scene, trial)
    suspects: Sequence[str] = []
    if failure and role is SERVER:
        suspects = habits.unbound
    elif failure and re.search("Address (already )?in use", failure.seen):
        suspects = SOCKETS[:2] if role is CLIENT else SOCKETS[2:]
    for name in reversed(suspects):
        habits.reverses[role.name] = name
        if not attempt(scene, trial):
            scene.known(CommandLines).working.add(role.name)
            return None
        del habits.reverses[role.name]
    return failure


def insist_on_who_binds(scene: Scene) -> None:
    """Require that only the server binds: stop adapting to a program that does it the other way."""
    scene.known(Habits).reverses.clear()


def gate(scene: Scene) -> None:
    """The server listens, or one of the other programs does its part."""
    habits = scene.known(Habits)
    failures = []
    for role in ROLES:
        if failure := _learn(scene, role):
            failures.append(failure)
    if len(failures) == len(ROLES) and not habits.server_listens:
        raise failures[0]
    if not all(failure.certain for failure in failures):
        workers = []
        for worker in PRIME, GCD:
            if not attempt(scene, functools.partial(check_together, worker)):
                workers.append(worker)
        if workers:
            habits.together = [role.name for role in (SERVER, CLIENT, *workers)]
    note_broken(scene, [role for role in ROLES if role.name not in habits.together])
    habits.is_complete = True


def agree_on_another_order(scene: Scene) -> bool:
    """Tell whether both ends swap a pair of ports, so that the task's command lines work."""
    orders = {role: scene.known(CommandLines).forms[role.name].split() for role in ROLES}
    server = orders[SERVER]
    workers = [{"{2}": "{0}", "{3}": "{1}"}.get(word) for word in server[2:]]
    wanted: dict[Role, Sequence[str | None]] = {CLIENT: server[:2], PRIME: workers, GCD: workers}
    if server == SERVER.forms[0].split() or any(orders[role] != wanted[role] for role in wanted):
        return False
    for role in ROLES:
        scene.known(CommandLines).fixed[role.name] = []  # ports in the source stay as they are
        if role.works(scene):
            check_alone(role, scene)
    scene.remark("The programs agree on another order of the ports than the task's.")
    return True
