"""The checks of the two workers, with the grader as their server where it can be."""

import re

from labtools.author import Scene, check, require
from labtools.grading.checks import primes
from labtools.grading.checks.habits import attempt
from labtools.grading.checks.lab03.habits import check_alone, insist_on_who_binds
from labtools.grading.checks.lab03.peers import GCD, PRIME
from labtools.grading.checks.lab03.systems import (
    Bench,
    Together,
    any_pairs,
    right_answer,
    some_command,
    system,
    working,
)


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


@check(points=9, requirement="R2", milestone=2, name="gcd is answered")
def gcd_is_answered(scene: Scene) -> None:
    """gcd.py answers gcd A B with the greatest common divisor of the two integers."""
    coprime = scene.random.sample(list(filter(primes.is_prime, range(100))), 2)
    commands = [some_command(scene, GCD) for _ in range(3)]
    _check_divisors(scene, [*commands, f"gcd {max(coprime)} {min(coprime)}"])


@check(points=3, requirement="R2", milestone=2, name="gcd takes negative integers and zero")
def gcd_takes_any_two_integers(scene: Scene) -> None:
    """gcd.py answers gcd A B with the greatest common divisor of the two integers."""
    n, *long = (scene.random.randrange(10 ** (k - 1), 10**k) for k in (3, *[primes.DIGITS] * 2))
    pairs = (n, n), (1, n), (n, n * scene.random.randint(2, 99)), long
    _check_divisors(scene, [*(f"gcd {a} {b}" for a, b in pairs), *any_pairs(scene)])


@check(points=5, requirement="R4", milestone=2, name="Lines of another format do not stop a worker")
def other_lines_change_nothing(scene: Scene) -> None:
    """A worker gives no result for any other line, and goes on working."""
    workers = working(scene, PRIME, GCD)

    def survive(programs: Bench | Together) -> None:
        for text in ("hello", "isprime", "isprime abc", "gcd 5", "gcd a b", "isprime 5 7 x"):
            programs.tell(text)
        for worker in workers:
            programs.ask(some_command(scene, worker))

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
        programs.ask(some_command(scene, worker))
        foreign = some_command(scene, GCD if worker is PRIME else PRIME)
        shown = programs.tell(foreign)
        is_result = re.search(r"(?i)\d is (not )?(prime|-?\d)", shown)
        require(not is_result, f"{worker.name} does not answer `{foreign}`", shown)


@check(points=2, requirement="R9", milestone=2, name="The workers work with the grader's server")
def workers_work_with_the_reference(scene: Scene) -> None:
    """The programs use the task's socket types and plain text, and only the server binds, so
    they work with those of other authors.
    """
    insist_on_who_binds(scene)
    for worker in working(scene, PRIME, GCD):
        check_alone(worker, scene)
