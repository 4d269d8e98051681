"""Tell a pre-vote from a vote. A pre-vote only asks whether a peer would vote, and binds nobody.

See section 9.6 of Ongaro's thesis. The task of lab 6 asks for an RPC of its own, named PreVote.
Some programs put a flag into RequestVote instead, as several libraries do.
"""

import re

from labtools.records.calls import Call
from labtools.rules.messages import true_flags

_RPC = re.compile(r"(?i)pre_?(request_?)?vote")
_FLAG = re.compile(r"(?i)(^|_|is)pre($|_|vote)")


def is_pre_vote(call: Call) -> bool:
    if _RPC.search(call.method.name):
        return True
    return call.request is not None and any(map(_FLAG.search, true_flags(call.request)))
