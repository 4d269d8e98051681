"""A running server: the loop that drives the core, and the RPCs. server.py puts one together.

    node.py             runs the election and heartbeat timer, and drives the core step by step:
                        each step saves what has changed, and sends calls and replies
    peer_service.py     the RPCs between servers: RequestVote, AppendEntries, InstallSnapshot
    client_service.py   the RPCs for clients
    waiting.py          writes wait for their commit, and reads for their confirmation
    announcements.py    what a server prints, such as "I am a leader"
    reports.py          what a server tells the live page

It may import core/, disk/, network/ and cli/.
"""
