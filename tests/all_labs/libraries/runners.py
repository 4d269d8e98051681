"""A Runner without a client, for tests of the library's thread."""

import contextlib

from lab05_chord.chord_client.runner import Runner


async def nothing():
    pass


@contextlib.contextmanager
def running(close=nothing):
    """Yield a runner, and close it afterwards."""

    def client():
        """Stand for the client, which must not be garbage meanwhile."""

    with contextlib.closing(Runner(client, close)) as runner:
        yield runner
