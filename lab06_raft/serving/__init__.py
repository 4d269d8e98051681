"""A running server: the loop that drives the core, and the RPCs. server.py puts one together.

    node.py             each step changes the core, saves the change, and sends calls and replies
    peer_service.py     the RPCs between servers: RequestVote, AppendEntries, InstallSnapshot
    client_service.py   the RPCs for clients
    waiting.py          writes wait for their commit, and reads for their confirmation
    lines.py            what a server prints
    reports.py          what a server tells the live page

It may import core/, disk/, network/ and cli/.
"""
