"""The checks of the two workers, with the grader as their server where it can be."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from labtools.author import Failed, Scene, check, each_row, relying_on, require
from labtools.checks import primes
from labtools.checks.habits import Role, attempt
from labtools.checks.lab03.habits import check_alone, insist_on_who_binds
from labtools.checks.lab03.peers import GCD, PRIME, Worker
from labtools.checks.lab03.systems import (
    WORKERS,
    Bench,
    Together,
    any_answer,
    any_pairs,
    right_answer,
    some_command,
    system,
    workers_to_judge,
)


def _wrong_result(
    expected: str, seen: str, worker: Worker | None, steps: Sequence[str] = ()
) -> Failed:
    """Return the failure for a result, which came straight from `worker` if one is given."""
    failed = Failed(expected, seen, certain=True, steps=steps)
    failed.notes.has_a_reply = True  # A later wait for the other worker may time out.
    if worker:
        worker.blame(failed)
    return failed


def _check_verdicts(scene: Scene, numbers: list[int]) -> None:
    programs = system(scene, PRIME)
    for number in numbers:
        answer = programs.ask(f"isprime {number}")
        is_right = primes.verdict(answer) is primes.is_prime(number)
        require(is_right, primes.sentence(number), repr(answer), certain=True)


def _check_divisors(scene: Scene, commands: list[str]) -> None:
    programs = system(scene, GCD)
    for command in commands:
        answer = programs.ask(command)
        wanted = right_answer(command)
        found = re.findall(r"-?\d+", answer)
        a, b, divisor = re.findall(r"-?\d+", wanted)
        is_right = found[-1:] == [divisor] or found == [divisor, a, b]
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
    workers = workers_to_judge(scene)
    programs = system(scene, *workers)
    # In a client's output, a prompt or a label may stand beside the answer.
    fits = re.fullmatch if isinstance(programs, Bench) else re.search

    def take(row: Sequence[str]) -> None:
        command, *needs = row
        with relying_on(scene, *needs):
            answer = programs.ask(command)
            wanted = right_answer(command)
            result = r"-?\d+" if command.startswith("gcd") else "(not )?prime"  # right or wrong
            pattern = rf"\b{wanted.split(' is ')[0]} is {result}\b[.!]?"
            is_right = fits(pattern, " ".join(answer.lower().split()))
            if not is_right:
                word = command.split()[0]
                worker = programs.workers[word] if isinstance(programs, Bench) else None
                raise _wrong_result(wanted, repr(answer), worker)

    hard = "small_numbers_and_squares_are_right"
    rows = [["isprime 17"], ["isprime 15"], ["isprime 2", hard], ["isprime 1000002", hard]]
    rows += [["isprime 1", hard, "one_is_not_prime"]]  # A worker may have stopped at 2.
    rows += [["gcd 12 18"], ["gcd 35 14"], ["gcd -12 0", "gcd_takes_any_two_integers"]]
    rows = [row for row in rows if WORKERS[row[0].split()[0]] in workers]
    each_row(scene, rows, take, most_failures=1)


@check(points=9, requirement="R2", milestone=2, name="gcd is answered")
def gcd_is_answered(scene: Scene) -> None:
    """gcd.py answers gcd A B with the greatest common divisor of the two integers."""
    coprime = scene.random.sample(list(filter(primes.is_prime, range(100))), 2)
    commands = [some_command(scene, GCD) for _ in range(3)]
    _check_divisors(scene, [*commands, f"gcd {max(coprime)} {min(coprime)}"])


@check(points=3, requirement="R2", milestone=2, name="gcd takes negative integers and zero")
def gcd_takes_any_two_integers(scene: Scene) -> None:
    """gcd.py answers gcd A B with the greatest common divisor of the two integers."""
    rng = scene.random
    short = rng.randrange(100, 1000)
    long_pair = [rng.randrange(10 ** (primes.DIGITS - 1), 10**primes.DIGITS) for _ in range(2)]
    multiple = short * rng.randint(2, 99)
    pairs = (short, short), (1, short), (short, multiple), long_pair
    commands = [f"gcd {a} {b}" for a, b in pairs]
    _check_divisors(scene, commands + any_pairs(scene))


def is_result(text: str, known: str) -> bool:
    """Tell a result from a complaint: it begins as R3 says, or has only words of a known text."""
    text = text.lower()
    known = f"{known} is not a prime number composite true false for".lower()
    if re.match(r"\W*(\w+ is (not )?prime\b|gcd for .* is -?\d)", text):
        return True
    is_plain = set(re.findall("[a-z]+", text)) <= set(re.findall("[a-z]+", known))
    return is_plain and bool(re.search(r"\b(prime|composite|true|false)\b|(is|=) -?\d+\W*$", text))


@dataclass
class _Reaction:
    """What came back after a line that needs no answer."""

    line: str
    text: str
    steps: list[str]  # up to the one that sent the line
    worker: Worker | None = None  # unknown if the text is a client's output


def _reactions(programs: Bench | Together, lines: list[str]) -> Iterator[_Reaction]:
    """Send each line; yield what each worker says to it, or else what the client prints."""
    for line in lines:
        if isinstance(programs, Bench):
            for worker in programs.workers.values():
                text = "\n".join(worker.tell(line))
                yield _Reaction(line, text, list(programs.scene.tried), worker)
        else:
            text = programs.tell(line)
            yield _Reaction(line, text, list(programs.scene.tried))


def _check_ignores(programs: Bench | Together, workers: list[Role], lines: list[str]) -> None:
    reactions = list(_reactions(programs, lines))
    known = " ".join(lines)
    try:
        for worker in workers:
            command = some_command(programs.scene, worker)
            # What comes may also be a late complaint, whose words must not count.
            if answer := re.search(any_answer(command), programs.ask(command) + "\n"):
                known += f" {answer[0]}"
    finally:  # A worker that has stopped must not hide a result.
        for reaction in reactions:
            texts = reaction.text.replace(reaction.line, "").splitlines()
            results = [text.strip() for text in texts if is_result(text, known)]
            if results:
                expected = f"no result after `{reaction.line}`"
                seen = "\n".join(results)
                raise _wrong_result(expected, seen, reaction.worker, reaction.steps)


@check(points=5, requirement="R4", milestone=2, name="Lines of another format do not stop a worker")
def other_lines_change_nothing(scene: Scene) -> None:
    """A worker gives no result for any other line, and goes on working."""
    workers = workers_to_judge(scene)
    lines = ["isprime abc", "gcd 5", "isprime 5 7 x", "gcd 4 6 8", "gcd a b", "isprime", "hello"]

    def trial(scene: Scene) -> None:
        _check_ignores(system(scene, *workers), workers, lines)

    def trial_together(scene: Scene) -> None:
        _check_ignores(Together(scene, workers), workers, lines)

    if failure := attempt(scene, trial):
        if failure.certain:
            raise failure
        scene.note_step("see whether the server or the client holds such lines back")
        if attempt(scene, trial_together):
            raise failure
        scene.remark("A line of another format would stop a worker, but it never gets there.")


@check(
    points=3, requirement="R4", milestone=2, name="A worker does not answer the other's commands"
)
def each_worker_keeps_to_its_own(scene: Scene) -> None:
    """A worker gives no result for any other line, and goes on working."""
    for worker in workers_to_judge(scene):
        foreign = some_command(scene, GCD if worker is PRIME else PRIME)
        _check_ignores(system(scene, worker), [worker], [foreign])


@check(points=2, requirement="R9", milestone=2, name="The workers work with the grader's server")
def workers_work_with_the_reference(scene: Scene) -> None:
    """The programs use the task's socket types and plain text, and only the server binds, so
    they work with those of other authors.
    """
    insist_on_who_binds(scene)
    for worker in workers_to_judge(scene):
        check_alone(worker, scene)
