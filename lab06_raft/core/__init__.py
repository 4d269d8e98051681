"""Raft and the key-value store, as rules without a clock, socket, thread or disk.

    raft.py            begins with the theory; roles, elections, votes, and a follower's rules
    protocol.py        requests and replies, and what a server saves
    timer.py           when an election or a heartbeat is due
    leader.py          a leader replicates its log, and commits entries
    log.py             the entries that follow the snapshot
    replica.py         a server's log together with its state: applies entries, compacts the log
    snapshots.py       snapshots for followers that are far behind

    guard.py           how a server that has lost its data recovers before it counts again
    memory_guard.py    that for a server without a data directory, which forgets at each stop
    memories.py        what such a server knows of its own memory, and of its peers'
    memory_reports.py  what each of its messages tells of that
    caretaker.py       a leader that may lack a write sends only heartbeats
    disk_guard.py      the guard of a server whose data directory was lost
    histories.py       notices a leader whose log does not continue the committed entries

    commands.py        what each command does to a value; add your own here
    state_machine.py   the values, and the sessions that make retries harmless
    ordered.py         the keys in order, for listings
    versions.py        keeps a command away from servers that do not know it
    contract.py        limits that the servers share with raft_client/

It imports no other folder. Time and random numbers come in as arguments.
"""
