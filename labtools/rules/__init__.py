"""Raft as labs 6 to 6c demand it. The checks, the live page and the simulation all use this.

task.py        the RPCs, and which of the three labs a program does
startup.py     a server's arguments, and its config.conf; start_advice.py explains them to a user
messages.py    reads and writes the messages, however a .proto lays them out
replies.py     tells which default values in a reply are no facts
pre_votes.py   tells a pre-vote from a vote
requests.py    the calls between servers, by sender, receiver and term
specs/         what each task allows
violations.py  a broken requirement, with its server and its call
coverage.py    counts what the rules have judged

The other files judge the calls of a running cluster: raft.py and raft_replication.py hand each call
to the rules of its lab. A rule judges a wrong step when it is made, and does not wait for its harm.
The numbers are the requirements of the tasks.

Lab 6 and later (elections.py, raft_terms.py, raft_lives.py)
    Judged: stale and higher terms (R3), votes (R4), majorities (R8), and one leader in a term
    (R10). Only with exact times: a leader that goes on though it has seen a higher term, in its old
    term or in that one; a stale request that a candidate or a leader grants.
    Not judged: a pre-vote; except in lab 6c, what a server has forgotten at a restart, and without
    exact times all terms before that restart.

Lab 6b and later (raft_placeholders.py, raft_numbering.py, raft_logs.py, raft_commits.py,
raft_store.py)
    Judged: each commit that a peer or a client is told of (R2, R4), reads (R5, R6), replies that
    contradict a server's log (R7, R9), votes for an older log, and lost entries (R10); a
    placeholder that is sent in the place of the first entry (R3). If the first entries of a run
    have a wrong previous index (R3), that is reported in the place of the harm that it suggests.
    Not judged: a stale read in the first 3 s after the server has heard of the commit; logs and
    reads once a restart has lost entries; commits once servers have called an RPC that the task
    lacks, and that may carry entries. A call of such an RPC that has only numbers may tell both its
    ends of all commits so far, but of no later ones. Logs, commits and reads are not judged once a
    request has begun with a placeholder, or with what may be one, unless that is certainly at the
    index at which an empty log ends. Lab 6c's linearizability is still judged then.

Lab 6c and the full solution (raft_own_copies.py, raft_reads.py, raft_order.py, raft_sessions.py)
    Each server starts with an empty data directory, and keeps it when it is restarted.
    Judged: the rules above across restarts (R2, R3), that a leader has saved the copies that it has
    counted (R4), what it has heard before it confirms a read (R11, R12), and that each key's writes
    and confirmed reads are linearizable (R6 to R12).
    Not judged: unconfirmed reads of a key after a CompareAndSet on it. Linearizability is given up
    for a key that has had more than 200 operations, more than 4 writes whose outcome is unknown, or
    a write with a client id and a sequence below 1. It is given up for all keys once a client has
    called an RPC that the task lacks, such as List.
"""
