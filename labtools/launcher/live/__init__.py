"""The page of `labs ring --watch` and `labs cluster --watch`: see docs/students/watching.md.

labtools/simulation/page/ shows a simulated cluster on a similar page. What the two share, such as
the templates, is in labtools/watching/.

The programs run in a copy of their folder, and their calls pass through relays. The page judges
those calls as they come. The numbers are the requirements of each lab's task.

Lab 5 (chord_state.py, chord_keys.py)
    Judged: fingers (R6), the owner (R9), hops (R10), and that the answers about a key are those of
    one dictionary (R11), also after a join or a leave.
    Not judged: the ring while its tables still change, during an injected fault, or after a crash
    or a restart; keys that were written or moved at those times, or written with quotes or blanks
    around them; the route of a key with such blanks or any quote.

Labs 6 to 6c (raft.py)
    See labtools/rules/.
"""
