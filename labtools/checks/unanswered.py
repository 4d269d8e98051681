"""What a report may say of a typed command for which a client has not made its call."""

import re

from labtools.author import Failed, Program
from labtools.common.words import cut

_MAX_QUOTE = 120  # characters
_PROMPT = re.compile(r"(?m)^[ >]+")


def reaction(program: Program, printed: str) -> str:
    """Return in one line what a client has done about a command for which it has printed this."""
    tracebacks = program.out_stream.tracebacks()
    if not program.running:
        error = f" with {cut(tracebacks[-1].error, _MAX_QUOTE)}" if tracebacks else ""
        return f"the client has ended{error}"
    text = " ".join(_PROMPT.sub("", printed).split())
    return f'the client printed "{cut(text, _MAX_QUOTE)}"' if text else "the client printed nothing"


def note_if_ready(failed: Failed, client: Program) -> Failed:
    """Keep a report from calling it a timeout if the client waits for its next command."""
    failed.notes.has_a_reply = client.awaits_input()
    return failed
