"""Answer "isprime N" for a lab 3 server: python3 prime.py 5557 5558

The ports are the server's worker_inputs and worker_outputs.
"""

import worker
from primes import is_prime


def answer(arguments: list[str]) -> str | None:
    """Return "N is prime" or "N is not prime"; None if there is not exactly one integer."""
    number = " ".join(arguments)
    if not worker.INTEGER.fullmatch(number):
        return None
    return f"{number} is prime" if is_prime(int(number)) else f"{number} is not prime"


TASK = worker.Task("isprime", answer, "isprime N, an integer of at most 1000 digits")

if __name__ == "__main__":
    worker.main(TASK)
