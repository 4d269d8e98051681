"""Which numbers are prime, and what a program's output says about them."""

import math
import random
import re
from collections.abc import Iterable

# The numbers of lab 2's client.
TWELVE = [
    *(15492781, 15492787, 15492803, 15492811, 15492810, 15492833),
    *(15492859, 15502547, 15520301, 15527509, 15522343, 1550784),
]
DIGITS = 7  # of a number in labs 3 and 4, at most
# These pass Fermat's test with every base up to 5.
_CARMICHAEL = 1729, 2821, 6601, 8911, 15841, 29341, 46657, 52633, 252601, 1152271, 6840001
# "not prime", "isn't a prime", "non-prime", "not_prime", "notprime"
NOT = r"\b(?:not|non|isn['’]?t|composite)(?:\b|_|prime)"


def is_prime(number: int) -> bool:
    """Decide by trial division, for numbers of a few digits."""
    if number < 2:
        return False
    return all(number % d for d in range(2, int(number**0.5) + 1))


def easy(chance: random.Random, count: int) -> list[int]:
    """Return primes and multiples of 6, half each: most faulty tests get them right too."""
    odd = chance.sample([n for n in range(1001, 4000, 2) if is_prime(n)], count // 2)
    return chance.sample(odd + chance.sample(range(1002, 4000, 6), count - len(odd)), count)


def of_any_length(chance: random.Random, digits: int = DIGITS) -> int:
    """Return a positive number of up to so many digits; each length is equally likely."""
    length = chance.randint(1, digits)
    return chance.randrange(10 ** (length - 1), 10**length)


def _prime_up_to(number: int) -> int:
    return next(filter(is_prime, range(max(number, 2), 1, -1)))


def spread(chance: random.Random, digits: int = DIGITS) -> list[int]:
    """Return a number of each length from two digits on: primes and multiples of 6 in turns."""
    drawn = [chance.randrange(10**k + 9, 10 ** (k + 1)) for k in reversed(range(1, digits))]
    numbers = [n - n % 6 if k % 2 else _prime_up_to(n) for k, n in enumerate(drawn)]
    return chance.sample(numbers, len(numbers))


def tricky(chance: random.Random, digits: int = DIGITS) -> list[int]:
    """Return twelve numbers that faulty tests get wrong: the least, squares, large factors."""
    root = math.isqrt(10**digits - 1)
    factors = list(filter(is_prime, range(7, root)))
    square = chance.choice(factors) ** 2
    p, q = chance.sample([n for n in factors if n > root // 2], 2)
    shorter = _prime_up_to(100 + of_any_length(chance, digits - 2))
    longest = _prime_up_to(chance.randrange(2 * 10 ** (digits - 1), 10**digits))
    pseudoprime, small = chance.choice(_CARMICHAEL), _prime_up_to(chance.randrange(7, 100))
    return [2, 3, 4, 5, 9, 25, small, pseudoprime, square, p * q, shorter, longest]


def verdict(text: str) -> bool | None:
    """Return True if a text says prime, False if it says not prime, None if neither."""
    text = text.lower()
    if re.search(rf"{NOT}|\b(false|no)\b", text):
        return False
    return True if re.search(r"prime|\btrue\b|\byes\b", text) else None


def verdicts(output: str, numbers: Iterable[int]) -> list[bool | None]:
    """Return the verdict on each number in turn, from the lines that name it."""
    lines = output.splitlines()
    found = []
    for number in numbers:
        named = [line for line in lines if re.search(rf"(?<!\d){number}(?!\d)", line)]
        spoken = [v for line in named if (v := verdict(line.replace(str(number), ""))) is not None]
        found.append(spoken[-1] if spoken else None)
    return found


def sentence(number: int) -> str:
    """Return the line that labs 3 and 4 print for a number."""
    return f"{number} is prime" if is_prime(number) else f"{number} is not prime"
