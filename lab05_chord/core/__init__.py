"""Chord and the rules that keep keys safe, without a clock, socket or thread.

    chord.py              begins with the theory; ids, views, fingers, and the next hop
    lookup.py             finds the owner of a key, hop by hop
    messages.py           what nodes and the registry say to each other
    host.py               the interface that gives these rules time, randomness, calls and tasks

    membership.py         the registry's list of nodes
    member.py             a node joins, sends heartbeats, moves with the view, and leaves
    failure_detector.py   when the registry takes a node for dead
    reachability.py       whether a newcomer and the members can call each other
    call_backs.py         whether the registry can still call a member

    store.py              the records of one node
    replication.py        an owner copies each write to its replicas
    write_batch.py        which writes share a call
    place.py              a node's arc, and its lease to serve it
    sync.py               in a new view, a node and its replicas agree on its arc
    transfer.py           moves records between two nodes
    pace.py               how much goes into one piece of a transfer

It imports no other folder.
"""
