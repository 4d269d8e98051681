"""The way to the other servers. A call arrives there in serving/peer_service.py.

    config.py          config.conf: the id and address of each server
    peers.py           the calls to a peer; begin here
    checked_link.py    lets a call go only to the right process; read trust.py first
    link.py            the gRPC channels to one address, and why a call can fail
    codec.py           the core's requests and replies as messages
    encoding.py        a log entry as a message, which is also its form on the disk
    parts.py           splits a request that is too large for a slow link
    resolver.py        looks a peer's host name up, and keeps its IP addresses

    trust.py           which process counts as which peer
    setups.py          keeps out a server with other ids, or with another choice of --data-dir
    peer_checks.py     builds the links, has them checked, and answers the peers' checks
    peer_warnings.py   warns of a peer's wrong address
    loopback.py        warns if other machines cannot reach this server's own address

    contact.py         why a call has not reached its peer, and retries
    rpc.py             gRPC's options, and how to bind a port
    proto_stubs.py     compiles raft.proto

It may import core/ and cli/.
"""
