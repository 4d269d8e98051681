"""Serve three functions over gRPC: python3 server.py PORT

protoc turns service.proto into the messages and a base class. The server fills in that class's
methods, and gRPC runs each call in a thread of a pool. A method that streams is a generator.

The examples (>>>) compare results only, so the first one sends what you print to stderr:
>>> import functools, sys
>>> sys.modules[__name__].print = functools.partial(print, file=sys.stderr)
"""

import logging
import math
import os
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import grpc
import service_pb2 as pb
import service_pb2_grpc as rpc
from grpc import ServicerContext as Context

OPTIONS = [("grpc.so_reuseport", 0)]  # By default a second server would share the port.


def is_prime(n: int) -> bool:
    """Tell whether n is prime (milestone 3).

    >>> [n for n in range(30) if is_prime(n)]
    [2, 3, 5, 7, 11, 13, 17, 19, 23, 29]
    >>> is_prime(101), is_prime(101 * 101), is_prime(101 * 103)
    (True, False, False)
    """
    # Milestone 3: tell whether n is prime (R4).
    return n > 1 and all(n % divisor for divisor in range(2, math.isqrt(n) + 1))
    # End.


class TextTools(rpc.TextToolsServicer):
    def reverse(self, request: pb.ReverseRequest, context: Context) -> pb.ReverseReply:
        """Reverse a text (milestone 1).

        >>> from unittest.mock import Mock
        >>> TextTools().reverse(pb.ReverseRequest(text="Good morning"), Mock()).message
        'gninrom dooG'
        """
        # Milestone 1: return the request's text backwards (R1).
        return pb.ReverseReply(message=request.text[::-1])
        # End.

    def split(self, request: pb.SplitRequest, context: Context) -> pb.SplitReply:
        """Cut a text at each delimiter. Empty parts count (milestone 2).

        >>> from unittest.mock import Mock
        >>> reply = TextTools().split(pb.SplitRequest(text="one, , two 2", delim=", "), Mock())
        >>> reply.number, list(reply.parts)
        (3, ['one', '', 'two 2'])
        """
        if not request.delim:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "the delimiter is empty")
        # Milestone 2: return the parts and their number (R2).
        parts = request.text.split(request.delim)
        return pb.SplitReply(number=len(parts), parts=parts)
        # End.

    def isprime(
        self, requests: Iterator[pb.IsPrimeRequest], context: Context
    ) -> Iterator[pb.IsPrimeReply]:
        """Answer a stream of numbers (milestone 3).

        >>> from unittest.mock import Mock
        >>> requests = [pb.IsPrimeRequest(num=3), pb.IsPrimeRequest(num=10)]
        >>> [reply.text for reply in TextTools().isprime(iter(requests), Mock())]
        ['3 is prime', '10 is not prime']

        The first reply comes before the second request is read (R3):
        >>> stream = iter(requests)
        >>> first_reply = next(TextTools().isprime(stream, Mock()))
        >>> [unread.num for unread in stream]
        [10]
        """
        # Milestone 3: yield a reply for each request as soon as it arrives (R3, R4).
        for request in requests:
            verdict = "is prime" if is_prime(request.num) else "is not prime"
            yield pb.IsPrimeReply(text=f"{request.num} {verdict}")
        # End.


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit("Usage: python3 server.py PORT")
    if hasattr(sys.stdout, "reconfigure"):  # The console of an editor such as IDLE lacks it.
        sys.stdout.reconfigure(line_buffering=True)  # A log gets each line at once.
    logging.basicConfig()  # Without this, gRPC hides the exceptions of handlers.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # This turns off the log of gRPC's C core.
    # Milestone 4: each open stream holds a thread; let several clients be served at once (R5).
    server = grpc.server(ThreadPoolExecutor(20), options=OPTIONS)
    # End. Starter: server = grpc.server(ThreadPoolExecutor(1), options=OPTIONS)
    rpc.add_TextToolsServicer_to_server(TextTools(), server)
    try:
        port = server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
    except RuntimeError:
        sys.exit(f"Cannot listen on 127.0.0.1:{sys.argv[1]}. Is the port taken?")
    server.start()
    print(f"Listening on 127.0.0.1:{port}")
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        server.stop(0)


if __name__ == "__main__":
    main()
