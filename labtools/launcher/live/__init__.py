"""The page of `labs ring --watch` and `labs cluster --watch`: see docs/students.md.

The programs run in a copy of their folder, and their calls pass through relays. The page judges
those calls as they come. The numbers are the requirements of each lab's task.

Lab 5 (chord_state.py, chord_keys.py)
    Judged: fingers (R6), the owner (R9), hops (R10), and that the answers about a key are those of
    one dictionary (R11), also after a join or a leave.
    Not judged: the ring while its tables still change, during an injected fault, or after a crash
    or a restart; keys that were written or moved at those times, or written with quotes or blanks
    around them; the route of a key with such blanks or any quote.

Lab 6 and later (elections.py)
    Judged: stale terms (R3), votes (R4), majorities (R8), and one leader in a term (R10).
    Not judged: the terms before a restart, except in lab 6c.

Lab 6b and later (raft_logs.py, raft_store.py)
    Judged: a SetVal that returns True before its commit (R2), reads (R5, R6), replies that
    contradict a server's log (R7, R9), votes for an older log, and lost entries (R10).
    Not judged: a stale read in the first 3 s after the server has heard of the commit; logs and
    reads once a restart has lost entries.

Lab 6c and the full solution (raft_order.py, raft_sessions.py)
    Each server starts with an empty data directory, and keeps it when the page restarts it.
    Judged: the rules above across restarts, and that each key's writes and confirmed reads are
    linearizable (R6 to R12).
    Not judged: unconfirmed reads of a key after a CompareAndSet on it. Linearizability is given up
    for a key that has had more than 200 operations, more than 4 writes whose outcome is unknown, or
    a write with a client id and a sequence below 1. It is given up for all keys once a client has
    called an RPC that the task lacks, such as List.
"""
