"""The way to the other nodes and to the registry.

    codec.py           the core's values as messages of chord.proto, and back
    connections.py     which calls share a connection, and when it is replaced
    opener.py          opens a channel to a host name; names.py looks it up

    large_replies.py   a client's calls over slow links
    overlapping.py     a client's calls with --pipeline
    ring_check.py      whether an address leads to the ring that has named it

    rpc.py             gRPC's options, and how to bind a port
    proto_stubs.py     compiles chord.proto

It may import core/, chord_client/ and cli/.
"""
