# Shared, so that each lab runs alone: edit lab04_grpc/primes.py, then run `make copies`.
"""Is it prime? A fast test for integers of any size, exact below 3.3e24.

Below that bound, the Miller-Rabin test with 13 bases is proven (Sorenson & Webster 2015). Above
it, composites that pass any fixed bases can be constructed. So there the Baillie-PSW test decides:
Miller-Rabin to base 2, and a Lucas test. No composite is known that passes both.
"""

import math

SMALL = 4096  # One gcd finds any factor below this, which decides all numbers of seven digits.
SMALL_PRIMES = [n for n in range(2, SMALL) if all(n % d for d in range(2, math.isqrt(n) + 1))]
PRODUCT = math.prod(SMALL_PRIMES)
PROVEN = 3_317_044_064_679_887_385_961_981


def is_prime(n: int) -> bool:
    """Tell whether `n` is prime; 0, 1 and negative numbers are not."""
    if n < SMALL:
        return n in SMALL_PRIMES
    if math.gcd(n, PRODUCT) > 1:
        return False
    if n < SMALL * SMALL:
        return True
    if n < PROVEN:
        return all(_passes_miller_rabin(n, base) for base in SMALL_PRIMES[:13])
    return _passes_miller_rabin(n, 2) and _passes_lucas(n)


def _passes_miller_rabin(n: int, base: int) -> bool:
    """The strong probable-prime test (Rabin 1980), for an odd n > base."""
    odd, twos = _split_off_twos(n - 1)
    x = pow(base, odd, n)
    if x == 1:
        return True
    for _ in range(twos):
        if x == n - 1:
            return True
        x = x * x % n
    return False


def _passes_lucas(n: int) -> bool:
    """The extra strong Lucas test (Grantham 2001): V(0) = 2, V(1) = p, V(k+1) = p V(k) - V(k-1)."""
    if math.isqrt(n) ** 2 == n:
        return False  # The search for p would not end.
    p = 3
    while (symbol := _jacobi(p * p - 4, n)) == 1:
        p += 1
    if symbol == 0:
        return False  # They have a common factor.
    odd, twos = _split_off_twos(n + 1)
    v, v_next = 2, p  # V(k) and V(k+1), where k is the bits of `odd` so far
    for bit in f"{odd:b}":
        between = (v * v_next - p) % n
        if bit == "1":
            v, v_next = between, (v_next * v_next - 2) % n
        else:
            v, v_next = (v * v - 2) % n, between
    if v in (2, n - 2) and (2 * v_next - p * v) % n == 0:
        return True
    for _ in range(twos - 1):
        if v == 0:
            return True
        v = (v * v - 2) % n
    return False


def _jacobi(a: int, n: int) -> int:
    """Return the Jacobi symbol (a/n) for an odd n > 0, by quadratic reciprocity."""
    if a % n == 0:
        return 1 if n == 1 else 0
    odd, twos = _split_off_twos(a % n)
    sign = -1 if twos % 2 == 1 and n % 8 in (3, 5) else 1
    if odd % 4 == 3 and n % 4 == 3:
        sign = -sign
    return sign * _jacobi(n, odd)


def _split_off_twos(n: int) -> tuple[int, int]:
    """Return (odd, twos) such that n = odd * 2**twos."""
    twos = (n & -n).bit_length() - 1
    return n >> twos, twos
