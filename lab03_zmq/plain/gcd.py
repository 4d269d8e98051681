"""The worker for greatest common divisors: python3 gcd.py WORKER_INPUTS WORKER_OUTPUTS

It differs from prime.py only in its subscription and its function. The server knows of neither.
"""

import sys
from contextlib import suppress

import zmq


def gcd(a: int, b: int) -> int:
    """Return the greatest common divisor (milestone 2).

    >>> gcd(12, 18), gcd(18, 12), gcd(7, 15)
    (6, 6, 1)
    >>> gcd(0, 5), gcd(5, 0)
    (5, 5)
    >>> gcd(-12, 18), gcd(12, -18), gcd(-5, 0)
    (6, 6, 5)
    """
    # Milestone 2: return the greatest common divisor, which is never negative (R2).
    while b:
        a, b = b, a % b
    return abs(a)
    # End.


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit("Usage: python3 gcd.py WORKER_INPUTS WORKER_OUTPUTS")
    context = zmq.Context()
    # Milestone 2: connect the two sockets as prime.py does, with another subscription (R9).
    worker_outputs = context.socket(zmq.PUB)
    worker_outputs.connect(f"tcp://127.0.0.1:{sys.argv[2]}")
    worker_inputs = context.socket(zmq.SUB)
    worker_inputs.subscribe("gcd")
    worker_inputs.connect(f"tcp://127.0.0.1:{sys.argv[1]}")
    # End.
    while True:
        # Milestone 2: receive a line; if it is `gcd A B`, publish the answer (R3, R4).
        with suppress(ValueError):  # Any other line gets no answer.
            command, *words = worker_inputs.recv_string().split()
            a, b = map(int, words)
            if command == "gcd":
                worker_outputs.send_string(f"gcd for {a} {b} is {gcd(a, b)}")
        # End.


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
