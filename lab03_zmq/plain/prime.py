"""The worker that tests numbers: python3 prime.py WORKER_INPUTS WORKER_OUTPUTS

Its subscription makes ZeroMQ deliver only the lines that begin with `isprime`.
"""

import math
import sys
from contextlib import suppress

import zmq


def is_prime(n: int) -> bool:
    """Tell whether n is prime (milestone 1).

    >>> [n for n in range(30) if is_prime(n)]
    [2, 3, 5, 7, 11, 13, 17, 19, 23, 29]
    >>> is_prime(101), is_prime(101 * 101), is_prime(101 * 103)
    (True, False, False)
    """
    # Milestone 1: tell whether n is prime (R1).
    return n > 1 and all(n % divisor for divisor in range(2, math.isqrt(n) + 1))
    # End.


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit("Usage: python3 prime.py WORKER_INPUTS WORKER_OUTPUTS")
    context = zmq.Context()
    worker_outputs = context.socket(zmq.PUB)
    worker_outputs.connect(f"tcp://127.0.0.1:{sys.argv[2]}")
    worker_inputs = context.socket(zmq.SUB)
    worker_inputs.subscribe("isprime")
    worker_inputs.connect(f"tcp://127.0.0.1:{sys.argv[1]}")
    while True:
        # Milestone 1: receive a line; if it is `isprime N`, publish the answer (R3, R4).
        with suppress(ValueError):  # Any other line gets no answer.
            command, word = worker_inputs.recv_string().split()
            n = int(word)
            if command == "isprime":
                worker_outputs.send_string(f"{n} is {'prime' if is_prime(n) else 'not prime'}")
        # End.


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
