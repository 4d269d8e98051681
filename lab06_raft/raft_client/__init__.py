"""Use a Raft cluster as a dictionary of texts.

    import raft_client

    with raft_client.Client("127.0.0.1:50000", "127.0.0.1:50001", "127.0.0.1:50002") as cluster:
        cluster.set("city", "Kazan")
        print(cluster.get("city"))

AsyncClient is the same for asyncio. Both find the leader, follow it, and retry for `timeout`
seconds. Then they raise ConnectionError if the operation has had no effect, and OutcomeUnknown for
a write that may have one.
"""

from ._calls import OutcomeUnknown
from ._cluster import AsyncClient, Client

__all__ = ["AsyncClient", "Client", "OutcomeUnknown"]
