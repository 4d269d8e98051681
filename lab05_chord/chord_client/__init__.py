"""Use a Chord ring as a dictionary of texts.

    import chord_client

    with chord_client.Client("127.0.0.1:5000") as ring:  # the registry
        ring.save("Kazan", "a city on the Volga")
        print(ring.get("Kazan"))
        ring.remove("Kazan")

AsyncClient is the same for asyncio. Both ask the owner of each key, follow the changes of the ring,
and retry for `timeout` seconds. Then they raise ConnectionError if the operation has had no effect,
and OutcomeUnknown for a save or removal that may have one.
"""

from ._calls import OutcomeUnknown
from ._ring import AsyncClient, Client

__all__ = ["AsyncClient", "Client", "OutcomeUnknown"]
