"""Use a Chord ring as a dictionary of texts.

    import chord_client

    with chord_client.Client("127.0.0.1:5000") as ring:  # the registry
        ring.save("Kazan", "a city on the Volga")
        print(ring.get("Kazan"))
        ring.remove("Kazan")

AsyncClient is the same for asyncio. Both ask the owner of each key, follow the changes of the ring,
and retry for `timeout` seconds. Then they raise ConnectionError if the operation has had no effect,
and OutcomeUnknown for a save or removal that may have one.

    ring.py      the two clients; they keep the registry's view, and ask the owner of each key
    window.py    backpressure: how many operations may be in flight
    calls.py     connections, retries and errors
    batches.py   small calls share one stream; the nodes use it too
    runner.py    how a caller waits for an operation, in asyncio or by blocking
    thread.py    the one thread and event loop in which all operations run

It imports no other folder.
"""

from .calls import OutcomeUnknown
from .ring import AsyncClient, Client

__all__ = ["AsyncClient", "Client", "OutcomeUnknown"]
