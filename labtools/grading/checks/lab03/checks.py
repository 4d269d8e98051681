"""Lab 3, ZeroMQ: each test runs the programs that it is about, and the judge plays the others."""

import functools
import re

from labtools.author import Failed, Scene, check, require
from labtools.grading.checks import primes
from labtools.grading.checks.habits import (
    CommandLines,
    Role,
    attempt,
    check_command_lines,
    note_broken,
)
from labtools.grading.checks.lab03.peers import CLIENT, GCD, PRIME, SERVER, SOCKETS
from labtools.grading.checks.lab03.systems import (
    Bench,
    Together,
    any_answer,
    right_answer,
    system,
    working,
)

ROLES = SERVER, PRIME, GCD, CLIENT


def _command(scene: Scene, worker: Role) -> str:
    """Return an ordinary command for a worker."""
    if worker is PRIME:
        return f"isprime {primes.easy(scene.random, 2)[0]}"
    factor = scene.random.randint(2, 30)
    return "gcd {} {}".format(*(factor * k for k in scene.random.sample([3, 4, 5, 7, 11, 13], 2)))


def _alone(role: Role, scene: Scene) -> None:
    """Raise Failed unless a program does its part on the task's sockets."""
    bench = Bench(scene, [role])
    for worker in [role, role] if role in (PRIME, GCD) else [PRIME, GCD]:
        bench.ask(_command(scene, worker))


def _together(worker: Role, scene: Scene) -> None:
    """Raise Failed unless the client prints an answer, and only while the worker runs."""
    programs = Together(scene, [worker])
    programs.ask(_command(scene, worker))
    programs.workers[0].kill()
    command = _command(scene, worker)
    shown = programs.tell(command)
    require(not re.search(any_answer(command), shown), "the worker computes the answer", shown)


def _learn(scene: Scene, role: Role) -> Failed | None:
    """Learn how a program starts, and whether it binds where it should connect, or the reverse."""
    trial = functools.partial(_alone, role)
    failure = role.learn(scene, trial)
    suspects = []
    if failure and role is SERVER:
        suspects = scene.learned.get("unbound", [])
    elif failure and re.search("Address (already )?in use", failure.seen):
        suspects = SOCKETS[:2] if role is CLIENT else SOCKETS[2:]
    for name in reversed(suspects):
        scene.learned[f"{role.name} reverses"] = name
        if not attempt(scene, trial):
            scene.known(CommandLines).working.add(role.name)
            return None
        del scene.learned[f"{role.name} reverses"]
    return failure


def _insist_on_who_binds(scene: Scene) -> None:
    for role in ROLES:
        scene.learned.pop(f"{role.name} reverses", None)


def gate(scene: Scene) -> None:
    """The server listens, or one of the other programs does its part."""
    failures = [_learn(scene, role) for role in ROLES]
    if all(failures) and "server listens" not in scene.learned:
        raise failures[0]
    if any(failure and not failure.certain for failure in failures):
        workers = [w for w in (PRIME, GCD) if not attempt(scene, functools.partial(_together, w))]
        if workers:
            scene.learned["together"] = [role.name for role in (SERVER, CLIENT, *workers)]
    together = scene.learned.get("together", [])
    note_broken(scene, [role for role in ROLES if role.name not in together])


def _agree_on_another_order(scene: Scene) -> bool:
    """Tell whether both ends swap a pair of ports, so that the task's command lines work."""
    orders = {role: scene.known(CommandLines).forms[role.name].split() for role in ROLES}
    server = orders[SERVER]
    workers = [{"{2}": "{0}", "{3}": "{1}"}.get(word) for word in server[2:]]
    wanted = {CLIENT: server[:2], PRIME: workers, GCD: workers}
    if server == SERVER.forms[0].split() or any(orders[role] != wanted[role] for role in wanted):
        return False
    for role in ROLES:
        scene.known(CommandLines).fixed[role.name] = []  # ports in the source stay as they are
        if role.works(scene):
            _alone(role, scene)
    scene.remark("The programs agree on another order of the ports than the task's.")
    return True


