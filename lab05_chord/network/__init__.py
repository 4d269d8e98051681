"""gRPC between the nodes, the registry and their clients.

For Client.py and watch.py:

    large_replies.py   a call with a large value lasts for as long as the node answers
    overlapping.py     several operations in flight, for --pipeline
    ring_check.py      whether an address from the registry leads to a node of its ring

For all:

    codec.py           the core's values as messages of chord.proto, and back
    connections.py     which calls share a connection, and when it is replaced
    resolver.py        looks a peer's host name up, and keeps its IP addresses
    contact.py         why a call has not reached its peer, and retries
    rpc.py             gRPC's options, and how to bind a port
    proto_stubs.py     compiles chord.proto

It may import core/, chord_client/ and cli/.
"""
