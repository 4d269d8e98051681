"""Chord and the rules that keep keys safe, without a clock, socket or thread.

Finding a key:

    chord.py              begins with the theory; ids, views, fingers, and the next hop
    lookup.py             a node finds the owner of a key, hop by hop
    messages.py           what nodes and the registry say to each other
    host.py               the interface that gives these rules time, randomness, calls and tasks

One node:

    member.py             the node as a whole: it joins, sends heartbeats, adopts views, and leaves
    place.py              its arc, and its lease to serve that arc
    store.py              its records
    replication.py        an owner copies each write to its replicas
    write_batch.py        which writes share a call to a replica
    handoff.py            keys go to their new owner when a node joins or leaves
    sync.py               in a new view, as after a death, an owner and its replicas agree again
    transfer.py           carries the records of a handoff or a sync, piece by piece
    pace.py               how much goes into one piece

The registry:

    membership.py         its list of nodes: it admits them, gives leases, and makes the views
    failure_detector.py   when it may take a silent node for dead
    reachability.py       whether a newcomer and the members can call each other
    call_checks.py        whether a member that sends heartbeats can still be called

It imports no other folder.
"""
