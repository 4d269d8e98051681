"""Use a Raft cluster as a dictionary of texts.

    import raft_client

    with raft_client.Client("127.0.0.1:50000", "127.0.0.1:50001", "127.0.0.1:50002") as cluster:
        cluster.set("city", "Kazan")
        print(cluster.get("city"))

AsyncClient is the same for asyncio. Both find the leader, follow it, and retry for `timeout`
seconds. Then they raise ConnectionError if the operation has had no effect, and OutcomeUnknown for
a write that may have one.

    cluster.py    the two clients
    leader.py     finds the leader; identity.py checks that an address is of the same cluster
    session.py    keeps writes in order; gathering.py decides when a request waits for more
    reader.py     reads that the leader has confirmed
    status.py     the state of each server
    contract.py   limits that the library shares with the servers
    calls.py      connections, retries and errors
    batches.py    small calls share one stream; the servers use it too
    runner.py     how a caller waits for an operation, in asyncio or by blocking
    thread.py     the one thread and event loop in which all operations run

It imports no other folder.
"""

from .calls import OutcomeUnknown
from .cluster import AsyncClient, Client

__all__ = ["AsyncClient", "Client", "OutcomeUnknown"]