@check(points=5, requirement="R11", milestone=4, name="All programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The arguments are ports, in the order client_inputs, client_outputs, worker_inputs,
    worker_outputs. The server takes all four, the client the first two, and a worker the last
    two.
    """
    if "together" in scene.learned and not any(role.works(scene) for role in ROLES):
        for role in ROLES:
            del scene.known(CommandLines).forms[role.name]
            del scene.known(CommandLines).fixed[role.name]
        _together(working(scene, PRIME, GCD)[0], scene)
    elif not _agree_on_another_order(scene):
        check_command_lines(scene, {role: functools.partial(_alone, role) for role in ROLES})


def _check_verdicts(scene: Scene, numbers: list[int]) -> None:
    programs = system(scene, PRIME)
    for number in numbers:
        answer = programs.ask(f"isprime {number}")
        is_right = primes.verdict(answer) is primes.is_prime(number)
        require(is_right, primes.sentence(number), repr(answer), certain=True)


def _check_divisors(scene: Scene, commands: list[str]) -> None:
    programs = system(scene, GCD)
    for command in commands:
        answer, wanted = programs.ask(command), right_answer(command)
        is_right = re.findall(r"-?\d+", answer)[-1:] == wanted.split()[-1:]
        require(is_right, wanted, repr(answer), certain=True)


@check(points=7, requirement="R1", milestone=1, name="isprime of a prime is answered")
def isprime_is_answered(scene: Scene) -> None:
    """prime.py answers isprime N with the verdict on N."""
    _check_verdicts(scene, list(filter(primes.is_prime, primes.easy(scene.random, 6))))


@check(points=7, requirement="R1", milestone=1, name="isprime of a composite number is answered")
def not_prime_is_answered(scene: Scene) -> None:
    """prime.py answers isprime N with the verdict on N."""
    _check_verdicts(scene, [factor * scene.random.randrange(101, 999, 2) for factor in (6, 15, 21)])


@check(
    points=5,
    requirement="R1",
    milestone=1,
    name="isprime is right about small numbers, squares and large factors",
)
def small_numbers_and_squares_are_right(scene: Scene) -> None:
    """prime.py answers isprime N with the verdict on N."""
    _check_verdicts(scene, primes.tricky(scene.random))


@check(points=1, requirement="R1", milestone=1, name="0 and 1 are not prime")
def one_is_not_prime(scene: Scene) -> None:
    """prime.py answers isprime N with the verdict on N."""
    _check_verdicts(scene, [7, 1, 0])


@check(points=4, requirement="R3", milestone=2, name="The answers have the task's words")
def answers_have_the_given_words(scene: Scene) -> None:
    """The answers read N is prime, N is not prime and gcd for A B is C."""
    workers = working(scene, PRIME, GCD)
    programs = system(scene, *workers)
    for worker, command, pattern in (
        (PRIME, "isprime 17", "17 is (not )?prime"),
        (PRIME, "isprime 15", "15 is (not )?prime"),
        (GCD, "gcd 12 18", r"gcd for 12 18 is -?\d+"),
        (GCD, "gcd 35 14", r"gcd for 35 14 is -?\d+"),
    ):
        if worker in workers:
            answer = programs.ask(command)
            fits = re.search(rf"\b{pattern}\b", " ".join(answer.lower().split()))
            require(fits, right_answer(command), repr(answer), certain=True)


@check(points=11, requirement="R2", milestone=2, name="gcd is answered")
def gcd_is_answered(scene: Scene) -> None:
    """gcd.py answers gcd A B with the greatest common divisor of the two integers."""
    _check_divisors(scene, ["gcd 12 18", "gcd 17 5", _command(scene, GCD), _command(scene, GCD)])


@check(points=3, requirement="R2", milestone=2, name="gcd takes negative integers and zero")
def gcd_takes_any_two_integers(scene: Scene) -> None:
    """gcd.py answers gcd A B with the greatest common divisor of the two integers."""
    pairs = (8, 8), (1, 9), (7, 21), (123456, 789012), (0, 5), (5, 0), (-12, 18), (12, -18)
    _check_divisors(scene, [f"gcd {a} {b}" for a, b in pairs])


@check(points=5, requirement="R4", milestone=2, name="Lines of another format do not stop a worker")
def other_lines_change_nothing(scene: Scene) -> None:
    """A worker gives no result for any other line, and goes on working."""
    workers = working(scene, PRIME, GCD)

    def survive(programs: Bench | Together) -> None:
        for text in ("hello", "isprime", "isprime abc", "gcd 5", "gcd a b", "isprime 5 7 x"):
            programs.tell(text)
        for worker in workers:
            programs.ask(_command(scene, worker))

    if failure := attempt(scene, lambda scene: survive(system(scene, *workers))):
        scene.note_step("see whether the server or the client holds such lines back")
        if failure.certain or attempt(scene, lambda scene: survive(Together(scene, workers))):
            raise failure
        scene.remark("A line of another format would stop a worker, but it never gets there.")


@check(
    points=3, requirement="R4", milestone=2, name="A worker does not answer the other's commands"
)
def each_worker_keeps_to_its_own(scene: Scene) -> None:
    """A worker gives no result for any other line, and goes on working."""
    for worker in working(scene, PRIME, GCD):
        programs = system(scene, worker)
        programs.ask(_command(scene, worker))
        foreign = _command(scene, GCD if worker is PRIME else PRIME)
        shown = programs.tell(foreign)
        is_result = re.search(r"(?i)\d is (not )?(prime|-?\d)", shown)
        require(not is_result, f"{worker.name} does not answer `{foreign}`", shown)


def _ask_both(scene: Scene, programs: Bench | Together, **options) -> None:
    for worker in working(scene, PRIME, GCD) if isinstance(programs, Together) else (PRIME, GCD):
        programs.ask(_command(scene, worker), **options)


@check(points=12, requirement="R5", milestone=3, name="The server passes on lines and answers")
def server_passes_messages_on(scene: Scene) -> None:
    """The server confirms each line from client_inputs and publishes it unchanged on
    worker_inputs. It publishes each message from worker_outputs unchanged on client_outputs.
    """
    _ask_both(scene, system(scene, SERVER))


@check(
    points=6,
    requirement="R6",
    milestone=3,
    name="A command whose worker is not running does not block the next",
)
def a_line_without_a_worker_blocks_nothing(scene: Scene) -> None:
    """The server does not depend on the workers: they may start after the clients, and a line
    that none of them answers does not block the next.
    """
    programs = system(scene, SERVER)
    if isinstance(programs, Together) and len(programs.workers) > 1:
        programs.workers.pop().kill()
    scene.note_step("gcd is not running")
    for line in ("hello", _command(scene, GCD)):
        programs.tell(line)
        programs.ask(_command(scene, PRIME))


@check(points=3, requirement="R6", milestone=3, name="Workers may connect after the client")
def workers_may_come_last(scene: Scene) -> None:
    """The server does not depend on the workers: they may start after the clients, and a line
    that none of them answers does not block the next.
    """
    _ask_both(scene, system(scene, SERVER, workers_last=True))


@check(points=10, requirement="R7", milestone=4, name="The client sends lines and prints answers")
def client_sends_and_prints(scene: Scene) -> None:
    """The client sends each typed line to client_inputs, and prints the messages from
    client_outputs.
    """
    _ask_both(scene, system(scene, CLIENT))


@check(points=5, requirement="R8", milestone=4, name="A second client prints the answer too")
def every_client_gets_the_answer(scene: Scene) -> None:
    """Several clients can be connected, and each prints the answers to all of them."""
    programs = system(scene, CLIENT, CLIENT)
    programs.ask(_command(scene, working(scene, GCD, PRIME)[0]), everywhere=True)


@check(
    points=3,
    requirement="R8",
    milestone=4,
    name="Two clients in turns have their commands answered",
)
def two_clients_ask_in_turns(scene: Scene) -> None:
    """Several clients can be connected, and each prints the answers to all of them."""
    programs = system(scene, CLIENT, CLIENT, *{*working(scene, SERVER, CLIENT)} - {CLIENT})
    for k in range(4):
        programs.ask(_command(scene, working(scene, GCD, PRIME)[0]), client=k % 2)


@check(points=4, requirement="R10", milestone=4, name="Twenty commands in a row are all answered")
def many_commands_in_a_row(scene: Scene) -> None:
    """The programs run until they are stopped, and answer any number of commands."""
    _insist_on_who_binds(scene)
    programs = system(scene, *dict.fromkeys([SERVER, *working(scene, *ROLES)]))
    for _ in range(10):
        _ask_both(scene, programs)


@check(points=2, requirement="R9", milestone=2, name="The workers work with the grader's server")
def workers_work_with_the_reference(scene: Scene) -> None:
    """The programs use the task's socket types and plain text, and only the server binds, so
    they work with those of other authors.
    """
    _insist_on_who_binds(scene)
    for worker in working(scene, PRIME, GCD):
        _alone(worker, scene)


@check(points=2, requirement="R9", milestone=4, name="The client works with the grader's server")
def client_works_with_the_reference(scene: Scene) -> None:
    """The programs use the task's socket types and plain text, and only the server binds, so
    they work with those of other authors.
    """
    _insist_on_who_binds(scene)
    _alone(CLIENT, scene)


@check(
    points=2,
    requirement="R9",
    milestone=3,
    name="The server works with the grader's client and workers",
)
def server_works_with_the_reference(scene: Scene) -> None:
    """The programs use the task's socket types and plain text, and only the server binds, so
    they work with those of other authors.
    """
    _insist_on_who_binds(scene)
    _alone(SERVER, scene)
