"""The check of the submission's own programs together, where the grader only types and reads."""

import functools
import re

from labtools.author import Failed, Program, Scene, check, failure, relying_on, wait
from labtools.checks import primes
from labtools.checks.habits import Role
from labtools.checks.lab03.peers import CLIENT, GCD, NUDGE, POLL_TIME, PRIME, Habits
from labtools.checks.lab03.systems import Together, right_answer, workers_to_judge

_PER_CLIENT = 3  # commands of each client at the same time
_ONE_CLIENT_ONLY = 5  # commands of one client, while nothing is typed in the other


class _Terse(Together):
    """Programs whose gcd.py answers with the result alone, which must then identify the command."""

    def pattern(self, command: str) -> str:
        result = right_answer(command).split()[-1]
        return rf"(?m)^.*(?<!\d){result}(?!\d).*\n"


def _command(scene: Scene, worker: Role, number: int) -> str:
    """Return a command whose answer has this number."""
    if worker is PRIME:
        return f"isprime {number}"
    if GCD.name in scene.known(Habits).terse:  # An echo of the command must not have the result.
        return f"gcd {3 * number} {2 * number}"
    return f"gcd {number} {2 * number}"


def _joined(scene: Scene, workers: list[Role]) -> Together:
    """Start all programs. Only now is a command typed again: a slow joiner may miss the first."""
    is_terse = workers == [GCD] and GCD.name in scene.known(Habits).terse
    kind = _Terse if is_terse else Together
    programs = kind(scene, [CLIENT, CLIENT, *workers])
    for client, worker in enumerate([workers[0], workers[-1]]):
        command = _command(scene, worker, 5 + 2 * client)
        programs.ask(command, client, nudge=command)
    return programs


def _check_catches_up(programs: Together, client: Program, commands: list[str]) -> None:
    """Type one line in a client; it must then print the answers that have been published."""
    scene = programs.scene
    others = (programs.server, *programs.workers)

    def missing() -> list[str]:
        printed = client.out
        return [
            command for command in commands if not re.search(programs.pattern(command), printed)
        ]

    def has_all_after(lines: int) -> bool:
        times = f", {lines} times" if lines > 1 else ""
        scene.note_step(f"type in the {client.lane}{times}: {NUDGE}")
        for _ in range(lines):
            client.type(NUDGE)
        return bool(wait(lambda: not missing(), client, *others, idle=POLL_TIME))

    if not missing() or has_all_after(1):
        return
    expected = f"after a typed line, the {client.lane} prints all answers that have come"
    quoted = [f"`{command}`" for command in missing()]
    seen = f"no answer to {', '.join(quoted)}"
    if not has_all_after(3 * len(commands)):
        raise failure(expected, seen, client, *others)
    raise failure(expected, f"{seen} until more lines were typed: its output lags behind", client)


def _check_conversation(scene: Scene, workers: list[Role]) -> None:
    programs = _joined(scene, workers)
    numbers = primes.easy(scene.random, 2 * _PER_CLIENT + _ONE_CLIENT_ONLY)
    # Most are for gcd.py, since prime.py also answers the nudges.
    assigned = workers[:1] * 2 + workers[-1:] * (len(numbers) - 2)
    assigned = scene.random.sample(assigned, len(assigned))
    commands = [
        _command(scene, worker, number) for number, worker in zip(numbers, assigned, strict=True)
    ]

    def ask_all(client: int, own: list[str]) -> None:
        for command in own:
            programs.ask(command, client, nudge=NUDGE)

    halves = commands[:_PER_CLIENT], commands[_PER_CLIENT : 2 * _PER_CLIENT]
    asks = [functools.partial(ask_all, client, half) for client, half in enumerate(halves)]
    scene.concurrently(*asks)
    ask_all(0, commands[2 * _PER_CLIENT :])
    for client in reversed(programs.clients):
        _check_catches_up(programs, client, commands)


@check(
    points=6,
    requirement="R8",
    milestone=4,
    name="The four programs together answer every command of two clients",
)
def own_programs_answer_two_clients(scene: Scene) -> None:
    """Together the programs answer every command of two clients. Each client prints all these
    answers, at the latest when its next line is typed.
    """
    workers = workers_to_judge(scene)
    # On a client's screen, only its numbers tell which command an answer belongs to.
    named = [worker for worker in workers if worker.name not in scene.known(Habits).terse]
    if not named and GCD in workers:
        with relying_on(scene, "gcd_is_answered"):
            _check_conversation(scene, [GCD])
        return
    needs = [] if named else ["answers_have_the_given_words"]
    try:
        with relying_on(scene, *needs):
            _check_conversation(scene, named or workers)
    except Failed as failed:
        if len(named) < 2 or all(program.running for program in scene.programs):
            raise
        failed.seen = scene.with_exceptions(failed.seen)
        failed.steps = failed.steps or list(scene.tried)
        scene._on_row_failure(failed)  # Once a program is stopped, no report shows its exception.
        scene.stop_programs()
        _check_conversation(scene, [PRIME])  # A worker may have ended at the other's command.
        with relying_on(scene, "each_worker_keeps_to_its_own"):
            raise
