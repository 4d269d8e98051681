"""Runs the core on asyncio and gRPC, for Registry.py and Node.py.

    runtime.py     the real clock, calls and tasks behind core/host.py; the gRPC server
    joining.py     a node waits until the registry admits it; the line `assigned node_id=...`
    overload.py    under overload, a node queues or refuses operations

It may import core/, network/, chord_client/ and cli/.
"""
